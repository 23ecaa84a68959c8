package disk_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/disktest"
)

func TestADiskWithoutWWNOrSerialNumberIsOnlySelectedByName(t *testing.T) {
	const port = disk.ByPath + "pci-0000:00:0a.0"
	m := disktest.New(t)
	m.Add(disktest.Disk{Name: "vda", Device: "254:0", Size: 20e9, Link: "virtio-drive1"})
	m.Write("dev/disk/by-path/.keep", "")
	if err := os.Symlink("../../vda", filepath.Join(m.Root, port)); err != nil {
		t.Fatal(err)
	}
	scan := func() []storage.Disk {
		inventory, err := disk.NewScanner(disk.Config{Root: m.Root, Images: true}).Scan(t.Context())
		if err != nil || len(inventory.Disks) != 1 {
			t.Fatal(inventory, err)
		}
		return inventory.Disks
	}
	if d := scan()[0]; !d.Because(storage.ReasonNoIdentity) {
		t.Errorf("outside of an agent's pod: %+v", d)
	}
	t.Setenv(disk.ByPlaceVariable, "true")
	disks := scan()
	wanted, err := disk.ParseWanted([]string{"size=1GB.."}, []string{port})
	if err == nil {
		wanted, err = wanted.WithPaths([]string{"pci-"})
	}
	if d := disks[0]; err != nil || !d.Free() || d.ID != "port.virtio-drive1" || wanted.Fits(d) || !wanted.NeedsApproval(d) {
		t.Errorf("%+v, %v", d, err)
	}
	if named, err := wanted.Named(disks); err != nil || !named[disks[0].ID] {
		t.Errorf("by its path: %v, %v", named, err)
	}
	earlier, _ := disk.ParseWanted(nil, []string{disk.ByID + "virtio-drive1"})
	if named, err := earlier.Named(disks); err != nil || named[disks[0].ID] || !earlier.NeedsApproval(disks[0]) {
		t.Errorf("by a name that selected nothing before an upgrade: %v, %v", named, err)
	}
}

func TestPathFiltersSelectByStableLinksAlone(t *testing.T) {
	wanted, err := disk.Wanted{}.WithPaths([]string{"by-id/nvme-ACME", "^/dev/disk/by-path/.*-lun-1$", "^/dev/sd"})
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		disk          storage.Disk
		fits, approve bool
	}{
		"by-id":       {storage.Disk{ID: "a", ByID: []string{"nvme-eui.1", "nvme-ACME_1"}}, true, false},
		"by-path":     {storage.Disk{ID: "b", ByPath: []string{"pci-1-sas-phy0-lun-1"}}, true, false},
		"kernel name": {storage.Disk{ID: "c", Name: "sdb"}, false, false},
		"iSCSI":       {storage.Disk{ID: "d", Bus: "iscsi", ByPath: []string{"ip-192.0.2.1:3260-iscsi-iqn-lun-1"}}, false, true},
	} {
		if wanted.Fits(c.disk) != c.fits || wanted.NeedsApproval(c.disk) != c.approve {
			t.Errorf("%s: fits %t, needs approval %t", name, wanted.Fits(c.disk), wanted.NeedsApproval(c.disk))
		}
	}
	for _, bad := range []string{"", "sd[b"} {
		if _, err := wanted.WithPaths([]string{bad}); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}
