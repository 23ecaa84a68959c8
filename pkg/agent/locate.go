package agent

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/bay"
	"github.com/holdfast-storage/holdfast/pkg/internal/overview"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// locator lets one disk at a time signal its place.
type locator struct {
	stop atomic.Pointer[context.CancelFunc]
}

func (a *Agent) bays() bay.Machine { return bay.Machine{Root: cmp.Or(a.Root, "/")} }

// locate makes a disk signal its place for bay.Duration, and stops the signal of any other disk. A disk without a locate LED is read. If it
// is missing or failing, all other disks are read instead, because reads could finish it off.
func (a *Agent) locate(id storage.DiskID) (overview.Result, error) {
	sight, disks := a.Observed(), slices.DeleteFunc(slices.Clone(a.Inventory().Disks), func(d storage.Disk) bool { return !supportsHealth(d) })
	i := slices.IndexFunc(disks, func(d storage.Disk) bool { return d.ID == id })
	if i < 0 && !slices.ContainsFunc(sight.Missing, func(m Missing) bool { return m.Disk == id }) {
		return overview.Result{}, fault.New(fault.NotFound, "there is no disk %s on %s", id, a.Node)
	}
	method := bay.Activity
	switch failing := sight.failing(); {
	case i >= 0 && a.bays().HasLED(disks[i].Name):
		method, disks = bay.LED, disks[i:i+1]
	case i >= 0 && !slices.Contains(failing, id):
		disks = disks[i : i+1]
	default:
		method, disks = bay.Dark, slices.DeleteFunc(disks, func(d storage.Disk) bool { return slices.Contains(failing, d.ID) })
	}
	ctx, stop := context.WithTimeout(context.Background(), bay.Duration)
	if previous := a.locator.stop.Swap(&stop); previous != nil {
		(*previous)()
	}
	for _, d := range disks {
		go a.signal(ctx, method, d) // nothing waits for it, because a read from a hung disk may never return
	}
	return overview.Result{Located: method}, nil
}

func (a *Agent) signal(ctx context.Context, method string, d storage.Disk) {
	var err error
	if method == bay.LED {
		err = a.bays().Light(ctx, d.Name)
	} else {
		err = a.bays().Flash(ctx, d.Name, int64(d.Size))
	}
	if err != nil {
		a.Log.Warn("cannot locate a disk", obs.KeyDisk, d.ID, obs.KeyError, err)
	}
}
