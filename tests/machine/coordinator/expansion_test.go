package coordinator_test

import (
	"encoding/json"
	"fmt"
	"math"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/rawadmin"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// grownCluster is a cluster that `holdfast up` created, with its own coordinator.
type grownCluster struct {
	realceph.Cluster

	admin rawadmin.Admin
}

// fullRatio is lower than Ceph's, so that the test writes less.
const fullRatio = 0.6

// startSmall starts seven OSDs of 1 GiB. osd.0 to osd.2 each have their own host; the others are in no host yet.
func startSmall(t *testing.T, name string) grownCluster {
	t.Helper()
	ceph := realceph.Own(t, scratch.Dir(t, name), "--osds", "7", "--osd-size", "1GiB", "--no-csi")
	lines := []string{"osd set-nearfull-ratio 0.59", "osd set-backfillfull-ratio 0.595", fmt.Sprint("osd set-full-ratio ", fullRatio)}
	for osd := range 3 {
		lines = append(lines, fmt.Sprintf("osd crush set osd.%d 0.00098 root=default host=h%[1]d", osd))
	}
	for osd := 3; osd < 7; osd++ {
		lines = append(lines, fmt.Sprint("osd crush rm osd.", osd))
	}
	ceph.Commands(t, lines...)
	c := grownCluster{ceph, rawadmin.Of(t, ceph)}
	c.admin.Settle(t)
	return c
}

func (c grownCluster) try(t *testing.T, args ...string) (string, error) {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), filepath.Join(bin, "holdfast"), append(args, "--data-dir", c.Dir)...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return string(out), fmt.Errorf("%v: %w: %s", args, err, &stderr)
	}
	return string(out), nil
}

func (c grownCluster) run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := c.try(t, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// finish approves a plan and waits for it to finish.
func (c grownCluster) finish(t *testing.T, id string) {
	t.Helper()
	c.run(t, "plan", "approve", id, "--token", id)
	c.run(t, "plan", "watch", id)
	c.admin.Settle(t)
}

// addDisks gives h0 two more OSDs, and h1 and h2 one each.
func (c grownCluster) addDisks(t *testing.T) {
	t.Helper()
	var proposed struct {
		Plan struct{ ID string }
	}
	read(t, c.run(t, "coordinator", "rebalance", "--add-host", "h0=3,4", "--add-host", "h1=5", "--add-host", "h2=6", "-o", "json"), &proposed)
	c.finish(t, proposed.Plan.ID)
}

// available returns the available space that `holdfast pool show` reports.
func (c grownCluster) available(t *testing.T, pool string) storage.Bytes {
	t.Helper()
	var shown struct {
		Available storage.Bytes `json:"available_bytes"`
	}
	read(t, c.run(t, "pool", "show", pool, "-o", "json"), &shown)
	return shown.Available
}

// write adds about the given number of bytes to a pool and returns the exact number. It waits until the OSDs have reported the data.
func (c grownCluster) write(t *testing.T, pool string, bytes storage.Bytes) storage.Bytes {
	t.Helper()
	const object = 256 * storage.KiB
	written := bytes / object * object
	before, _ := c.used(t)
	c.Tool(t, "rados", "--rados-osd-op-timeout=120", "-p", pool, "bench", "600", "write", "-b", strconv.Itoa(int(object)), "-t", "4",
		"--max-objects", strconv.Itoa(int(written/object)), "--no-cleanup")
	until(t, "the OSDs report three copies of what was written", func() bool {
		now, _ := c.used(t)
		return now-before >= 3*written*9/10
	})
	return written
}

// used returns the total data on all OSDs, and the used fraction of the fullest one.
func (c grownCluster) used(t *testing.T) (total storage.Bytes, fullest float64) {
	t.Helper()
	var df struct {
		Nodes []struct {
			Size int64 `json:"kb"`
			Used int64 `json:"kb_used"`
			Data int64 `json:"kb_used_data"`
		} `json:"nodes"`
	}
	c.admin.Ask(t, &df, "osd df")
	for _, osd := range df.Nodes {
		total, fullest = total+storage.Bytes(osd.Data<<10), max(fullest, float64(osd.Used)/float64(max(1, osd.Size)))
	}
	return total, fullest
}

// TestAnExpandedPoolHoldsWhatWasPromised creates a pool, adds disks while it is empty, and fills it. The hosts end up with 3, 2 and 2
// disks, which doubles the usable space. Ceph's MAX AVAIL overestimates that space by a sixth.
func TestAnExpandedPoolHoldsWhatWasPromised(t *testing.T) {
	c := startSmall(t, "expansion")
	_, err := c.try(t, "pool", "create", "zoned", "--bytes", "1GB", "--failure-domain", "zone", "--yes")
	if !strings.Contains(fmt.Sprint(err), "3 zones") {
		t.Errorf("a pool over zones in a cluster without zones: %v", err)
	}
	c.run(t, "pool", "create", "vms", "--bytes", "1GB", "--failure-domain", "host", "--yes")
	c.admin.Settle(t)
	c.write(t, "rbd", 8*storage.MiB)
	before := c.available(t, "vms")
	c.addDisks(t)
	promised := c.available(t, "vms")
	if promised < before*18/10 {
		t.Errorf("the pool had %s, and has %s with twice the disks", before, promised)
	}
	until(t, "status promises the same as `pool show`", func() bool {
		var status statusapi.Status
		out, _ := c.try(t, "status", "-o", "json")
		return json.Unmarshal([]byte(out), &status) == nil && slices.ContainsFunc(status.Pools, func(p statusapi.Pool) bool {
			return p.Name == "vms" && math.Abs(float64(p.MaxAvail)/float64(promised)-1) < 0.03
		})
	})
	if _, err := c.try(t, "coordinator", "rebalance", "--dry-run"); !strings.Contains(fmt.Sprint(err), "nothing to do") {
		t.Errorf("a second plan after the first: %v", err)
	}
	written := c.write(t, "vms", promised*85/100)
	for _, fullest := c.used(t); fullest < fullRatio-0.025; _, fullest = c.used(t) {
		written += c.write(t, "vms", promised*3/100)
	}
	t.Logf("%s before, %s promised, %s written", before, promised, written)
	if off := float64(written)/float64(promised) - 1; math.Abs(off) > 0.1 {
		t.Errorf("%s were promised, and the first OSD is nearly full after %s", promised, written)
	}
}

// proposal waits until the coordinator has proposed a plan automatically, and returns its ID.
func (c grownCluster) proposal(t *testing.T, what string) (id string) {
	t.Helper()
	until(t, "a proposed plan to "+what, func() bool {
		for line := range strings.Lines(c.run(t, "plan", "list")) {
			if strings.Contains(line, "proposed") && strings.Contains(line, what) {
				id = strings.Fields(line)[0]
			}
		}
		return id != ""
	})
	until(t, "status names plan "+id, func() bool { return strings.Contains(c.run(t, "status"), "holdfast plan show "+id) })
	return id
}

// TestPoolsThatLagBehindTheirDisksGetProposedPlans checks that the coordinator proposes plans for a pool that upmaps pin to its original
// disks, and for pools with too few PGs.
func TestPoolsThatLagBehindTheirDisksGetProposedPlans(t *testing.T) {
	tier.Long(t)
	c := startSmall(t, "proposals")
	c.run(t, "pool", "create", "vms", "--bytes", "1GB", "--failure-domain", "host", "--yes")
	c.addDisks(t)
	var pool struct {
		ID int `json:"id"`
	}
	read(t, c.run(t, "pool", "show", "vms", "-o", "json"), &pool)
	// With norebalance, the adviser proposes nothing. A plan for half of the pins would be outdated when it is approved.
	pins := []string{"osd set norebalance"}
	for seed := range 32 { // monitors drop the pairs that do not apply
		pins = append(pins, fmt.Sprintf("osd pg-upmap-items %d.%x 5 1 6 2", pool.ID, seed))
	}
	c.Commands(t, append(pins, "osd unset norebalance")...)
	c.admin.Settle(t)
	pinned := c.available(t, "vms")
	c.finish(t, c.proposal(t, "balance the pools"))
	if now := c.available(t, "vms"); now < pinned*18/10 {
		t.Errorf("the pool had %s while it was pinned, and has %s", pinned, now)
	}
	c.finish(t, c.proposal(t, "copies and PGs"))
	if rbd := poolOf(t, c.Cluster, "rbd"); rbd.PGs != 128 {
		t.Errorf("on seven OSDs, rbd is %+v", rbd)
	}
}
