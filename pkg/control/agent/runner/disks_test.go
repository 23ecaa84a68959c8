package runner_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/runner"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/disktest"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stacksteps"
)

func TestDisksAreFoundByWhatTheySayTheyAre(t *testing.T) {
	m := disktest.New(t)
	m.Add(disktest.Disk{Name: "sda", Size: 1 << 30, WWN: "naa.5000", Serial: "S1"})
	m.Add(disktest.Disk{Name: "sdb", Size: 2 << 30, WWN: "naa.6000", Serial: "S2"})
	m.Add(disktest.Disk{Name: "sdc", Size: 2 << 30, WWN: "naa.6000", Serial: "S2"})
	m.Add(disktest.Disk{Name: "sdd", Size: 3 << 30, Vendor: "ATA", Model: "WDC WD30", Serial: "WD-1"})
	m.Add(disktest.Disk{Name: "sr0", Device: "11:0", Size: 1 << 30, WWN: "naa.7000"})
	devices := runner.NewDisks(disk.Config{Root: m.Root})
	path := func(name string) string { return filepath.Join(m.Root, "dev", name) }
	for id, want := range map[plan.DiskID]stacksteps.Device{
		"naa.5000": {Path: path("sda"), Size: storage.GiB, Sector: 512}, "S1": {Path: path("sda"), Size: storage.GiB, Sector: 512},
		"serial.ATA_WDC_WD30_WD-1": {Path: path("sdd"), Size: 3 * storage.GiB, Sector: 512},
		"WD-1":                     {Path: path("sdd"), Size: 3 * storage.GiB, Sector: 512},
	} {
		if got, err := devices.Find(t.Context(), id); err != nil || got != want {
			t.Errorf("%s: %+v, %v", id, got, err)
		}
	}
	if _, err := devices.Find(t.Context(), "naa.6000"); !errors.Is(err, fault.Precondition) {
		t.Errorf("two paths to one disk: %v", err)
	}
	for _, id := range []plan.DiskID{"naa.50", "(null)", "", "sda", "naa.7000"} {
		if _, err := devices.Find(t.Context(), id); !errors.Is(err, fault.NotFound) {
			t.Errorf("%q: %v", id, err)
		}
	}
}

func TestADiskThatSomebodyLooksAtIsNotTaken(t *testing.T) {
	m := disktest.New(t)
	file, err := os.Open(m.Add(disktest.Disk{Name: "sda", Size: 8 << 30, WWN: "naa.5000"}))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close() // a second Close, in case the test exits early
	if err := unix.Flock(int(file.Fd()), unix.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	devices := runner.NewDisks(disk.Config{Root: m.Root, Images: true})
	if _, err := devices.Untaken(t.Context(), "naa.5000"); !errors.Is(err, fault.Precondition) {
		t.Errorf("one that stays locked: %v", err)
	}
	time.AfterFunc(100*time.Millisecond, func() { _ = file.Close() }) // which unlocks it
	if _, err := devices.Untaken(t.Context(), "naa.5000"); err != nil {
		t.Error(err)
	}
}
