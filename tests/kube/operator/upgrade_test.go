package operator

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// TestUpgrade takes a cluster from Ceph 18 to 20 and renews its keys, while pods write. One node has two disks.
func TestUpgrade(t *testing.T) {
	tier.Long(t)
	b := newBedOf(t, 18)
	disks := append(b.NodeNames(), cluster.NodeA)
	must(t, b.Tutorial(t.Context(), disks, t.Logf))
	if runs := b.status(t, "ceph"); !strings.HasPrefix(runs, "18.") {
		t.Fatalf("the daemons run Ceph %s", runs)
	}
	b.push(t, "before")
	b.startWriters(t)
	must(t, b.ApplyFile(t.Context(), "objectstore.yaml"))
	b.openShop(t, "default")
	b.awaitGarbage(t, "0")
	image, err := b.AddImage(t.Context(), 20)
	must(t, err)
	before, oldKeys := b.synced(t), b.cephxKeys(t)
	b.kubectl(t, "patch", "cephcluster", "ceph", "--type=merge", "--patch", `{"spec": {"cephVersion": {"image": "`+image+`"}, `+
		newKeys("daemon")+`}}`)
	both, counted := false, false
	eventually(t, "the newer image for all OSDs", func() (bool, string) {
		runs, task := b.status(t, "ceph"), b.status(t, "task")
		both = both || strings.Contains(runs, "18.") && strings.Contains(runs, "20.")
		counted = counted || strings.Contains(task, " daemons have been updated: ")
		images := b.kubectl(t, "get", "deployments", "--selector=holdfast.io/kind=osd", "--output", "jsonpath={.items[*]..image}")
		return !slices.ContainsFunc(strings.Fields(images), func(one string) bool { return one != image }), runs + ": " + task
	})
	eventually(t, "the newer release on the OSDs", func() (bool, string) {
		versions := b.ceph(t, "a", "osd", "versions")
		return strings.Contains(versions, "tentacle") && strings.Contains(versions, fmt.Sprint(`": `, len(disks))), versions
	})
	must(t, b.AwaitOSDs(t.Context(), len(disks)))
	b.beganTogether(t, cluster.NodeA)
	eventually(t, "the newer release on all daemons", func() (bool, string) {
		runs, task := b.status(t, "ceph"), b.status(t, "task")
		return strings.HasPrefix(runs, "20.") && strings.Contains(task, " with new keys"), runs + ": " + task
	})
	b.kubectl(t, "patch", "cephcluster", "ceph", "--type=merge", "--patch", `{"spec": {`+newKeys("csi")+`}}`)
	if !both || !counted {
		t.Errorf("the status told of both releases: %v, of how far the upgrade was: %v", both, counted)
	}
	b.awaitNewDaemonKeys(t, oldKeys, config.AES256K)
	eventually(t, "the end of all restarts", func() (bool, string) { task := b.status(t, "task"); return task == "", task })
	must(t, b.AwaitOSDs(t.Context(), len(disks)))
	b.writesGoOn(t, b.NodeNames()...)
	b.nothingIsLost(t, before)
	b.pull(t, "before")
	b.shopSells(t, "default", 5) // the shop exits at its first error
	if restarts := b.writerRestarts(t); len(restarts) != len(b.NodeNames()) {
		t.Errorf("writers: %v", restarts)
	} else {
		for node, n := range restarts {
			if n > 0 {
				t.Errorf("the writer on %s had an error and began again", node)
			}
		}
	}
	eventually(t, "the release that the cluster counts on", func() (bool, string) {
		dump := b.kubectl(t, "exec", "deployment/ceph-mon-a", "--container=mon", "--", "ceph", "--conf=/ceph/ceph.conf", "--name=mon.",
			"--keyring=/ceph/keys/mon.a.keyring", "osd", "dump")
		_, rest, _ := strings.Cut(dump, "require_osd_release ")
		release, _, _ := strings.Cut(rest, "\n")
		return release == "tentacle", release
	})
	b.remountWithNewCSIKeys(t)
	b.pull(t, "before")
}

// beganTogether checks that a node's OSDs were all down at the same time.
func (b bed) beganTogether(t *testing.T, node string) {
	t.Helper()
	var dump struct {
		OSDs []struct {
			ID   int `json:"osd"`
			Down int `json:"down_at"`
			Up   int `json:"up_from"`
		} `json:"osds"`
	}
	must(t, json.Unmarshal([]byte(b.ceph(t, "a", "osd", "dump", "--format=json")), &dump))
	here := strings.Fields(b.kubectl(t, "get", "pods", "--selector=holdfast.io/cluster=ceph,holdfast.io/kind=osd",
		"--field-selector=spec.nodeName="+node, "--output", `jsonpath={.items[*].metadata.labels.holdfast\.io/daemon}`))
	lastDown, firstUp := 0, math.MaxInt
	for _, o := range dump.OSDs {
		if slices.Contains(here, fmt.Sprintf("osd.%d", o.ID)) {
			lastDown, firstUp = max(lastDown, o.Down), min(firstUp, o.Up)
		}
	}
	if len(here) != 2 || lastDown >= firstUp {
		t.Errorf("of %v the last went down in epoch %d, and the first was up again in epoch %d", here, lastDown, firstUp)
	}
}
