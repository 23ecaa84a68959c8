package admin

import (
	"maps"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

func TestSharedDisksIncludeOSDsThatAreDownButNotThoseThatAreOut(t *testing.T) {
	const (
		oneDisk = `[{"id": 0, "hostname": "n1", "devices": "sda"}, {"id": 1, "hostname": "n1", "devices": "sda"}]`
		renamed = `[{"id": 0, "hostname": "n1", "devices": "sdb", "device_ids": "sdb=A"},
			{"id": 1, "hostname": "n1", "devices": "sda", "device_ids": "sda=A"}]`
		nameReused = `[{"id": 0, "hostname": "n1", "devices": "sda", "device_ids": "sda=B"},
			{"id": 1, "hostname": "n1", "devices": "sda", "device_ids": "sda=A"}]`
	)
	var r reportedDisks // used for all steps, so that a stale result would show
	for _, step := range []struct {
		name, reports string
		osds          []commands.OSD
		disk          string // of both OSDs; "" if they share none
	}{
		{"both are up", oneDisk, []commands.OSD{{Up: 1, In: 1}, {ID: 1, Up: 1, In: 1}}, "sda of n1"},
		{"one was removed", oneDisk, []commands.OSD{{Up: 1, In: 1}}, ""},
		{"one is down", oneDisk, []commands.OSD{{Up: 1, In: 1}, {ID: 1, In: 1}}, "sda of n1"},
		{"one is down and out", oneDisk, []commands.OSD{{Up: 1, In: 1}, {ID: 1}}, ""},
		{"both are down", oneDisk, []commands.OSD{{In: 1}, {ID: 1, In: 1}}, "sda of n1"},
		{"the disk has a new name", renamed, []commands.OSD{{Up: 1, In: 1, UpFrom: 5}, {ID: 1, In: 1}}, "sdb of n1"},
		{"another disk has the old name", nameReused, []commands.OSD{{Up: 1, In: 1, UpFrom: 9}, {ID: 1, In: 1}}, ""},
	} {
		var want map[int]string
		if step.disk != "" {
			want = map[int]string{0: step.disk, 1: step.disk}
		}
		disks, err := r.get(t.Context(), newMonitors(map[string]string{"osd metadata": step.reports}), step.osds, 0)
		if got := GroupByDisks(disks); err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: got %v, %v; want %v", step.name, got, err, want)
		}
	}
}

func TestAnOSDWithoutAKnownDiskIsNotADiskOfItsOwn(t *testing.T) {
	osds := []commands.OSD{{Up: 1, In: 1, UpFrom: 3}, {ID: 1, Up: 1, In: 1, UpFrom: 3}, {ID: 2, Up: 1, In: 1, UpFrom: 3}, {ID: 3, In: 1}}
	o := Observer{OwnDisks: func([]commands.OSD) map[int][]string { return map[int][]string{0: nil} }}
	reports := `[{"id": 0, "hostname": "n1", "devices": "sda"}, {"id": 1, "hostname": "n2", "devices": "sda"}, {"id": 2, "hostname": "n2"}]`
	disks, err := o.disks(t.Context(), newMonitors(map[string]string{"osd metadata": reports}), osds)
	if err != nil {
		t.Fatal(err)
	}
	if two, _ := o.disks(t.Context(), newMonitors(map[string]string{"osd metadata": "[]"}), osds[:2]); len(two) != 2 {
		t.Errorf("the only OSD that is not local was not inspected: %v", two)
	}
	for _, osd := range (Snapshot{OSDMap: commands.OSDMap{OSDs: osds}, OSDDisks: disks}).Facts("").OSDs {
		if want := osd.ID == 0 || osd.ID == 2; osd.DiskUnknown != want { // osd.3 has never started, so it has no data
			t.Errorf("osd.%d: the disk is unknown: %t", osd.ID, osd.DiskUnknown)
		}
	}
}
