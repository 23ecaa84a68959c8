package single

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// flood writes to a pool as fast as it can, until the test ends or the returned function is called.
func (c *cluster) flood(t *testing.T) (stop func()) {
	t.Helper()
	c.tool(t, "", "ceph", "osd", "pool", "create", "flood", "8")
	c.tool(t, "", "ceph", "osd", "pool", "application", "enable", "flood", "rados")
	bench := c.command("rados", "--conf", filepath.Join(c.dir, "ceph.conf"), "--pool", "flood", "bench", "600", "write", "--no-cleanup")
	if err := bench.Start(); err != nil {
		t.Fatal(err)
	}
	stop = func() { _, _ = bench.Process.Kill(), bench.Wait() }
	t.Cleanup(stop)
	return stop
}

func (c *cluster) hasRunOutOfSpace(id int) bool {
	out, _ := os.ReadFile(filepath.Join(c.dir, "log", fmt.Sprintf("osd.%d.out", id))) // it exists once the OSD has started
	return bytes.Contains(bytes.ToLower(out), []byte("enospc"))
}

// The cluster is that of the tutorial.
func TestReserveStopsWritesBeforeAnOSDIsOverrun(t *testing.T) {
	tier.System(t)
	c := newCluster(t)
	c.must("up", "--no-csi")
	c.flood(t)
	c.await("the cluster is half full", func(st *statusapi.Status) bool { return 2*st.Capacity.Used > st.Capacity.Total })
	c.await("the cluster is full", func(st *statusapi.Status) bool { return check(st, "HF-POOL-FULL") })
	var last statusapi.Status
	stable := 0
	c.await("writes have stopped", func(st *statusapi.Status) bool {
		if st.Capacity.Used != last.Capacity.Used {
			stable = 0
		} else if st.ObservedAt != last.ObservedAt {
			stable++
		}
		last = *st
		return stable == 4
	})
	for _, osd := range last.OSDs.List {
		t.Logf("osd.%d is %d %% full", osd.ID, 100*osd.Used/max(osd.Size, 1))
		if !osd.Up || c.hasRunOutOfSpace(osd.ID) || osd.Used > osd.Size/100*95 {
			t.Errorf("overrun: %+v", osd)
		}
	}
}

func TestOSDFileIsEnlargedAfterItHasRunOutOfSpace(t *testing.T) {
	tier.System(t)
	c := newCluster(t)
	c.must("up", "--no-csi", "--osds", "1", "--osd-size", "1GiB")
	letter := rand.Text()
	c.put("letter", letter)
	c.tool(t, "", "ceph", "config", "set", "osd", "osd_failsafe_full_ratio", "1") // like writes that are faster than any limit
	c.tool(t, "", "ceph", "osd", "set-full-ratio", "1")
	stop := c.flood(t)
	c.await("the OSD aborts", func(*statusapi.Status) bool { return c.hasRunOutOfSpace(0) })
	stop()
	c.tool(t, "", "ceph", "osd", "set-full-ratio", "0.75")
	c.await("the OSD runs in a larger file", func(st *statusapi.Status) bool { return st.OSDs.Up == 1 && st.OSDs.List[0].Size > 1<<30 })
	c.await("writes stop again", func(st *statusapi.Status) bool { return check(st, "HF-POOL-FULL") })
	if got := c.get("letter"); got != letter {
		t.Errorf("the object has %q", got)
	}
	if log, _ := os.ReadFile(filepath.Join(c.dir, "log", "holdfastd.log")); bytes.Contains(log, []byte("could not enlarge")) {
		t.Errorf("%s", log)
	}
	c.tool(t, "", "ceph", "config", "set", "mon", "mon_allow_pool_delete", "true")
	c.tool(t, "", "ceph", "osd", "pool", "rm", "flood", "flood", "--yes-i-really-really-mean-it")
	c.await("the space is free again", func(st *statusapi.Status) bool { return st.Verdict.Writes == "work" && !check(st, "HF-POOL-FULL") })
}
