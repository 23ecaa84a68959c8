package disk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Events is a Watcher's source of device events. Next blocks. An Event without a name means that events were lost.
type Events interface {
	Next(ctx context.Context) (Event, error)
}

// Watcher keeps an inventory up to date. Each event triggers a scan of one disk. It also scans all disks periodically, because mounts and
// swap areas generate no events.
type Watcher struct {
	scanner        *Scanner
	settleDelay    time.Duration
	rescanInterval time.Duration
	changed        func(Inventory)
	requests       chan struct{} // holds a pending request for a full scan

	mu      sync.Mutex
	current Inventory
	scanned map[string]storage.Disk // by name, before finalizeScan is applied
}

// WatcherConfig configures a Watcher.
type WatcherConfig struct {
	Settle  time.Duration   // how long events are batched; default 200 ms
	Every   time.Duration   // the interval between full scans; default 5 minutes
	Changed func(Inventory) // called with every new generation, one call at a time; may be nil
}

// NewWatcher creates a watcher. Start it with Run.
func NewWatcher(scanner *Scanner, cfg WatcherConfig) *Watcher {
	w := &Watcher{
		scanner: scanner, settleDelay: cfg.Settle, rescanInterval: cfg.Every, changed: cfg.Changed, scanned: map[string]storage.Disk{},
		requests: make(chan struct{}, 1),
	}
	if w.settleDelay == 0 {
		w.settleDelay = 200 * time.Millisecond
	}
	if w.rescanInterval == 0 {
		w.rescanInterval = 5 * time.Minute
	}
	if w.changed == nil {
		w.changed = func(Inventory) {}
	}
	return w
}

// Inventory returns the latest inventory. Generation is 0 before the first scan.
func (w *Watcher) Inventory() Inventory {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.current
}

// RequestScan makes Run scan all disks, and returns at once. Call it after writing to a disk: only udev reports that as an event, and not
// every machine runs udev.
func (w *Watcher) RequestScan() {
	select {
	case w.requests <- struct{}{}:
	default:
	}
}

// Run scans all disks, then follows events until ctx is done. It returns if a full scan fails, so that a stale inventory is not taken for a
// current one.
func (w *Watcher) Run(ctx context.Context, events Events) error {
	if err := w.rescan(ctx); err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	incoming := make(chan Event, 64)
	failed := make(chan error, 1)
	var listener sync.WaitGroup
	listener.Go(func() { failed <- listen(ctx, events, incoming) })
	defer listener.Wait()
	defer cancel()
	return w.follow(ctx, incoming, failed)
}

func listen(ctx context.Context, events Events, out chan<- Event) error {
	for {
		event, err := events.Next(ctx)
		if err != nil {
			return err
		}
		select {
		case out <- event:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// follow batches the disk names from events, then scans those disks.
func (w *Watcher) follow(ctx context.Context, incoming <-chan Event, failed <-chan error) error {
	full := time.NewTicker(w.rescanInterval)
	defer full.Stop()
	pending := map[string]bool{}
	settled := time.NewTimer(w.settleDelay)
	settled.Stop()
	defer settled.Stop()
	for {
		var err error
		select {
		case err := <-failed:
			if errors.Is(err, context.Canceled) {
				return nil
			}
			return err
		case <-ctx.Done():
			return nil
		case event := <-incoming:
			if len(pending) == 0 {
				settled.Reset(w.settleDelay)
			}
			pending[event.Name] = true
		case <-settled.C:
			if pending[""] {
				err = w.rescan(ctx)
			} else {
				err = w.scanDisks(ctx, slices.Sorted(maps.Keys(pending)))
			}
			pending = map[string]bool{}
		case <-w.requests:
			err = w.rescan(ctx)
		case <-full.C:
			err = w.rescan(ctx)
		}
		if err != nil && ctx.Err() == nil {
			return err
		}
	}
}

// rescan scans all disks.
func (w *Watcher) rescan(ctx context.Context) error {
	if err := w.scanner.rescanSCSI(ctx); err != nil {
		return err
	}
	disks, _, err := w.scanner.scan(ctx)
	if err != nil {
		return err
	}
	w.scanned = map[string]storage.Disk{}
	for _, d := range disks {
		w.scanned[d.Name] = d
	}
	w.publish(w.scanner.cfg.Now())
	return nil
}

// scanDisks scans the named disks and the disks related to them. Adding or removing a device-mapper, md or loop device changes its
// underlying disks, which generate no event of their own.
func (w *Watcher) scanDisks(ctx context.Context, names []string) error {
	k, err := w.scanner.readKernel()
	if err != nil {
		return err
	}
	existing, err := w.scanner.names()
	if err != nil {
		return err
	}
	for _, name := range w.related(k, names) {
		maps.DeleteFunc(w.scanned, func(_ string, d storage.Disk) bool { return d.Name == name || d.Parent == name })
		if slices.Contains(existing, name) {
			for _, d := range w.scanner.disks(ctx, w.scanner.startScan(ctx, k, name)) {
				w.scanned[d.Name] = d
			}
		}
	}
	if err := ctx.Err(); err != nil { // the results of a cancelled scan are incomplete
		return err
	}
	w.publish(w.Inventory().Scanned)
	return nil
}

// related returns the named devices plus the disks that back them, either now or at the last scan.
func (w *Watcher) related(k kernel, names []string) []string {
	all := map[string]bool{}
	for _, name := range names {
		all[name] = true
		slaves, _ := filepath.Glob(filepath.Join(w.scanner.cfg.Root, "sys/block", name, "slaves", "*"))
		for _, slave := range slaves {
			all[w.parentDisk(filepath.Base(slave))] = true
		}
		place, _ := os.Readlink(filepath.Join(w.scanner.cfg.Root, "sys/block", name))
		onUSB := bayOf(place) != "" || w.scanned[name].Bus == "usb"
		for other, d := range w.scanned {
			if onUSB && d.Bus == "usb" { // its ID depends on the other USB disks
				all[cmp.Or(d.Parent, other)] = true
			}
			if slices.Contains(d.Holders, name) || slices.Contains(k.loops[d.Device], name) || slices.Contains(k.loops[other], name) {
				all[cmp.Or(d.Parent, other)] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(all))
}

// parentDisk returns the disk that a partition belongs to.
func (w *Watcher) parentDisk(name string) string {
	for disk, d := range w.scanned {
		if slices.ContainsFunc(d.Partitions, func(p storage.Partition) bool { return p.Name == name }) {
			return disk
		}
	}
	return name
}

// publish starts a new generation if anything has changed.
func (w *Watcher) publish(scanned time.Time) {
	disks := finalizeScan(slices.Collect(maps.Values(w.scanned)))
	w.mu.Lock()
	w.current.Scanned = scanned
	same := w.current.Generation > 0 && reflect.DeepEqual(disks, w.current.Disks)
	if !same {
		w.current.Generation++
		w.current.Disks = disks
	}
	current := w.current
	w.mu.Unlock()
	if !same {
		w.changed(current)
	}
}

// String returns a summary for logs.
func (i Inventory) String() string {
	free := 0
	for _, d := range i.Disks {
		if d.Free() {
			free++
		}
	}
	return fmt.Sprintf("disk inventory generation %d: %d devices, %d free", i.Generation, len(i.Disks), free)
}
