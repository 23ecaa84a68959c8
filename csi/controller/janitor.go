package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// janitor does the background work that no caller needs to wait for: it frees the space of deleted volumes, and finds clones to flatten. It
// can recover all its state from the cluster, so a crash costs only time. Two controllers may attempt the same work, because Ceph lets only
// one of them complete each step.
type janitor struct {
	woken chan struct{}

	mu    sync.Mutex
	sites map[storage.ClusterID]*chores

	unknownTrash map[storage.ClusterID]map[string]bool // incarnations seen in the trash that this process did not delete
	scheduled    map[string]bool                       // chores that are scheduled for a retry
}

// addUnknownTrash records an incarnation that is in a cluster's trash. takeUnknownTrash returns the recorded incarnations and clears them.
func (j *janitor) addUnknownTrash(id storage.ClusterID, incarnation string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.unknownTrash[id] == nil {
		j.unknownTrash[id] = map[string]bool{}
	}
	j.unknownTrash[id][incarnation] = true
}

func (j *janitor) takeUnknownTrash(id storage.ClusterID) map[string]bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	known := j.unknownTrash[id]
	delete(j.unknownTrash, id)
	return known
}

// chores lists the pending background work for one cluster.
type chores struct {
	site    clustermap.Site
	reap    bool
	deleted map[string]bool // incarnations that this process deleted
	recheck bool            // some work must be checked again later
	failed  bool            // an earlier run failed, perhaps because its connection was blocklisted (record.Evict)
	relieve []string        // handles of volumes that have too many snapshots because of their clones

	lateCreates map[string]creation // keyed by incarnation
}

const (
	// choreRetryInterval is the pause before the janitor tries again to free an object that a client still uses.
	choreRetryInterval = 30 * time.Second
	// choreScanInterval is how often the janitor searches for pending work. Such work is left behind by other controllers, or arises when a
	// snapshot is removed manually.
	choreScanInterval = 10 * time.Minute
	// choreTimeout bounds one chore. An interrupted chore resumes in the next run.
	choreTimeout = time.Hour
)

func newJanitor() *janitor {
	return &janitor{
		woken: make(chan struct{}, 1), sites: map[storage.ClusterID]*chores{},
		unknownTrash: map[storage.ClusterID]map[string]bool{}, scheduled: map[string]bool{},
	}
}

// wake schedules freeing the space of deleted volumes on the site. The incarnations parameter lists the volumes that this process deleted.
func (j *janitor) wake(site clustermap.Site, incarnations ...string) {
	j.updateChores(site, func(c *chores) {
		c.reap = true
		for _, i := range incarnations {
			c.deleted[i] = true
		}
	})
}

// scheduleFlatten schedules flattening the clones of a volume's snapshots. Snapshots that exist only for those clones can then be removed.
func (j *janitor) scheduleFlatten(site clustermap.Site, handle string) {
	j.updateChores(site, func(c *chores) { c.relieve = append(c.relieve, handle) })
}

func (j *janitor) updateChores(site clustermap.Site, change func(*chores)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	c := j.sites[site.Entry.ID]
	if c == nil {
		c = &chores{deleted: map[string]bool{}, lateCreates: map[string]creation{}}
		j.sites[site.Entry.ID] = c
	}
	c.site = site
	change(c)
	wakeWorker(j.woken)
}

// wakeWorker wakes the goroutine that waits on the channel. If the goroutine is busy, it receives the signal after finishing its current
// work.
func wakeWorker(woken chan<- struct{}) {
	select {
	case woken <- struct{}{}:
	default:
	}
}

// markFailed records that work on a site failed.
func (j *janitor) markFailed(site clustermap.Site) {
	j.updateChores(site, func(c *chores) { c.failed = true })
}

// markScheduled records that a chore is scheduled for a retry, and returns false if it already is. clearScheduled removes the mark.
func (j *janitor) markScheduled(what string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.scheduled[what] {
		return false
	}
	j.scheduled[what] = true
	return true
}

func (j *janitor) clearScheduled(what string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	delete(j.scheduled, what)
}

// take returns all chores and clears them.
func (j *janitor) take() []*chores {
	j.mu.Lock()
	defer j.mu.Unlock()
	var all []*chores
	for _, c := range j.sites {
		all = append(all, c)
	}
	clear(j.sites)
	return all
}

// Clean does the background work until ctx is done. It starts with the work that earlier processes left, on the clusters for which the
// service has its own credentials.
func (cl *Cleaner) Clean(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return cl.flattenClones(ctx) })
	group.Go(func() error { return cl.runJanitor(ctx) })
	return group.Wait()
}

func (cl *Cleaner) runJanitor(ctx context.Context) error {
	cl.findLeftoverChores(ctx)
	ticker := time.NewTicker(choreScanInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			cl.findLeftoverChores(ctx)
		case <-cl.janitor.woken:
			cl.tidy(ctx)
		}
	}
}

// tidy does the pending background work, except flattening.
func (cl *Cleaner) tidy(ctx context.Context) {
	for _, c := range cl.janitor.take() {
		cl.clean(ctx, c)
	}
}

// findLeftoverChores finds the chores that earlier processes left.
func (cl *Cleaner) findLeftoverChores(ctx context.Context) {
	clusters, err := cl.Clusters.Clusters()
	if err != nil {
		cl.Log.Error("the background cleanup cannot start", logging.KeyError, err)
		return
	}
	for _, cluster := range clusters {
		site, err := cl.connect(ctx, cluster.ID, nil)
		if err != nil {
			cl.Log.Warn("cannot connect to the cluster to clean up incomplete volumes; "+
				"the cleanup will run the next time a volume is deleted there", "cluster", cluster.ID,
				logging.KeyError, err)
			continue
		}
		cl.janitor.wake(site)
		keys, err := cl.filterVolumes(ctx, site, func(r *record.Record) bool { return r.Flatten && r.State == record.Ready })
		if err != nil && ctx.Err() == nil {
			cl.Log.Warn("cannot list the clones that need flattening", "cluster", cluster.ID, logging.KeyError, err)
		}
		for _, key := range keys {
			cl.flattener.enqueue(site, key)
		}
	}
}

// reconnect reconnects to a site with the service's own credentials, if it has any. The connection of the original call may have been
// blocklisted since (record.Evict).
func (cl *Cleaner) reconnect(ctx context.Context, site clustermap.Site) clustermap.Site {
	if own, err := cl.connect(ctx, site.Entry.ID, nil); err == nil {
		return own
	}
	return site
}

// clean does the chores of one cluster one at a time, so that it does not starve CSI calls.
func (cl *Cleaner) clean(ctx context.Context, c *chores) {
	if c.failed {
		c.site = cl.reconnect(ctx, c.site)
	}
	for _, o := range c.lateCreates {
		cl.logChoreError(ctx, cl.rollBack(ctx, c.site, o), "roll back a volume or snapshot creation whose lock expired", o.record.Name)
	}
	for _, handle := range c.relieve {
		keys, err := cl.clonesOf(ctx, c.site, handle)
		cl.logChoreError(ctx, err, "list clones", handle)
		for _, key := range keys {
			cl.flattener.enqueue(c.site, key)
		}
	}
	if !c.reap {
		return
	}
	bounded, cancel := context.WithTimeout(ctx, choreTimeout)
	defer cancel()
	more, err := cl.Backend.Reap(bounded, c.site, cl.deleted(c))
	cl.logChoreError(ctx, err, "free the space of deleted volumes", string(c.site.Entry.ID))
	if (more || c.recheck || err != nil) && ctx.Err() == nil {
		cl.retryOnce(c.site, err, "reap", func() { cl.janitor.wake(c.site) })
	}
}

// deleted returns a function that reports whether the volume with a given incarnation was deleted, by this process or by another.
//
// While a record exists, its image may be moving to the trash, and librbd fails if the image is removed during the move. So an image that
// another process moved to the trash counts as deleted only once a later listing of the records shows that its record is gone.
func (cl *Cleaner) deleted(c *chores) func(context.Context, string) (bool, error) {
	known := cl.janitor.takeUnknownTrash(c.site.Entry.ID)
	var recorded map[string]bool
	return func(ctx context.Context, incarnation string) (bool, error) {
		if c.deleted[incarnation] {
			return true, nil
		}
		if !known[incarnation] {
			cl.janitor.addUnknownTrash(c.site.Entry.ID, incarnation)
			c.recheck = true
			return false, nil
		}
		if recorded == nil {
			var err error
			if recorded, err = cl.incarnations(ctx, c.site); err != nil {
				return false, err
			}
		}
		return !recorded[incarnation], nil
	}
}

// retry schedules a chore again after the pause. err is the chore's error, if it failed.
func (cl *Cleaner) retry(site clustermap.Site, err error, query func()) {
	time.AfterFunc(cl.LookAgain, func() {
		if err != nil {
			cl.janitor.markFailed(site)
		}
		query()
	})
}

// retryOnce is like retry, but for a chore that other callers may also schedule. It keeps only one retry pending, because every failure
// would otherwise start its own endless series of retries.
func (cl *Cleaner) retryOnce(site clustermap.Site, err error, what string, query func()) {
	what = string(site.Entry.ID) + " " + what
	if !cl.janitor.markScheduled(what) {
		return
	}
	cl.retry(site, err, func() {
		cl.janitor.clearScheduled(what)
		query()
	})
}

func (cl *Cleaner) logChoreError(ctx context.Context, err error, what, of string) {
	if err != nil && ctx.Err() == nil {
		cl.Log.Warn("a background task failed and will be retried", logging.KeyDriver, cl.Backend.Driver(), "work", what, "of", of,
			logging.KeyError, err)
	}
}

// incarnations returns the incarnations of all volumes that have a record, under any entry of the cluster map. An unreadable record is an
// error, because it could belong to any incarnation.
func (cl *Cleaner) incarnations(ctx context.Context, site clustermap.Site) (map[string]bool, error) {
	store := cl.store(site)
	keys, err := store.Keys(ctx)
	if err != nil {
		return nil, err
	}
	found := map[string]bool{}
	var unread error
	for list := range slices.Chunk(keys, batch) {
		records, err := store.ReadAll(ctx, list, func(key string, err error) { unread = fmt.Errorf("record %s: %w", key, err) })
		if err = errors.Join(err, unread); err != nil {
			return nil, err
		}
		for _, r := range records {
			if r != nil {
				found[r.Incarnation] = true
			}
		}
	}
	return found, nil
}
