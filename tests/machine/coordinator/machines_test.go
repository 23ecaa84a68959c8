package coordinator_test

import (
	"crypto/rand"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/rawadmin"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// startFirstMachine starts a cluster whose further OSDs start without a weight.
func startFirstMachine(t *testing.T, name, osds string) grownCluster {
	t.Helper()
	ceph := realceph.Own(t, scratch.Dir(t, name), "--osds", osds, "--osd-size", "2GiB", "--no-csi")
	ceph.Tool(t, "ceph", "config", "set", "osd", "osd_crush_initial_weight", "0")
	return grownCluster{ceph, rawadmin.Of(t, ceph)}
}

// joinOSD starts an OSD on a sparse file under another CRUSH host, as a machine that joins does.
func (c grownCluster) joinOSD(t *testing.T, host string, size storage.Bytes) {
	t.Helper()
	var random [16]byte
	_, _ = rand.Read(random[:])
	uuid := fmt.Sprintf("%x-%x-%x-%x-%x", random[:4], random[4:6], random[6:8], random[8:10], random[10:])
	id, dir := strings.TrimSpace(c.Tool(t, "ceph", "osd", "create", uuid)), scratch.Dir(t, "joined-"+host)
	keyring := filepath.Join(dir, "keyring")
	c.Tool(t, "ceph", "auth", "get-or-create", "osd."+id, "mon", "allow profile osd", "mgr", "allow profile osd", "osd", "allow *",
		"-o", keyring)
	args := []string{
		"--conf", config.Paths{Dir: c.Dir}.Conf(), "-i", id, "--osd-data", dir, "--keyring", keyring, "--osd-uuid", uuid,
		"--crush-location", "root=default host=" + host, "--bluestore-block-size", fmt.Sprint(int64(size)),
		"--osd-op-queue=wpq", "--osd-max-backfills=4", "--osd-recovery-sleep-hdd=0", "--osd-mon-report-interval=1", // as in a file of `up`
		"--bluestore-rocksdb-options=write_buffer_size=4194304", "--mon-max-pg-per-osd=1000",
	}
	if out, err := exec.CommandContext(t.Context(), "ceph-osd", append(args, "--mkfs")...).CombinedOutput(); err != nil {
		t.Fatalf("create osd.%s: %v: %s", id, err, out)
	}
	osd := exec.CommandContext(t.Context(), "ceph-osd", append(args, "-f")...)
	if err := osd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = osd.Wait() })
	until(t, "the supervisor proposes a plan for the OSD of "+host, func() bool {
		return strings.Contains(c.status(t), "osd."+id+" on "+host+" (plan ")
	})
}

func (c grownCluster) maps(t *testing.T) placement.Cluster {
	t.Helper()
	now, err := survey.ReadMaps(t.Context(), c.admin.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	return now
}

func (c grownCluster) status(t *testing.T) string {
	t.Helper()
	out, _ := c.try(t, "status") // it fails while the cluster has a warning
	return out
}

// raise approves the proposal by `pool raise`, and checks the placement of every pool.
func (c grownCluster) raise(t *testing.T, want placement.HostSpare) {
	t.Helper()
	t.Log(c.status(t), c.run(t, "plan", "list"), c.run(t, "pool", "raise", "--yes"))
	c.admin.Settle(t)
	c.checkSpares(t, want)
	until(t, "status proposes nothing", func() bool { return !strings.Contains(c.status(t), health.RaiseCommand) })
	t.Log(c.status(t))
}

func (c grownCluster) checkSpares(t *testing.T, want placement.HostSpare) {
	t.Helper()
	now := c.maps(t)
	spares, err := now.HostSpares(now.HostName)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range now.OSDs.Pools {
		if spares[p.ID] != want {
			t.Errorf("pool %s has %+v, want %+v", p.Name, spares[p.ID], want)
		}
	}
}

// TestOneCopyGrowsWithEachMachine raises the pools after the second and the third machine. The fourth needs only a rebalance.
func TestOneCopyGrowsWithEachMachine(t *testing.T) {
	tier.Long(t)
	c := startFirstMachine(t, "each-machine", "1")
	c.Tool(t, "rados", "-p", "rbd", "bench", "60", "write", "-b", "65536", "--max-objects", "300", "--no-cleanup")
	c.joinOSD(t, "m2", 3*storage.GiB)
	c.checkSpares(t, placement.HostSpare{Copies: 1, Hosts: 1})
	c.raise(t, placement.HostSpare{Data: 1, Writes: 1, Copies: 2, Hosts: 2})
	c.joinOSD(t, "m3", 2*storage.GiB)
	threeHosts := placement.HostSpare{Data: 2, Writes: 1, Copies: 3, Hosts: 3}
	c.raise(t, threeHosts)
	c.joinOSD(t, "m4", 2*storage.GiB)
	c.finish(t, regexp.MustCompile(`plan approve (\w+)`).FindStringSubmatch(c.status(t))[1])
	c.checkSpares(t, threeHosts)
	if left := c.maps(t).Weightless(); len(left) > 0 {
		t.Errorf("these OSDs have no weight: %v", left)
	}
	c.Tool(t, "rados", "-p", "rbd", "bench", "60", "seq") // verifies the content
}

// TestThreeCopiesOnOneMachineSpreadToUnequalMachines adds two machines at once to an empty cluster. One is so much larger than the others
// that CRUSH's default number of tries leaves PGs undersized.
func TestThreeCopiesOnOneMachineSpreadToUnequalMachines(t *testing.T) {
	tier.Long(t)
	c := startFirstMachine(t, "unequal-machines", "3")
	c.joinOSD(t, "m2", 2*storage.GiB)
	c.joinOSD(t, "m3", 200*storage.GiB)
	c.raise(t, placement.HostSpare{Data: 2, Writes: 1, Copies: 3, Hosts: 3})
}
