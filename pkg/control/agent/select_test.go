package agent

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

func TestADiskThatComesToARunningNodeIsNotTakenAtOnce(t *testing.T) {
	disks := func(ids ...storage.DiskID) (list []storage.Disk) {
		for _, id := range ids {
			list = append(list, storage.Disk{ID: id})
		}
		return list
	}
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	var seen freeSinceTimes
	for i, step := range []struct {
		after time.Duration
		disks []storage.Disk
		taken map[storage.DiskID]bool // whether each disk may be taken
	}{
		{0, disks("old"), map[storage.DiskID]bool{"old": true}},
		{time.Minute, disks("old", "new"), map[storage.DiskID]bool{"old": true, "new": false}},
		{2 * time.Minute, disks("old"), map[storage.DiskID]bool{"old": true}},
		{7 * time.Minute, disks("old", "new"), map[storage.DiskID]bool{"old": true, "new": false}}, // it was absent in between
		{12 * time.Minute, disks("old", "new"), map[storage.DiskID]bool{"old": true, "new": true}},
	} {
		now := start.Add(step.after)
		seen = seen.updated(step.disks, now)
		for id, want := range step.taken {
			if got := now.Sub(seen[id]) >= Settled; got != want {
				t.Errorf("step %d: disk %s may be taken: %v", i, id, got)
			}
		}
	}
}

func TestADiskThatIsLeftHasAReason(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	s := selectionState{free: freeSinceTimes{"new": now.Add(-time.Minute), "named": now.Add(-time.Minute), "wwn": now.Add(-time.Minute)}}
	wanted, err := disk.ParseWanted([]string{"size=4TB..", "", "model=Fast*"}, []string{"named", "/dev/disk/by-id/wwn-0x1"})
	if err != nil {
		t.Fatal(err)
	}
	selected := &Selection{
		Wanted: wanted, After: Settled, Failing: func(id storage.DiskID) (failing, known bool) { return id == "failing", id != "unasked" },
	}
	const large = 5e12
	cases := []struct {
		disk       storage.Disk
		want       string
		unselected bool
	}{
		{storage.Disk{ID: "old", Size: large}, "", false},
		{storage.Disk{ID: "fast", Size: 1, Model: "fast 1"}, "", false},
		{storage.Disk{ID: "small", Size: 1}, "the disk is blank, but no selection matches it", true},
		{storage.Disk{ID: "failing", Size: large}, "the disk is blank but failing: see `holdfast disks list --health`", false},
		{storage.Disk{ID: "unasked", Size: 1}, "the disk's health has not been checked yet", false},
		{storage.Disk{ID: "used", Reasons: []storage.Reason{{Code: storage.ReasonContent, Message: "ext4"}}}, "ext4", false},
		{storage.Disk{ID: "new", Size: large}, "it was attached recently and will not be used until 00:04 UTC", false},
		{storage.Disk{ID: "named", Size: 1}, "", false},
		{storage.Disk{ID: "wwn", Size: 1, ByID: []string{"wwn-0x1"}}, "", false},
	}
	var disks []storage.Disk
	for _, c := range cases {
		disks = append(disks, c.disk)
	}
	named, err := selected.Named(disks)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range cases {
		if reason, unselected := s.whyNot(c.disk, selected, named[c.disk.ID], now); reason != c.want || unselected != c.unselected {
			t.Errorf("%s is left because %q (%v), want %q", c.disk.ID, reason, unselected, c.want)
		}
	}
}

func TestTheNextAgentKnowsWhichDisksHaveComeSinceTheBoot(t *testing.T) {
	file := filepath.Join(t.TempDir(), "free-disks.json")
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	old, late := storage.Disk{ID: "old"}, storage.Disk{ID: "new"}
	first := loadFreeSince(file).updated([]storage.Disk{old}, start)
	first = first.updated([]storage.Disk{old, late}, start.Add(time.Minute))
	if err := first.save(file); err != nil {
		t.Fatal(err)
	}
	next := loadFreeSince(file).updated([]storage.Disk{old, late, {ID: "newer"}}, start.Add(2*time.Minute))
	for id, want := range map[storage.DiskID]time.Time{"old": {}, "new": start.Add(time.Minute), "newer": start.Add(2 * time.Minute)} {
		if !next[id].Equal(want) {
			t.Errorf("%s is free since %s, want %s", id, next[id], want)
		}
	}
}
