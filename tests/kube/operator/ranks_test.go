package operator

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
)

// testRankLosesNode cuts the power of a node that has an active metadata server, in the file system of a take-over.
func testRankLosesNode(t *testing.T, b bed) {
	b.kubectl(t, "patch", "cephfilesystems.holdfast.io/files", "--type=merge",
		`--patch={"spec": {"metadataServer": {"activeCount": 2, "activeStandby": true}}}`)
	servers := func(state string) (names []string) {
		var fs struct {
			MDSMap struct {
				Info map[string]struct{ Name, State string }
			}
		}
		must(t, json.Unmarshal([]byte(b.inClient(t, "ceph fs get files --format json")), &fs))
		for _, server := range fs.MDSMap.Info {
			if server.State == state {
				names = append(names, server.Name)
			}
		}
		return names
	}
	verdict := func() string {
		return b.kubectl(t, "get", "cephclusters.holdfast.io/rook-ceph", "--output=jsonpath={.status.verdict.writes}")
	}
	nodeOf := func(server string) string { return b.column(t, "holdfast.io/daemon=mds."+server, "spec.nodeName") }
	eventually(t, "two ranks with a follower each", func() (bool, string) {
		active, followers, writes := servers("up:active"), servers("up:standby-replay"), verdict()
		return len(active) == 2 && len(followers) == 2 && writes == "work", fmt.Sprint(active, followers, writes)
	})

	// The test needs the node of its client, and prefers one without an operator.
	spared := b.column(t, "app.kubernetes.io/name=holdfast-operator", "spec.nodeName") + " " +
		b.kubectl(t, "get", "pod/client", "--output=jsonpath={.spec.nodeName}")
	t.Log("the operator and the client are on", spared)
	client := strings.Fields(spared)[len(strings.Fields(spared))-1]
	var lost string
	for _, server := range servers("up:active") {
		if node := nodeOf(server); node != client && (lost == "" || !strings.Contains(spared, node)) {
			lost = node
		}
	}
	if lost == "" {
		t.Fatal("both ranks are on the node", client)
	}
	must(t, b.KillNode(t.Context(), lost))
	start, lastActive, hasReported := time.Now(), time.Now(), false
	eventually(t, "two ranks on the other nodes", func() (bool, string) {
		active, writes := servers("up:active"), verdict()
		hasReported = hasReported || writes != "work"
		if len(active) == 2 {
			lastActive = time.Now()
		} else if writes == "work" && time.Since(lastActive) > time.Minute { // the operator may have lost its leader too
			t.Errorf("the verdict is %q while only %v are active", writes, active)
		}
		return len(active) == 2 && nodeOf(active[0]) != lost && nodeOf(active[1]) != lost, fmt.Sprint(active, writes)
	})
	b.inClient(t, `timeout 120 python3 -c 'import cephfs
with cephfs.LibCephFS(conffile="") as fs:
    fs.fsync(fs.open("/after", "w", 0o644), 0)'`)
	t.Logf("CephFS wrote again %.0f s after the loss of %s; the verdict showed it: %t", time.Since(start).Seconds(), lost, hasReported)
}
