package pools

import (
	"errors"
	"math"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// filled returns hosts with one disk of 1 TiB each, and a pool that has one copy on each of them.
func filled(t *testing.T, hosts int, stored storage.Bytes) placement.Cluster {
	t.Helper()
	f := joined(t)
	tunables := f.crush.Tunables
	f.crush = mapOf(t, []string{"1", "1", "1"}[:hosts])
	f.crush.Tunables = tunables
	if hosts == 1 {
		f.crush.Rules[0].Steps[1].Arg2 = 0 // over OSDs
	}
	c := worldOf(t, f.fakeCeph).cluster()
	p, copies := &c.OSDs.Pools[0], placement.Copies{Size: hosts, MinSize: max(1, hosts-1)}
	p.Size, p.MinSize, p.Copies, p.PGs, p.PGPs, p.Pending = copies.Size, copies.MinSize, placement.Note(copies, copies), 128, 128, 128
	c.OSDs.OSDs, c.OSDs.Ratios = c.OSDs.OSDs[:hosts], osdmap.DefaultRatios()
	c.PGs, c.Disks = map[osdmap.PG]placement.PGStat{}, map[crush.ItemID]placement.Disk{}
	for seed := range p.PGs {
		c.PGs[osdmap.PG{Pool: p.ID, Seed: seed}] = placement.PGStat{Bytes: int64(stored) / int64(p.PGs)}
	}
	for id := range crush.ItemID(hosts) {
		c.Disks[id] = placement.Disk{Size: int64(storage.TiB), Used: int64(stored)}
	}
	return c
}

func TestOutlookOfANewDisk(t *testing.T) {
	const tib = float64(storage.TiB)
	for name, k := range map[string]struct {
		hosts                  int
		stored, size           float64 // in TiB
		keeps                  bool
		policy                 string
		moreCopies             int
		wantUsable, wantCopied float64
	}{
		"a second disk":          {1, 0.25, 1, false, "", 1, 0.95, 0.25},
		"--keep-copies":          {1, 0.25, 1, true, "", 0, 1.9, 0.125},
		"the data would not fit": {1, 0.5, 0.25, false, "", 0, 1.17, 0.1},
		"a policy names copies":  {1, 0.25, 1, false, `{"size": 1}`, 0, 1.9, 0.125},
		"other hosts limit it":   {3, 0.25, 1, false, "", 0, 0.95, 0},
	} {
		d := Hardware{Disks: []NewDisk{{Host: "h0", Size: storage.Bytes(k.size * tib)}}, KeepsPools: k.keeps}
		o, err := Predict(filled(t, k.hosts, storage.Bytes(k.stored*tib)), d, func(string) []byte { return []byte(k.policy) })
		isNear := func(got storage.Bytes, want float64) bool { return math.Abs(float64(got)/tib-want) < 0.02 }
		if err != nil || o.MoreCopies != k.moreCopies || !isNear(o.Usable, 0.95) || !isNear(o.NewUsable, k.wantUsable) ||
			!isNear(o.Bytes, k.wantCopied) || o.IsTooFull != (k.stored == 0.5) || (o.FullestHost > "h0") != (k.hosts > 1) {
			t.Errorf("%s: %+v, %v", name, o, err)
		}
	}
}

func noPolicy(string) []byte { return nil }

func TestOutlookOfNewMachines(t *testing.T) {
	two := []NewDisk{{"a", storage.TiB}, {"b", storage.TiB}}
	o, err := Predict(filled(t, 1, storage.TiB/4), Hardware{Disks: two}, noPolicy)
	if err != nil || o.NewCopies != 3 || o.Bytes != storage.TiB/2 || o.SpreadsSingleCopy || o.MayFail != 0 {
		t.Errorf("two machines: %+v, %v", o, err)
	}
	o, err = Predict(filled(t, 1, storage.TiB/2), Hardware{Disks: []NewDisk{{"a", storage.TiB / 4}}}, noPolicy)
	if err != nil || o.Raises || !o.IsTooFull || !o.SpreadsSingleCopy {
		t.Errorf("a small machine: %+v, %v", o, err)
	}
	o, err = Predict(filled(t, 1, storage.TiB/4), Hardware{Disks: two, Growth: Growth{Pools: []string{"other"}}}, noPolicy)
	if err != nil || o.Raises || !o.SpreadsSingleCopy {
		t.Errorf("a pool whose spec has a size: %+v, %v", o, err)
	}
	c := filled(t, 1, storage.TiB/4)
	locked := c.OSDs.Pools[0]
	locked.ID, locked.Name, locked.Flags = locked.ID+1, "locked", locked.Flags|osdmap.FlagNoSizeChange
	c.OSDs.Pools = append(c.OSDs.Pools[:1], locked)
	if o, err = Predict(c, Hardware{Disks: two}, noPolicy); err != nil || o.NewCopies != 3 || !o.SpreadsSingleCopy {
		t.Errorf("a locked pool beside one that gets copies: %+v, %v", o, err)
	}
}

func TestOutlookOfAReplacement(t *testing.T) {
	replace := func(size storage.Bytes) (Outlook, error) {
		h := Hardware{Disks: []NewDisk{{"h0", size}}, Drains: []crush.ItemID{0}, KeepsPools: true}
		return Predict(filled(t, 3, storage.TiB/4), h, noPolicy)
	}
	if o, err := replace(2 * storage.TiB); err != nil || o.Bytes != storage.TiB/4 || o.MayFail != 2 {
		t.Errorf("a larger disk: %+v, %v", o, err)
	}
	if o, err := replace(storage.TiB / 8); !errors.Is(err, fault.Precondition) {
		t.Errorf("a disk that is too small: %+v, %v", o, err)
	}
}

func TestAHostsOnlyDiskCannotBeDrained(t *testing.T) {
	c := filled(t, 3, storage.GiB)
	editor := c.Edit("")
	err := editor.AddOSD("h0", storage.TiB)
	if err == nil {
		c, err = editor.Cluster()
	}
	if err != nil {
		t.Fatal(err)
	}
	for osd, wantShort := range []bool{false, true, true, false} {
		if short, err := c.ShortWithout(crush.ItemID(osd)); err != nil || (len(short) > 0) != wantShort {
			t.Errorf("osd.%d: %v, %v", osd, short, err)
		}
	}
}

func TestDisksThatMayFailFollowTheCopies(t *testing.T) {
	for _, copies := range []int{1, 3} {
		if n, err := filled(t, copies, storage.GiB).DisksThatMayFail(); err != nil || n != copies-1 {
			t.Errorf("%d copies: %d, %v", copies, n, err)
		}
	}
}
