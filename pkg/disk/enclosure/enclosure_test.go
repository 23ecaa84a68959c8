package enclosure

import (
	"os"
	"path/filepath"
	"testing"
)

func TestASlotAndItsLEDAreFoundInSysfs(t *testing.T) {
	m := Machine{Root: t.TempDir()}
	slot := filepath.Join(m.Root, "sys/block/sdb/device/enclosure_device:Slot 04 ")
	if err := os.MkdirAll(slot, 0o755); err != nil {
		t.Fatal(err)
	}
	if m.Slot("sdb") != "Slot 04" || m.Slot("sdc") != "" || m.HasLED("sdb") || m.HasLED("sdc") {
		t.Errorf("the slots are %q and %q, or one has an LED", m.Slot("sdb"), m.Slot("sdc"))
	}
	led := func() string {
		state, _ := os.ReadFile(filepath.Join(slot, "locate"))
		return string(state)
	}
	for on, want := range map[bool]string{true: "1", false: "0"} {
		if err := m.SetLED("sdb", on); err != nil || led() != want || !m.HasLED("sdb") {
			t.Errorf("SetLED(%v) returns %v, and leaves %q", on, err, led())
		}
	}
	if m.SetLED("sdc", true) == nil {
		t.Error("a disk without a slot has an LED")
	}
}
