package agent

import (
	"reflect"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
)

func TestThePageOffersToWipeOnlyUnusedDisksWithKnownContents(t *testing.T) {
	for name, c := range map[string]struct {
		reason storage.ReasonCode
		label  *storage.OSD
		want   bool
	}{
		"a file system":        {storage.ReasonContent, nil, true},
		"mounted":              {storage.ReasonMounted, nil, false},
		"unknown data":         {storage.ReasonData, nil, false},
		"Rook's encrypted OSD": {storage.ReasonCeph, &storage.OSD{FSID: "f", Encrypted: true}, false},
	} {
		h := hardware{Config: &Config{Root: t.TempDir()}}
		d := storage.Disk{ID: "D1", Reasons: []storage.Reason{{Code: c.reason}}, Contents: []storage.Content{{OSD: c.label}}}
		if got := h.describeDisk(d, nil, Sight{}).Wipeable; got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestTheDiskOfAnOSDIsShownWhenItIsDeadOrGone(t *testing.T) {
	unreadable := []storage.Reason{{Code: storage.ReasonUnknown}}
	inventory := []storage.Disk{
		{ID: "empty"}, {ID: "unreadable", Size: 4, Reasons: unreadable}, {ID: "well", Size: 4}, {ID: "shrunk", Size: 1},
	}
	node := agentapi.Node{Disks: []agentapi.Disk{{ID: "empty"}, {ID: "unreadable"}, {ID: "well"}, {ID: "shrunk"}}}
	var known []osdDisk
	for id, disk := range []storage.DiskID{"empty", "unreadable", "well", "gone", "shrunk"} {
		known = append(known, osdDisk{Disk: disk, ID: &id, Size: 4, Bay: "Slot 7"})
	}
	addDeadDisks(&node, known, inventory)
	want := []agentapi.Disk{
		{ID: "empty", Dead: true, Size: 4, OSDs: []int{0}}, {ID: "unreadable", Dead: true, Size: 4, OSDs: []int{1}}, {ID: "well"},
		{ID: "shrunk", Dead: true, Size: 4, OSDs: []int{4}},
		{ID: "gone", Missing: true, Size: 4, OSDs: []int{3}, Bay: "Slot 7", Health: smart.Unknown},
	}
	if !reflect.DeepEqual(node.Disks, want) {
		t.Errorf("got %+v", node.Disks)
	}
}
