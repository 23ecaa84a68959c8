package agent

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
)

func TestLocateNeverPointsAtTwoDisksAndReportsWhatItCannotDo(t *testing.T) {
	inventory := disk.Inventory{Generation: 1, Disks: []storage.Disk{{ID: "a", Name: "sda"}, {ID: "b", Name: "sdb"}, {ID: "c", Name: "sdc"}}}
	sight := Sight{Inventory: inventory, Missing: []Missing{{"media", "gone"}}}
	sight.Health = map[storage.DiskID]smart.Health{"a": {State: smart.Failing}}
	a := New(Config{
		Root: t.TempDir(), Inventory: func() disk.Inventory { return inventory }, Observed: func() Sight { return sight },
		Log: slog.New(slog.DiscardHandler),
	})
	for id, want := range map[storage.DiskID]error{"a": fault.Precondition, "gone": fault.Precondition, "x": fault.NotFound} {
		if _, err := a.hardware.locate(id); !errors.Is(err, want) {
			t.Errorf("disk %s: %v, want %v", id, err, want)
		}
	}
	led := filepath.Join(a.Root, "sys/block/sdc/device/enclosure_device:3/locate")
	if err := errors.Join(os.MkdirAll(filepath.Dir(led), 0o755), os.WriteFile(led, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		_, err := a.hardware.locate("c")
		if state, _ := os.ReadFile(led); err != nil || string(state) != "1" {
			t.Errorf("the LED is %q: %v", state, err)
		}
	}
	a.hardware.locator.replace(nil)
	if state, _ := os.ReadFile(led); string(state) != "0" {
		t.Errorf("after the agent has stopped, the LED is %q", state)
	}
}

func TestANewStackHidesNoFiles(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(checkHidesNothing(dir), checkHidesNothing(filepath.Join(dir, "new"))); err != nil {
		t.Error(err)
	}
	os.WriteFile(filepath.Join(dir, "photo"), nil, 0o600)
	for _, path := range []string{dir, filepath.Join(dir, "photo"), "/proc"} {
		if err := checkHidesNothing(path); !errors.Is(err, fault.Exists) {
			t.Errorf("%s: %v", path, err)
		}
	}
}
