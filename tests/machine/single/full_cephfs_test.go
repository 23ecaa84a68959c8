package single

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
)

// withSnapshot creates a CephFS volume with five objects of data, and the snapshot NAME-monday. It returns the subvolume's name.
func (c *cluster) withSnapshot(t *testing.T, name string) string {
	t.Helper()
	at := c.mountNew(t, name, "--type", "cephfs", "--size", "200MiB")
	if err := os.WriteFile(filepath.Join(at, "data"), bytes.Repeat([]byte("data"), 5<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	c.must("volume", "umount", name)
	c.must("volume", "snapshot", "create", name, name+"-monday")
	return c.subvolumes(t)[0]
}

func (c *cluster) subvolumes(t *testing.T) (names []string) {
	t.Helper()
	var list []struct{ Name string }
	out := realceph.Cluster{Dir: c.dir}.Tool(t, "ceph", "fs", "subvolume", "ls", "cephfs", "csi")
	if err := json.Unmarshal([]byte(out), &list); err != nil {
		t.Fatal(err)
	}
	for _, entry := range list {
		names = append(names, entry.Name)
	}
	return names
}

// The cluster stays full during the whole test.
func TestCephFSVolumesAreDeletedOnAFullCluster(t *testing.T) {
	c := newCluster(t)
	c.must("up", "--osds", "1", "--osd-size", "2GiB")
	ceph := realceph.Cluster{Dir: c.dir}
	subvolume := c.withSnapshot(t, "leaked")
	c.withSnapshot(t, "files")
	c.must("backup", "target", "add", "usb", t.TempDir())
	ceph.Commands(t, "osd set-nearfull-ratio 0.005", "osd set-backfillfull-ratio 0.007", "osd set-full-ratio 0.01")
	c.await("the cluster is full", func(st *statusapi.Status) bool { return check(st, "HF-POOL-FULL") })

	c.refused([]string{"the cluster is full", "docs/runbooks.md"}, "backup", "run", "files", "--to", "usb")

	c.must("volume", "delete", "files", "--yes")
	c.requireNoOrphans()
	c.must("volume", "snapshot", "delete", "files-monday", "--yes")

	// An earlier version let the manager fail like this, and then removed the records.
	_, _ = ceph.TryTool("ceph", "fs", "subvolume", "rm", "cephfs", subvolume, "csi", "--retain-snapshots")
	for _, namespace := range []string{"cephfs", "cephfs:snapshots"} {
		for object := range strings.FieldsSeq(ceph.Tool(t, "rados", "-p", ".holdfast", "-N", namespace, "ls")) {
			ceph.Tool(t, "rados", "-p", ".holdfast", "-N", namespace, "rm", "--force-full", object)
		}
	}
	if out := c.must("volume", "orphans"); !strings.Contains(out, subvolume) {
		t.Errorf("the leak is not listed:\n%s", out)
	}
	c.must("volume", "orphans", "--delete", "--yes")
	c.awaitWithin("the subvolumes and their data are gone", 2*awaitLimit, func(*statusapi.Status) bool {
		return len(c.subvolumes(t)) == 0 && !strings.Contains(ceph.Tool(t, "rados", "-p", "cephfs.data", "ls"), ".00000001")
	})
}
