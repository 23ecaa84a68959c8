package standalone

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/system"
)

// A record of a deferred write that survives a complete replay will overwrite other data at a later start of the OSD.
func TestAPowerCutLeavesNoOldWritesInAnOSDsLog(t *testing.T) {
	system.Only(t)
	c := newCluster(t)
	up := []string{"up", "--no-csi", "--osds", "1"}
	c.must(up...)
	c.tool(t, "", "ceph", "config", "set", "osd", "bluestore_debug_enforce_settings", "hdd")
	c.tool(t, "", "ceph", "config", "set", "osd", "bluestore_max_defer_interval", "600") // so that the speed of this test does not matter
	c.must("down")
	c.must(up...)
	for range 30 { // each version frees the space of the one before, which the database takes at the next start
		c.put("state", strings.Repeat("x", 16<<10))
	}
	c.killAll()
	store := filepath.Join(c.dir, "osd.0")
	replay := c.command("ceph-objectstore-tool", "--no-mon-config", "--data-path", store, "--op", "list-pgs")
	if out, err := replay.CombinedOutput(); err != nil {
		t.Fatalf("replay the log: %v\n%s", err, out)
	}
	out, err := c.command("ceph-kvstore-tool", "bluestore-kv", store, "list", "L").Output()
	if err != nil || len(out) > 0 {
		t.Errorf("%d records remain: %v", strings.Count(string(out), "\n"), err)
	}
	c.must(up...)
}
