package agent

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

func TestAttachedVolumeIsRecognized(t *testing.T) {
	const name, id = "pvc-0b1f5c7e-8a21-4c55-9d0e-3f6a7b8c9d10", "7c2e4a90-51bd-4f3a-8e66-0d9b1c2a3e4f"
	for provider, c := range map[string]struct {
		handle string
		disk   storage.Disk
		want   bool
	}{
		"AWS":            {"vol-0a1b2c3d4e5f60718", storage.Disk{Serial: "vol0a1b2c3d4e5f60718"}, true},
		"Google":         {"projects/p/zones/z/disks/data-1", storage.Disk{ByID: []string{"google-data-1x"}}, false}, // too short to tell
		"Google, named":  {"projects/p/zones/z/disks/" + name, storage.Disk{ByID: []string{"google-" + name}}, true},
		"Hetzner":        {"10234567", storage.Disk{ByID: []string{"scsi-0HC_Volume_10234567"}}, true},
		"DigitalOcean":   {id, storage.Disk{ByID: []string{"scsi-0DO_Volume_" + name}}, true},
		"OpenStack":      {id, storage.Disk{Serial: id[:20]}, true},
		"another volume": {"vol-0a1b2c3d4e5f60718", storage.Disk{Serial: "vol0a1b2c3d4e5f60719"}, false},
		"no identifiers": {id, storage.Disk{}, false},
	} {
		if got := isAttachedAs(c.disk, agentapi.Volume{Name: name, Handle: c.handle}); got != c.want {
			t.Errorf("%s: got %t", provider, got)
		}
	}
}

func TestSelectionSkipsDisksOfVolumes(t *testing.T) {
	file := filepath.Join(t.TempDir(), agentapi.VolumesFile)
	disks := []storage.Disk{{ID: "a", Name: "sda", Serial: "vol0a1b2c3d"}, {ID: "b", Name: "sdb"}}
	if owners, _, err := volumeOwners(file, "/", disks); err != nil || len(owners) > 0 {
		t.Fatalf("without the file: %v, %v", owners, err)
	}
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(`[{"name": "data", "handle": "vol-0a1b2c3d"}, {"name": "directory", "path": "/tmp"}]`)
	owners, unmatched, err := volumeOwners(file, "/", disks)
	if err != nil || len(owners) != 1 || unmatched != "" {
		t.Fatal(owners, err)
	}
	for db, want := range map[string][2]bool{"": {true, false}, "a": {true, true}} {
		for i, d := range disks {
			if why := (&Selection{DB: db}).whyReserved(d, disks, owners); (why != "") != want[i] {
				t.Errorf("%s with the DB device %q: %q", d.Name, db, why)
			}
		}
	}
	write(`[{"name": `)
	if _, _, err := volumeOwners(file, "/", disks); err == nil {
		t.Error("a damaged list counts as empty")
	}
}

// Azure shows neither the handle nor the name of a volume in its disk.
func TestSelectionAsksWhileAVolumeMatchesNoDisk(t *testing.T) {
	file := filepath.Join(t.TempDir(), agentapi.VolumesFile)
	if err := os.WriteFile(file, []byte(`[{"name": "data", "handle": "/subscriptions/s/disks/pvc-0b1f5c7e"}]`), 0o600); err != nil {
		t.Fatal(err)
	}
	d := storage.Disk{ID: "wwn.600224", Name: "sdc", WWN: "600224", Size: storage.TiB}
	_, unmatched, err := volumeOwners(file, "/", []storage.Disk{d})
	wanted, bad := disk.ParseWanted([]string{"size=100GB.."}, nil)
	if err != nil || bad != nil {
		t.Fatal(err, bad)
	}
	selected := &Selection{
		Wanted: wanted, Failing: func(storage.DiskID) (bool, bool) { return false, true },
	}
	for _, c := range []struct {
		unmatched           string
		isApproved, isAsked bool
	}{{"", false, false}, {unmatched, false, true}, {unmatched, true, false}} {
		var one osd.Left
		(&selectionState{}).judge(&one, d, selected, c.isApproved, c.unmatched, time.Now())
		if one.NeedsApproval != c.isAsked || (one.Why != "") != c.isAsked {
			t.Errorf("%+v: %+v", c, one)
		}
	}
}
