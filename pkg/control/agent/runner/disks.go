package runner

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stacksteps"
)

// Disks looks up disks by any name that disk.Named accepts.
type Disks struct {
	mu      sync.Mutex // the scanner serves one caller at a time
	scanner *disk.Scanner
}

var _ stacksteps.Devices = (*Disks)(nil)

// NewDisks returns a Disks with its own scanner.
func NewDisks(cfg disk.Config) *Disks { return &Disks{scanner: disk.NewScanner(cfg)} }

// Find implements stacksteps.Devices.
func (d *Disks) Find(ctx context.Context, id plan.DiskID) (stacksteps.Device, error) {
	found, err := d.Named(ctx, string(id))
	return stacksteps.Device{Path: d.scanner.Path(found), Size: found.Size, Sector: storage.Bytes(found.LogicalSector)}, err
}

// Named returns the disk with the given name, without probing its contents. See disk.Named for the accepted names and the errors.
func (d *Disks) Named(ctx context.Context, name string) (storage.Disk, error) {
	all, err := d.List(ctx)
	if err != nil {
		return storage.Disk{}, err
	}
	return disk.Named(all, name)
}

// Untaken is like Named, but for a disk that a plan is going to use. It returns fault.Precondition if the disk is in use or not empty.
func (d *Disks) Untaken(ctx context.Context, name string) (storage.Disk, error) {
	found, err := d.Named(ctx, name)
	if err != nil {
		return found, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	looked := 0
	err = wait.Until(ctx, 50*time.Millisecond, func() (bool, error) {
		looked++
		var err error
		found, err = d.scanner.Find(ctx, found.ID)
		return !found.Because(storage.ReasonBusy) || looked == maxBusyChecks, err
	})
	if err != nil {
		return found, err
	}
	return found, disk.Untaken(found)
}

// maxBusyChecks is how many checks may find a disk busy before it counts as in use. Other scanners, such as the agent, briefly open disks
// exclusively.
const maxBusyChecks = 10

// List lists the disks without probing their contents.
func (d *Disks) List(ctx context.Context) ([]storage.Disk, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.scanner.Identify(ctx)
}
