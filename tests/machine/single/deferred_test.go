package single

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/executable"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// A record of a deferred write that survives a complete replay will overwrite other data at a later start of the OSD.
func TestAPowerCutLeavesNoOldWritesInAnOSDsLog(t *testing.T) {
	tier.System(t)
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

// An OSD that an earlier version has started lacks the options, and an upgrade restarts no OSD.
func TestDeferredWriteOptionsReachARunningOSD(t *testing.T) {
	tier.System(t)
	c := newCluster(t)
	tools := t.TempDir()
	program, err := exec.LookPath("ceph-osd")
	if err == nil {
		err = executable.Write(filepath.Join(tools, "ceph-osd"),
			[]byte("#!/bin/bash\nCEPH_ARGS=$(sed -E 's/--default-(osd_fast_shutdown|bluestore_prefer_deferred)[^ ]*//g' <<< \"$CEPH_ARGS\")\n"+
				"exec -a ceph-osd "+program+" \"$@\"\n"))
	}
	if err != nil {
		t.Fatal(err)
	}
	up := c.command(c.holdfast, "--data-dir", c.dir, "up", "--no-csi", "--osds", "1")
	up.Env = append(up.Environ(), "PATH="+tools+":"+os.Getenv("PATH"))
	if out, err := up.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for option, want := range map[string]string{"osd_fast_shutdown": "false", "bluestore_prefer_deferred_size_hdd": "0"} {
		c.await(option+" is set while the OSD runs", func(*statusapi.Status) bool {
			has, err := daemon.OptionSources(t.Context(), config.Paths{Dir: c.dir}, config.OSDRef(0), option)
			return err == nil && has.Default != want && has.Override == want
		})
	}
}

// The OSD gets its DB device late, so its database is still on the main device.
func TestDeferredWritesStopAfterASpillover(t *testing.T) {
	tier.System(t)
	c := newCluster(t)
	c.must("up", "--no-csi", "--osds", "1")
	c.must("down")
	store, db := filepath.Join(c.dir, "osd.0"), filepath.Join(t.TempDir(), "db")
	for _, argv := range [][]string{
		{"ceph-kvstore-tool", "bluestore-kv", store, "compact"},
		{"truncate", "--size=1G", db},
		{"ceph-bluestore-tool", "bluefs-bdev-new-db", "--path", store, "--dev-target", db},
	} {
		if out, err := c.command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", argv[0], err, out)
		}
	}
	c.must("up")
	c.await("the monitors turn the OSD's deferred writes off", func(*statusapi.Status) bool {
		has, err := daemon.OptionSources(t.Context(), config.Paths{Dir: c.dir}, config.OSDRef(0), "bluestore_prefer_deferred_size_hdd")
		return err == nil && has.Monitors == "0"
	})
}
