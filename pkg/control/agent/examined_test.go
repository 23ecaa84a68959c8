package agent

import (
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
)

func TestTheChecksAreIncompleteUntilTheDisksWereQueried(t *testing.T) {
	m := &Monitor{HealthEvery: time.Hour}
	started := m.Examined()
	m.observed.Inventory = disk.Inventory{Generation: 1, Disks: []storage.Disk{{ID: "D1"}}}
	listed := m.Examined()
	m.observed.Health = map[storage.DiskID]smart.Health{"D1": {}}
	if started || listed || !m.Examined() {
		t.Errorf("examined: %t at the start, %t with an inventory, %t after the query", started, listed, m.Examined())
	}
}
