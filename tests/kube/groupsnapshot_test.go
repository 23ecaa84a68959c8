package kube

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// testGroupSnapshot has a pod write numbers to two volumes in turn, takes a VolumeGroupSnapshot, and restores both. The second volume may
// be one number behind, but never ahead.
func testGroupSnapshot(t *testing.T, s *suite) {
	sp := s.space(t, "group")
	sources := []claim{
		{name: "first", class: rbdClass, mode: "ReadWriteOnce", size: "64Mi", block: true},
		{name: "second", class: rbdClass, mode: "ReadWriteOnce", size: "64Mi", block: true},
	}
	const count = `n=1000000; while n=$((n+1)); do for d in first second; do printf %d $n | dd of=/dev/$d conv=notrunc,fsync 2>/dev/null || ` +
		`exit 1; done; sleep 0.05; done`
	sp.apply(t, fmt.Sprint(sources[0], sources[1], pod{name: "writer", claims: sources, script: count}))
	sp.waitReady(t, "writer")
	eventually(t, "the first numbers", func() (bool, string) {
		got := sp.sh(t, "writer", "head -c 7 /dev/second | tr -d '\\0'")
		return len(got) == 7, got
	})
	sp.kubectl(t, "label", "persistentvolumeclaims", "--all", "together=yes")
	sp.apply(t, `
apiVersion: groupsnapshot.storage.k8s.io/v1
kind: VolumeGroupSnapshot
metadata: {name: both}
spec: {volumeGroupSnapshotClassName: holdfast-rbd, source: {selector: {matchLabels: {together: "yes"}}}}`)
	sp.kubectl(t, "wait", "volumegroupsnapshot/both", "--for=jsonpath={.status.readyToUse}=true", "--timeout=110s")

	restored := make([]claim, 0, len(sources))
	for _, c := range sources {
		name := sp.kubectl(t, "get", "volumesnapshots", "--output",
			fmt.Sprintf(`jsonpath={.items[?(@.spec.source.persistentVolumeClaimName==%q)].metadata.name}`, c.name))
		sp.kubectl(t, "wait", "volumesnapshot/"+name, "--for=jsonpath={.status.readyToUse}=true", "--timeout=110s")
		c.name, c.source = c.name+"-copy", "snapshot/"+name
		restored = append(restored, c)
	}
	sp.apply(t, fmt.Sprint(restored[0], restored[1], pod{name: "reader", claims: restored}))
	sp.waitReady(t, "reader")
	var numbers []int
	for text := range strings.FieldsSeq(sp.sh(t, "reader", "head -c 7 /dev/first-copy; echo; head -c 7 /dev/second-copy")) {
		n, err := strconv.Atoi(text)
		if err != nil {
			t.Fatal(err)
		}
		numbers = append(numbers, n)
	}
	if len(numbers) != 2 || numbers[0] != numbers[1] && numbers[0] != numbers[1]+1 {
		t.Errorf("the copies hold %v: they are not of one moment", numbers)
	}
	before := sp.sh(t, "writer", "head -c 7 /dev/second")
	eventually(t, "progress of the writer", func() (bool, string) {
		now := sp.sh(t, "writer", "head -c 7 /dev/second")
		return now > before, now
	})
	sp.kubectl(t, "delete", "volumegroupsnapshot", "both", "--timeout=110s")
	eventually(t, "the end of the group's snapshots", func() (bool, string) {
		left := sp.kubectl(t, "get", "volumesnapshots", "--output", "name")
		return left == "", left
	})
}
