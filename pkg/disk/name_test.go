package disk_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/disktest"
)

func TestADiskIsNamedInOneWayEverywhere(t *testing.T) {
	disks := []storage.Disk{
		{ID: "naa.5000c500a1b2c3d4", Name: "sda", WWN: "naa.5000c500a1b2c3d4", Serial: "WD-1", ByID: []string{
			"ata-WDC_WD40-WD-1", "wwn-0x5000c500a1b2c3d4",
		}},
		{ID: "serial.ATA_WDC_WD30_WD-2", Name: "sdb", Serial: "WD-2", ByID: []string{"ata-WDC_WD30_WD-2"}},
		{ID: "naa.5000c500a1b2c3d5", Name: "sdc", WWN: "naa.5000c500a1b2c3d5", Serial: "0000", Model: "USB 1"},
		{ID: "naa.5000c500a1b2c3d6", Name: "sdd", WWN: "naa.5000c500a1b2c3d6", Serial: "0000", Model: "USB 2"},
		{ID: "naa.5000c500a1b2c3d7", Name: "sde", WWN: "naa.5000c500a1b2c3d7", Serial: "TWICE"},
		{ID: "naa.5000c500a1b2c3d7", Name: "sdf", WWN: "naa.5000c500a1b2c3d7", Serial: "TWICE"},
		{Name: "sdg"},
	}
	for name, c := range map[string]struct {
		device string
		class  error
		says   string
	}{
		"naa.5000c500a1b2c3d4":              {"sda", nil, ""},
		"WD-1":                              {"sda", nil, ""},
		"5000C500A1B2C3D4":                  {"sda", nil, ""},
		"0x5000c500a1b2c3d4":                {"sda", nil, ""},
		"wwn-0x5000c500a1b2c3d4":            {"sda", nil, ""},
		"/dev/disk/by-id/ata-WDC_WD40-WD-1": {"sda", nil, ""},
		"serial.ATA_WDC_WD30_WD-2":          {"sdb", nil, ""},
		"ata-WDC_WD30_WD-2":                 {"sdb", nil, ""},
		"WD-2":                              {"sdb", nil, ""},
		"naa.5000c500a1b2c3d5":              {"sdc", nil, ""},
		"0000": {"", fault.Precondition,
			"naa.5000c500a1b2c3d5 (sdc, 0 B USB 1), naa.5000c500a1b2c3d6 (sdd, 0 B USB 2)"},
		"TWICE":    {"", fault.Precondition, "sde, sdf: if these are paths"},
		"WD":       {"", fault.NotFound, "was not found"},
		"":         {"", fault.NotFound, "was not found"},
		"sda":      {"", fault.NotFound, "use the disk ID naa.5000c500a1b2c3d4"},
		"/dev/sdb": {"", fault.NotFound, "use the disk ID serial.ATA_WDC_WD30_WD-2"},
		"sdg":      {"", fault.NotFound, "was not found"},
		"/dev/disk/by-id/ata-WDC_WD40-WD-1-part1": {"", fault.NotFound, "was not found"},
	} {
		d, err := disk.Named(disks, name)
		if d.Name != c.device || !errors.Is(err, c.class) || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%q: %s, %v", name, d.Name, err)
		}
	}
}

func TestADiskWithoutIdentityIsKnownByThePlaceThatWasAskedFor(t *testing.T) {
	m := disktest.New(t)
	m.Add(disktest.Disk{Name: "vda", Device: "254:0", Size: 20e9})
	m.Write("dev/disk/by-path/.keep", "")
	link := filepath.Join(m.Root, "dev/disk/by-path/pci-1")
	if err := os.Symlink("../../vda", link); err != nil {
		t.Fatal(err)
	}
	for requested, want := range map[string]storage.DiskID{"": "", "/dev/disk/by-path/pci-1": "place.pci-1"} {
		all, err := disk.NewScanner(disk.Config{Root: m.Root, Asked: []string{requested}}).Identify(t.Context())
		if err != nil || len(all) != 1 || all[0].ID != want {
			t.Errorf("asked for %q: %+v, %v", requested, all, err)
		}
	}
}
