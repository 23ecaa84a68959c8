package agent

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

func TestTheClusterHearsOfUnchangedDisksOnceAMinute(t *testing.T) {
	var second int64
	var told []int64
	a := New(Config{
		Ledger: ledger.Of(t.TempDir()), Selected: &Selection{}, Now: func() time.Time { return time.Unix(second, 0) },
		Inventory: func() disk.Inventory { return disk.Inventory{Generation: 1} },
		TellLeft:  func(context.Context, []osd.Left) error { told = append(told, second); return nil },
	})
	var seen selectionState
	for ; second < 150; second += 10 {
		if err := a.takeSelected(t.Context(), &seen); err != nil {
			t.Fatal(err)
		}
	}
	if !slices.Equal(told, []int64{0, 60, 120}) {
		t.Errorf("it hears of them at the seconds %v", told)
	}
}
