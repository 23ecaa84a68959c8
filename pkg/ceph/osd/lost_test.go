package osd

import (
	"errors"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

func TestOSDIsLostOnlyIfAllDisksRespondAndNoneContainsIt(t *testing.T) {
	n, _, _ := volume(t, "dm-3")
	present, missing := Removal{ID: 7, UUID: madeUUID}, Removal{ID: 8, UUID: "11111111-2222-4333-8444-666666666666"}
	if err := n.removal().checkStillLost(t.Context(), present); !errors.Is(err, fault.Precondition) {
		t.Errorf("its disk is present: %v", err)
	}
	if err := n.removal().checkStillLost(t.Context(), missing); err != nil {
		t.Errorf("its disk is missing: %v", err)
	}
	if err := n.removal().checkDataDiskLost(disk.Inventory{Unresponsive: []string{"sdc"}}, missing); !errors.Is(err, fault.Unavailable) {
		t.Errorf("a disk hangs: %v", err)
	}
}
