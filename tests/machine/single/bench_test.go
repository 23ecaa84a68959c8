package single

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

func TestTheBenchmarkMeasuresAndLeavesNothingBehind(t *testing.T) {
	tier.System(t)
	c := newCluster(t)
	c.must("up", "--osd-size", "2GiB")
	c.awaitOptions(t, "osd.0", "bluestore_cache_autotune=false", "osd_max_pg_log_entries=100")
	record := filepath.Join(c.dir, "run", "bench.json")
	requireClean := func() {
		t.Helper()
		c.await("the volume is removed", func(*statusapi.Status) bool { _, err := os.Stat(record); return os.IsNotExist(err) })
		c.requireVolumes()
		c.requireNoOrphans()
	}

	var result struct {
		Tests []struct{ IOPS float64 }
		OSDs  []struct{ Host string }
	}
	out, err := c.command(c.holdfast, "bench", "--duration", "1s", "-o", "json", "--data-dir", c.dir).Output()
	if err != nil || json.Unmarshal(out, &result) != nil || len(result.Tests) != 5 || result.Tests[4].IOPS <= 0 || len(result.OSDs) != 3 {
		t.Fatalf("%v\n%s", err, out)
	}
	requireClean()

	isRecorded := func(*statusapi.Status) bool { _, err := os.Stat(record); return err == nil }
	isAttached := func(*statusapi.Status) bool { return strings.Contains(c.must("volume", "list"), "bench.device") }
	for _, interruption := range []struct {
		when   func(*statusapi.Status) bool
		signal syscall.Signal
	}{{isRecorded, syscall.SIGKILL}, {isAttached, syscall.SIGKILL}, {isAttached, syscall.SIGINT}} {
		cmd := c.command(c.holdfast, "bench", "--data-dir", c.dir)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		c.await("the benchmark has started", interruption.when)
		c.refused([]string{"another benchmark"}, "bench")
		if err := cmd.Process.Signal(interruption.signal); err != nil || cmd.Wait() == nil {
			t.Fatalf("the benchmark was not interrupted: %v", err)
		}
		requireClean()
	}

	c.tool(t, "", "ceph", "osd", "set-nearfull-ratio", "0.0001")
	c.await("the cluster is nearly full", func(st *statusapi.Status) bool { return check(st, string(codes.PoolNearFull)) })
	c.refused([]string{string(codes.PoolNearFull)}, "bench")
	c.must("down") // it refuses while a volume is attached
}
