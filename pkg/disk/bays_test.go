package disk

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/disktest"
)

const (
	firstBay  = "port.bay-0000:00:14.0-usb-1.3-lun-0"
	secondBay = "port.bay-0000:00:14.0-usb-1.3-lun-1"
	sharedID  = "serial.0123"
)

func placeOfBay(lun int) string {
	return fmt.Sprintf("pci0000:00/0000:00:14.0/usb2/2-1/2-1.3/2-1.3:1.0/host6/target6:0:0/6:0:0:%d", lun)
}

func enclosure(t *testing.T) *disktest.Machine {
	m := disktest.New(t)
	for lun, name := range []string{"sda", "sdb"} {
		m.Add(disktest.Disk{Name: name, Size: 1e12, Serial: "0123", Place: placeOfBay(lun), Link: fmt.Sprint("usb-0123-0:", lun)})
	}
	return m
}

func TestDisksThatShareASerialNumberAreOnlySelectedByTheirBay(t *testing.T) {
	s := NewScanner(Config{Root: enclosure(t).Root, Images: true})
	inventory, err := s.Scan(t.Context())
	disks := inventory.Disks
	if err != nil || disks[0].ID != firstBay || disks[1].ID != secondBay || !disks[0].Free() || Token(disks[0]) == Token(disks[1]) {
		t.Fatalf("%+v, %v", disks, err)
	}
	earlier, _ := ParseWanted([]string{"size=1GB..", "serial=0123", "id=*"}, []string{"0123", sharedID, ByID + "usb-0123-0:1"})
	earlier, _ = earlier.WithPaths([]string{"usb"})
	if named, _ := earlier.Named(disks); len(named) > 0 || earlier.Fits(disks[1]) || !earlier.NeedsApproval(disks[1]) {
		t.Errorf("a selection from before an upgrade selects %v", named)
	}
	match, _ := ParseMatch("bus=usb")
	if chosen, _ := match.Select(disks); len(chosen.Selected) > 0 {
		t.Errorf("selected by a property: %v", chosen)
	}
	if _, err := s.Find(t.Context(), sharedID); !errors.Is(err, fault.Precondition) {
		t.Errorf("the shared ID: %v", err)
	}
	d, file, err := s.Claim(t.Context(), secondBay)
	if err != nil || d.Name != "sdb" {
		t.Fatal(d, err)
	}
	filelock.Close(file)
}

func TestTheLastDiskOfAnEnclosureIsStillFoundByItsBay(t *testing.T) {
	m := enclosure(t)
	s := NewScanner(Config{Root: m.Root, Images: true})
	w := NewWatcher(s, WatcherConfig{})
	err := errors.Join(w.rescan(t.Context()), os.Remove(m.Root+"/sys/block/sda"), w.scanDisks(t.Context(), []string{"sda"}))
	if d, failed := Named(w.Inventory().Disks, secondBay); err != nil || failed != nil || d.ID != sharedID {
		t.Fatal(d, err, failed)
	}
	if d, err := s.Find(t.Context(), secondBay); err != nil || d.Name != "sdb" {
		t.Error(d, err)
	}
	m.Add(disktest.Disk{Name: "sdc", Size: 1e12, Serial: "0123", Place: placeOfBay(0)})
	if err := w.scanDisks(t.Context(), []string{"sdc"}); err != nil || w.Inventory().Disks[0].ID != secondBay {
		t.Error(w.Inventory().Disks, err)
	}
}

func TestASharedIDStaysAmbiguousOutsideOfUSBAndForAPath(t *testing.T) {
	withSATA := enclosure(t)
	withSATA.Add(disktest.Disk{Name: "sdc", Size: 1e12, Serial: "0123"})
	for _, cfg := range []Config{{Root: withSATA.Root}, {Root: enclosure(t).Root, Asked: []string{ByID + "usb-0123-0:1"}}} {
		cfg.Images = true
		inventory, err := NewScanner(cfg).Scan(t.Context())
		if err != nil || !inventory.Disks[0].Because(storage.ReasonMultipath) {
			t.Error(inventory.Disks, err)
		}
	}
}

func FuzzBayOf(f *testing.F) {
	f.Add("../devices/" + placeOfBay(1) + "/block/sdb")
	f.Fuzz(func(t *testing.T, place string) {
		if id := bayOf(place); id != "" && (!IsByPlace(id) || strings.Contains(string(id), "/")) {
			t.Error(id)
		}
	})
}

func TestSMRModelsAreKnownAsTheKernelReportsThem(t *testing.T) {
	for name, want := range map[[2]string]bool{
		{"ATA", "WDC WD40EFAX-68J"}: true, {"ATA", "TOSHIBA DT02ABA4"}: true, {"ST4000DM", "004-2CV104"}: true,
		{"ATA", "WDC WD80EFAX-68K"}: false, {"ATA", "WDC WD120EFAX-68"}: false, {"ATA", "WDC WD40EFRX-68N"}: false,
	} {
		if IsKnownSMR(storage.Disk{Vendor: name[0], Model: name[1]}) != want {
			t.Errorf("%v: want %t", name, want)
		}
	}
}
