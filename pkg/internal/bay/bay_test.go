package bay

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/poll"
)

func TestTheSlotsLightIsOnUntilTheContextIsDone(t *testing.T) {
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
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- m.Light(ctx, "sdb") }()
	if err := poll.Until(t.Context(), time.Millisecond, func() (bool, error) { return led() == "1", nil }); err != nil {
		t.Fatal(err)
	}
	stop()
	if err := <-done; err != nil || led() != "0" || !m.HasLED("sdb") {
		t.Errorf("Light returns %v, and leaves %q", err, led())
	}
}
