package agent

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/disk/enclosure"
)

// locator ensures that only one disk at a time is being located by its light.
type locator struct {
	mu   sync.Mutex
	stop func() // stops the current flashing; nil if no disk has been located yet
}

// replace stops the light that is currently flashing. It then calls start, unless start is nil.
func (l *locator) replace(start func() (stop func(), err error)) (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stop != nil {
		l.stop()
	}
	l.stop = nil
	if start != nil {
		l.stop, err = start()
	}
	return err
}

func (h *hardware) bays() enclosure.Machine { return enclosure.Machine{Root: cmp.Or(h.Root, "/")} }

// locate flashes a disk's light for enclosure.Duration. If the disk has no locate LED, locate reads from it so that its activity light
// flashes.
// If the disk is missing or failing, locate reads from all other disks instead, so that only its light stays dark. Reads could make a
// failing disk fail completely.
func (h *hardware) locate(id storage.DiskID) (agentapi.ActionResult, error) {
	sight, disks := h.Observed(), slices.DeleteFunc(slices.Clone(h.Inventory().Disks), func(d storage.Disk) bool { return !supportsHealth(d) })
	dark := append(sight.failing(), h.deadOSDDisks()...)
	for _, m := range sight.Missing {
		dark = append(dark, m.Disk)
	}
	i := slices.IndexFunc(disks, func(d storage.Disk) bool { return d.ID == id })
	other := slices.IndexFunc(dark, func(d storage.DiskID) bool { return d != id })
	method := enclosure.Activity
	switch {
	case i < 0 && !slices.Contains(dark, id):
		return agentapi.ActionResult{}, fault.New(fault.NotFound, "there is no disk %s on %s", id, h.Node)
	case i >= 0 && h.bays().HasLED(disks[i].Name):
		return agentapi.ActionResult{Located: enclosure.LED}, h.locator.replace(func() (func(), error) { return h.light(disks[i]) })
	case !slices.Contains(dark, id):
		disks = disks[i : i+1]
	case other >= 0:
		return agentapi.ActionResult{}, fault.New(fault.Precondition,
			"cannot locate the disk by its activity light, because disk %s is failing or missing too, and both lights would stay dark: "+
				"find the disk by the serial number on its label", dark[other])
	default:
		method, disks = enclosure.Dark, slices.DeleteFunc(disks, func(d storage.Disk) bool { return d.ID == id })
	}
	return agentapi.ActionResult{Located: method}, h.locator.replace(func() (func(), error) { return h.flash(disks) })
}

func (h *hardware) light(d storage.Disk) (stop func(), err error) {
	if err := h.bays().SetLED(d.Name, true); err != nil {
		return nil, err
	}
	off := sync.OnceFunc(func() {
		if err := h.bays().SetLED(d.Name, false); err != nil {
			h.Log.Warn("cannot turn off a locate LED", logging.KeyDisk, d.ID, logging.KeyError, err)
		}
	})
	timer := time.AfterFunc(enclosure.Duration, off)
	return func() {
		timer.Stop()
		off()
	}, nil
}

// flashCheck is how long flash waits for a read error from one of the disks.
const flashCheck = time.Second

// flash fails if one of the disks cannot be read, because the lights would then point at the wrong disk.
func (h *hardware) flash(disks []storage.Disk) (stop func(), err error) {
	ctx, cancel := context.WithTimeout(context.Background(), enclosure.Duration)
	results := make(chan error, len(disks))
	for _, d := range disks {
		go func() { results <- h.bays().Flash(ctx, d.Name, int64(d.Size)) }() // never awaited: a read from a hung disk may not return
	}
	select {
	case err = <-results:
		cancel()
		return nil, err
	case <-time.After(flashCheck):
		return cancel, nil
	}
}
