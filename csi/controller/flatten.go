package controller

import (
	"context"
	"errors"
	"sync"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// flattener flattens clones one at a time. It is separate from the janitor, because flattening may take an hour and must not delay freeing
// deleted volumes.
type flattener struct {
	woken chan struct{}

	mu      sync.Mutex
	waiting map[clone]clustermap.Site

	key         string // key of the volume that is being flattened
	done, total uint64 // the progress, counted in RADOS objects
}

// clone is a volume that is waiting to be flattened.
type clone struct {
	cluster storage.ClusterID
	key     string
}

func newFlattener() *flattener {
	return &flattener{woken: make(chan struct{}, 1), waiting: map[clone]clustermap.Site{}}
}

// enqueue queues the volume with the given key for flattening.
func (f *flattener) enqueue(site clustermap.Site, key string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.waiting[clone{site.Entry.ID, key}] = site
	wakeWorker(f.woken)
}

// dequeue removes one clone from the queue, and wakes the flattener again if more are waiting.
func (f *flattener) dequeue() (site clustermap.Site, key string, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for next, site := range f.waiting {
		delete(f.waiting, next)
		if len(f.waiting) > 0 {
			wakeWorker(f.woken)
		}
		return site, next.key, true
	}
	return clustermap.Site{}, "", false
}

// setProgress records how far the flattening of a volume has progressed. The progress method returns these numbers, or 0 of 0 if this
// process is not flattening that volume.
func (f *flattener) setProgress(key string, done, total uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.key, f.done, f.total = key, done, total
}

func (f *flattener) progress(key string) (done, total uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.key != key {
		return 0, 0
	}
	return f.done, f.total
}

// flattenClones flattens queued clones until ctx is done.
func (cl *Cleaner) flattenClones(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-cl.flattener.woken:
			cl.flattenNext(ctx)
		}
	}
}

// flattenNext flattens one queued clone.
func (cl *Cleaner) flattenNext(ctx context.Context) {
	site, key, ok := cl.flattener.dequeue()
	if !ok {
		return
	}
	site = cl.reconnect(ctx, site)
	err := cl.flattenVolume(ctx, site, key)
	cl.logChoreError(ctx, err, "flatten", key)
	if err == nil {
		cl.janitor.wake(site) // a deleted parent may now be removable
	}
}

// flattenVolume flattens a clone and updates its record. It holds the lease only for the update, so other calls for the volume need not
// wait.
func (cl *Cleaner) flattenVolume(ctx context.Context, site clustermap.Site, key string) error {
	ctx, cancel := context.WithTimeout(ctx, choreTimeout)
	defer cancel()
	r, err := cl.store(site).Read(ctx, key)
	if errors.Is(err, fault.NotFound) || err == nil && (r.State != record.Ready || r.Depth == 0) {
		return nil
	}
	if err != nil {
		return err
	}
	err = cl.Backend.Flatten(ctx, site, r, func(done, total uint64) { cl.flattener.setProgress(key, done, total) })
	cl.flattener.setProgress("", 0, 0)
	if errors.Is(err, fault.NotFound) { // deleted meanwhile
		return nil
	}
	if err != nil {
		cl.retryOnce(site, nil, "flatten "+key, func() { cl.flattener.enqueue(site, key) })
		return err
	}
	work, held, err := cl.store(site).Hold(ctx, key)
	if err != nil {
		return err
	}
	defer held.Release(ctx)
	if held.Record.Incarnation != r.Incarnation || held.Record.State != record.Ready {
		return nil
	}
	held.Record.Depth, held.Record.Flatten = 0, false
	cl.log(r).Info("clone flattened: it no longer shares data with its parent")
	return held.Outcome(held.Finish(work))
}
