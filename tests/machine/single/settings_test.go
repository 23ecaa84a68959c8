package single

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/tests/harness/loop"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// awaitOptions waits until a running daemon uses the options, which are given as NAME=VALUE.
func (c *cluster) awaitOptions(t *testing.T, name string, options ...string) {
	t.Helper()
	var wrong string
	deadline := time.Now().Add(awaitLimit)
	_ = wait.Until(t.Context(), time.Second, func() (bool, error) {
		var has map[string]any
		socket := filepath.Join(config.Paths{Dir: c.dir}.Run(), name+".asok")
		if err := json.Unmarshal([]byte(c.tool(t, "", "ceph", "--admin-daemon", socket, "config", "show")), &has); err != nil {
			t.Fatal(err)
		}
		wrong = ""
		for _, option := range options {
			if key, want, _ := strings.Cut(option, "="); has[key] != want {
				text, _ := has[key].(string)
				wrong += " " + key + " is " + text + ", not " + want + ";"
			}
		}
		return wrong == "" || time.Now().After(deadline), nil
	})
	if wrong != "" {
		t.Fatalf("%s:%s", name, wrong)
	}
}

func (c *cluster) withDisks(t *testing.T, n int) (flags []string) {
	t.Helper()
	for range n {
		device, _ := loop.Disk(t, 32<<30)
		flags = append(flags, "--disk", device)
	}
	t.Cleanup(func() { _, _ = c.run("down", "--force") }) // before the disks are detached
	return flags
}

func TestOSDsOnDisksGetCephsDefaultsAndUsersChangeThem(t *testing.T) {
	tier.System(t)
	c := newCluster(t)
	c.must(append([]string{"up", "--no-csi", "--memory", "3712MiB"}, c.withDisks(t, 2)...)...)
	c.awaitOptions(t, "osd.0", "osd_memory_target=1073741824", "bluestore_cache_autotune=true", "osd_max_pg_log_entries=10000",
		"osd_op_num_shards=0", "osd_op_queue=wpq", "debug_rocksdb=1/5")
	c.awaitOptions(t, "mds.a", "mds_cache_memory_limit=335544320")

	c.refused([]string{"--no-csi"}, "bench")
	c.must("up", "--memory", "5312MiB")
	c.awaitOptions(t, "osd.1", "osd_memory_target=1610612736")
	c.awaitOptions(t, "mds.a", "mds_cache_memory_limit=503316480")

	for _, option := range []string{"osd osd_memory_target 1000000000", "global osd_op_queue mclock_scheduler", "mgr debug_mgr 3/5"} {
		if out := c.must(append([]string{"--data-dir", c.dir, "ceph", "config", "set"}, strings.Fields(option)...)...); out != "" {
			t.Errorf("%s: %s", option, out)
		}
	}
	if out := c.must("ceph", "config", "set", "osd", "osd_heartbeat_grace", "30"); !strings.Contains(out, "overrides yours") {
		t.Errorf("no warning: %q", out)
	}
	undo := []string{"--ms_type=async+posix", "config", "rm", "global", "ms_type"}
	if out := c.must("ceph", "config", "set", "global", "ms_type", "simple"); !strings.Contains(out, strings.Join(undo, " ")) {
		t.Errorf("no way back from a value that locks the administrator out: %q", out)
	}
	c.tool(t, "", "ceph", undo...)
	c.awaitOptions(t, "osd.1", "osd_memory_target=1000000000")
	c.tool(t, "", "ceph", "config", "rm", "global", "osd_op_queue")
	c.tool(t, "", "ceph", "config", "set", "global", "mon_max_pg_per_osd", "400")
	c.must("down")
	c.must("up")
	c.awaitOptions(t, "osd.0", "osd_memory_target=1000000000", "mon_max_pg_per_osd=400", "osd_heartbeat_grace=5")
	c.awaitOptions(t, "mon.a", "mon_max_pg_per_osd=400")
	c.awaitOptions(t, "mgr.x", "debug_mgr=3/5")
	c.awaitOptions(t, "mds.a", "mds_cache_memory_limit=503316480")
	if check(requireHealthy(t, c), string(codes.MemoryLow)) {
		t.Error("the status reports too little memory")
	}
	c.must("down", "--wipe", "--yes")
}

func TestTheStatusNotesSmallCachesUntilTheOSDRestarts(t *testing.T) {
	tier.System(t)
	c := newCluster(t)
	c.must(append([]string{"up", "--no-csi", "--memory", "1GiB"}, c.withDisks(t, 1)...)...)
	c.must("up", "--memory", "4GiB")
	c.awaitOptions(t, "osd.0", "osd_memory_target=2405181680", "bluestore_cache_autotune=false")
	if st := requireHealthy(t, c); !check(st, string(codes.MemoryLow)) {
		t.Errorf("the status does not report the small caches: %+v", st.Checks)
	}
	c.must("down")
	c.must("up")
	c.awaitOptions(t, "osd.0", "osd_memory_target=2405181680", "bluestore_cache_autotune=true")
	if check(requireHealthy(t, c), string(codes.MemoryLow)) {
		t.Error("the status still reports small caches")
	}
}

func TestSixOSDsInFourGiBKeepSmallCaches(t *testing.T) {
	tier.System(t)
	c := newCluster(t)
	meminfo := filepath.Join(t.TempDir(), "meminfo")
	if err := os.WriteFile(meminfo, []byte("MemTotal: 4194304 kB\nMemFree: 4000000 kB\nMemAvailable: 4000000 kB\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{
		"--mount", "--propagation", "slave", "sh", "-c", `mount --bind "$0" /proc/meminfo && exec "$@"`, meminfo,
		c.holdfast, "up", "--no-csi", "--data-dir", c.dir,
	}
	if out, err := c.commandWithin(5*time.Minute, "unshare", append(args, c.withDisks(t, 6)...)...).CombinedOutput(); err != nil {
		t.Fatalf("up: %v\n%s", err, out)
	}
	c.awaitOptions(t, "osd.5", "bluestore_cache_autotune=false", "bluestore_cache_size=67108864", "osd_recovery_sleep_hdd=0.100000")
	c.awaitOptions(t, "mds.a", "mds_cache_memory_limit=134217728")
	if st := requireHealthy(t, c); !check(st, string(codes.MemoryLow)) {
		t.Errorf("the status does not report the small caches: %+v", st.Checks)
	}
}
