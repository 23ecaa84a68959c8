package disk

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/disk/disktest"
)

func TestAScanNamesHungDisksButNotThoseThatReturnErrors(t *testing.T) {
	m := disktest.New(t)
	m.Add(disktest.Disk{Name: "sda", Size: 1 << 30, Serial: "works"})
	m.Add(disktest.Disk{Name: "sdb", Size: 1 << 30, Serial: "fails", NoDevice: true})
	hung := m.Add(disktest.Disk{Name: "sdc", Size: 1 << 30, Serial: "hangs"})
	pendingReads.Store(hung, &deviceRead{started: time.Now().Add(-2 * DefaultPatience)})
	defer pendingReads.Delete(hung)
	inventory, err := NewScanner(Config{Root: m.Root, Images: true}).Scan(t.Context())
	if err != nil || !slices.Equal(inventory.Unresponsive, []string{"sdc"}) {
		t.Errorf("unresponsive: %v, %v; want sdc", inventory.Unresponsive, err)
	}
}
