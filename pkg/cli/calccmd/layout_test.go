package calccmd

import (
	"io"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
)

// FuzzLayoutStep checks that any text parses to a change or an error, and that every change is either planned or refused.
func FuzzLayoutStep(f *testing.F) {
	for _, text := range []string{
		"add:8TB", "add:8TB,8TB", "replace:4TB=8TB", "replace:disk1=8TB,disk2=9TB", "grow:disk2=6TiB", "add:", "x", "replace:4TB", "add:-1",
		"add:9223372036854775807",
	} {
		f.Add(text)
	}
	pool, err := layout.Fresh([]layout.Disk{{ID: "disk1", Size: 4 * layout.TB}, {ID: "disk2", Size: 4 * layout.TB}},
		layout.Policy{Tolerance: 1, Reserve: storage.GiB})
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, text string) {
		names := &diskNames{last: 2, warn: io.Discard}
		change, err := names.change(pool, text)
		if err != nil {
			return
		}
		after, step, err := pool.Grow(change, 1e8)
		if err == nil && (after.Capacity() < pool.Capacity() || step.Sync < 0 || step.Forecast < 0) {
			t.Fatalf("%q: %+v", text, step)
		}
	})
}
