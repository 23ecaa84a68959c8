package holdfast

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/loop"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

func TestAReleasedClusterOnDisksStartsWithItsDataAndLargerCaches(t *testing.T) {
	tier.Long(t)
	first, _ := loop.Disk(t, 32<<30)
	second, _ := loop.Disk(t, 32<<30)
	first, second = loop.Link(t, first, "first"), loop.Link(t, second, "second") // the released version needs such names
	c := newCluster(t, released.Fourth)
	requireOptions := func(v version, options ...string) {
		t.Helper()
		all := c.holdfast(v, "ceph", "--", "--admin-daemon", filepath.Join(c.dir, "run", "osd.0.asok"), "config", "show")
		for _, option := range options {
			if !strings.Contains(all, option) {
				t.Errorf("with the %s version, osd.0 lacks %s", v.name, option)
			}
		}
	}
	c.up(c.released, "--disk", first, "--disk", second)
	requireOptions(c.released, `"bluestore_cache_autotune": "false"`, "write_buffer_size=4194304")
	volumes := kinds()
	c.create(c.released, volumes)
	c.holdfast(c.released, "down")

	c.up(c.today, "--memory", "3712MiB")
	requireOptions(c.today, `"bluestore_cache_autotune": "true"`, `"osd_memory_target": "1073741824"`, `"osd_max_pg_log_entries": "10000"`)
	for _, v := range volumes {
		c.check(c.today, v)
	}
}
