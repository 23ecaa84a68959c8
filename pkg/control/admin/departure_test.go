package admin

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// emptyOSD is a cluster whose manager fails with err, or else reports that osd.4 is safe to destroy.
type emptyOSD struct {
	ceph.Cluster

	err error
}

func (c emptyOSD) Mgr(context.Context, map[string]any, []byte) ([]byte, error) {
	return []byte(`{"safe_to_destroy": [4]}`), c.err
}

func TestAnEvacuationReportsWhatItWaitsFor(t *testing.T) {
	for _, c := range []struct {
		err        error
		reweighted bool
		want       string
	}{
		{nil, false, ""},
		{nil, true, "osd.4 still has data"},
		{fault.Busy, false, "osd.4 still has data"},
		{fault.New(fault.Unavailable, "ETIMEDOUT"), false, "ETIMEDOUT"},
	} {
		got := whyNotEmpty(t.Context(), emptyOSD{err: c.err}, []int{4}, c.reweighted)
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestAHostCannotLeaveIfASmallOneWouldFillUp(t *testing.T) {
	d := Departure{hosts: map[int]string{0: "a", 1: "b", 2: "c", 3: "d"}, overHosts: map[string]int{"rbd": 3}}
	pools := []ceph.PoolInfo{{Name: "rbd", Stored: 2 * storage.TiB}}
	usage := []commands.OSDUsage{
		{ID: 0, KB: 10 << 30, UsedKB: 2 << 30}, {ID: 1, KB: 10 << 30, UsedKB: 2 << 30}, {ID: 2, KB: 10 << 30, UsedKB: 2 << 30},
		{ID: 3, KB: 1 << 30},
	}
	if err := d.checkSpace(usage, pools, []int{1, 2, 3}); !errors.Is(err, fault.Precondition) {
		t.Errorf("a large host leaves: %v", err)
	}
	if err := d.checkSpace(usage, pools, []int{0, 1, 2}); err != nil {
		t.Errorf("the small host leaves: %v", err)
	}
	pools[0].Stored = 10 * storage.TiB
	if err := d.checkSpace(usage, pools, []int{0, 1, 2}); err != nil {
		t.Errorf("with compression: %v", err)
	}
}

func TestADepartureReducesCopiesOnlyAsConfirmed(t *testing.T) {
	to := func(size int, domain string) Departure {
		return Departure{changes: []poolChange{{to: placement.Copies{Size: size}, domain: domain}}}
	}
	for name, c := range map[string]struct {
		layouts string
		now     Departure
		want    bool
	}{
		"as shown":              {to(2, "host").Layouts(), to(2, "host"), true},
		"already applied":       {to(2, "host").Layouts(), Departure{}, true},
		"nothing was shown":     {Departure{}.Layouts(), to(2, "host"), false},
		"all copies on one":     {to(2, "host").Layouts(), to(2, "osd"), false},
		"by an earlier version": {"", to(2, "host"), true},
	} {
		if got := c.now.isConfirmed(c.layouts); got != c.want {
			t.Errorf("%s: confirmed is %t", name, got)
		}
	}
}

// threeToTwo is the departure of host c from three hosts with one OSD each.
func threeToTwo() Departure {
	return Departure{
		hosts: map[int]string{0: "a", 1: "b", 2: "c"}, overHosts: map[string]int{"rbd": 2},
		changes: []poolChange{{
			pool: osdmap.Pool{Name: "rbd"}, from: placement.Copies{Size: 3, MinSize: 2}, to: placement.CopiesFor([]int{2}), domain: "host",
		}},
	}
}

func TestADroppedCopyFreesOnlyItsCompressedSize(t *testing.T) {
	pools := []ceph.PoolInfo{{Name: "rbd", Stored: 900 * storage.GiB, Size: 3}}
	usage := []commands.OSDUsage{
		{ID: 0, KB: 350 << 20, UsedKB: 300 << 20}, {ID: 1, KB: 350 << 20, UsedKB: 300 << 20}, {ID: 2, UsedKB: 300 << 20},
	}
	if err := threeToTwo().checkSpace(usage, pools, []int{0, 1}); !errors.Is(err, fault.Precondition) {
		t.Errorf("600 GiB on 700 GiB: %v", err)
	}
	usage[0].KB, usage[1].KB = 400<<20, 400<<20
	if err := threeToTwo().checkSpace(usage, pools, []int{0, 1}); err != nil {
		t.Errorf("600 GiB on 800 GiB: %v", err)
	}
}

func TestAnErasureCodedPoolDoesNotLookCompressed(t *testing.T) {
	d := threeToTwo()
	d.shards = map[string]int{"archive": 4}
	pools := []ceph.PoolInfo{{Name: "rbd", Stored: 100 * storage.GiB, Size: 3}, {Name: "archive", Stored: 200 * storage.GiB, Size: 6}}
	usage := []commands.OSDUsage{
		{ID: 0, KB: 320 << 20, UsedKB: 200 << 20}, {ID: 1, KB: 320 << 20, UsedKB: 200 << 20}, {ID: 2, UsedKB: 200 << 20},
	}
	if err := d.checkSpace(usage, pools, []int{0, 1}); err != nil {
		t.Errorf("500 GiB on 640 GiB: %v", err)
	}
}

func TestADepartureShowsALowerMinSize(t *testing.T) {
	if got := threeToTwo().Reductions(); len(got) != 1 || !strings.Contains(got[0], "writes with a single copy") {
		t.Errorf("the reductions are %q", got)
	}
}

func TestCopiesOfDamagedDataAreNotReduced(t *testing.T) {
	for _, c := range []struct {
		state     string
		departure Departure
		blocked   bool
	}{
		{"active+clean", threeToTwo(), false},
		{"active+clean+inconsistent", threeToTwo(), true},
		{"active+clean+inconsistent", Departure{}, false},
	} {
		status := `{"fsid": "a", "health": {"status": "HEALTH_OK"}, "pgmap": {"num_pgs": 1, "pgs_by_state": [{"count": 1, "state_name": "` +
			c.state + `"}]}}`
		why, err := c.departure.whyAllCopiesAreNeeded(t.Context(), newMonitors(map[string]string{"status": status}))
		if err != nil || (why != "") != c.blocked {
			t.Errorf("%s, %d changes: %q, %v", c.state, len(c.departure.changes), why, err)
		}
	}
}
