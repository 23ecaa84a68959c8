package controller

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// A call into Ceph's libraries cannot be cancelled. It continues even if its controller has given up on it, or has stalled until its lease
// expired. If another controller deletes the volume and its record meanwhile, this late call creates an orphan.
//
// So if a creation was neither completed nor undone under its lease, the controller checks whether the record still exists. It repeats the
// check until all late calls must have finished. If the controller is killed first, `holdfast volume orphans` finds the leftover objects.

const (
	// lateCheckCount is the number of checks, choreRetryInterval apart. Ceph's own timeouts stop a call before the last one.
	lateCheckCount = 4
	// maxFailedChecks limits how many checks may fail because the cluster does not respond. The limit corresponds to about an hour.
	maxFailedChecks = 120
	// repairTimeout bounds the extra time that a failed call spends on repairing the volume's size.
	repairTimeout = 10 * time.Second
)

// creation describes an operation that may have continued after it lost its lease.
type creation struct {
	key    string
	record record.Record
	// entry is the cluster map entry at the time of the operation. If the entry's RADOS namespace changed later, the record would seem to
	// be gone.
	entry clustermap.Cluster
	// preexisting is set if the volume existed before the operation. Such a volume is never removed, even if its record is gone.
	preexisting bool
	checks      int
	failed      int // the number of failed checks
}

// addLateCreate schedules the removal of the objects that a create operation may have left behind after losing its lease.
func (j *janitor) addLateCreate(site clustermap.Site, c creation) {
	j.updateChores(site, func(all *chores) { // one entry per incarnation
		if known, ok := all.lateCreates[c.record.Incarnation]; !ok || known.preexisting || !c.preexisting {
			all.lateCreates[c.record.Incarnation] = c
		}
	})
}

// recheckCreation schedules checks after a failed creation, unless the creation was undone under its lease. It does so for every kind of
// error, because interference by another controller can cause any error.
func (cl *Cleaner) recheckCreation(ctx context.Context, site clustermap.Site, key string, held *record.Held) {
	cl.scheduleRecheck(ctx, site, held, creation{key: key, record: *held.Record})
}

// recheckExpansion is like recheckCreation, but for a failed expansion.
func (cl *Cleaner) recheckExpansion(ctx context.Context, site clustermap.Site, key string, held *record.Held) {
	cl.scheduleRecheck(ctx, site, held, creation{key: key, record: *held.Record, preexisting: true})
}

func (cl *Cleaner) scheduleRecheck(ctx context.Context, site clustermap.Site, held *record.Held, c creation) {
	if held.Ended() {
		return
	}
	c.entry = site.Entry
	cl.janitor.addLateCreate(site, c)
	if cl.Backend.Driver() != storage.CephFS || c.record.Kind != record.KindVolume {
		return
	}
	held.Release(ctx)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), repairTimeout)
	defer cancel()
	if err := cl.restoreQuota(ctx, site, c); err != nil {
		cl.Log.Warn("cannot read the size of a volume; will retry", logging.KeyDriver, cl.Backend.Driver(), logging.KeyName, c.record.Name,
			logging.KeyError, err)
	}
}

// restoreQuota resets a volume's quota to the size in its record.
//
// A controller that lost its lease may send `fs subvolume resize` late. That command sets the old size even if another controller has
// raised the quota since, because no_shrink only compares the size with the used space. restoreQuota runs on the controller that sent the
// late command. The manager handles each client's commands in order, so restoreQuota always takes effect after that command.
func (cl *Cleaner) restoreQuota(ctx context.Context, site clustermap.Site, c creation) error {
	unlike := func(r *record.Record) bool {
		return r.Incarnation != c.record.Incarnation || r.State != record.Ready || r.ReadOnly
	}
	have, err := cl.store(site).Read(ctx, c.key)
	if errors.Is(err, fault.NotFound) || err == nil && unlike(have) {
		return nil
	}
	if err != nil {
		return err
	}
	work, held, err := cl.store(site).Hold(ctx, c.key)
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	defer held.Release(ctx)
	if unlike(held.Record) {
		return nil
	}
	_, err = cl.Backend.Expand(work, site, held.Record, held.Record.Size)
	return held.Outcome(err)
}

// rollBack removes the objects that a create operation left behind, unless their record still exists.
func (cl *Cleaner) rollBack(ctx context.Context, site clustermap.Site, c creation) error {
	ctx, cancel := context.WithTimeout(ctx, choreTimeout)
	defer cancel()
	site.Entry = c.entry
	store, remove := cl.store(site), cl.Backend.Delete
	switch c.record.Kind {
	case record.KindSnapshot:
		store, remove = cl.snapshots(site), cl.Backend.DeleteSnapshot
	case record.KindGroup:
		store = cl.groups(site)
		remove = func(ctx context.Context, site clustermap.Site, r *record.Record) error {
			return cl.dropMembers(ctx, site, r)
		}
	}
	have, err := store.Read(ctx, c.key)
	switch {
	case err == nil && have.Incarnation == c.record.Incarnation:
		// The record exists, so its owner is responsible for the volume. Only the effects of a late call need to be repaired here.
		if cl.Backend.Driver() == storage.CephFS && c.record.Kind == record.KindVolume {
			err = cl.restoreQuota(ctx, site, c)
		}
	case c.preexisting && errors.Is(err, fault.NotFound):
		err = nil
	case !c.preexisting && (err == nil || errors.Is(err, fault.NotFound)):
		err = remove(ctx, site, &c.record)
		cl.janitor.wake(site, c.record.Incarnation)
	}
	if err == nil { // a failed check does not count towards lateCheckCount
		c.checks++
	} else {
		c.failed++
	}
	switch {
	case c.failed >= maxFailedChecks:
		cl.Log.Warn("cannot check whether a timed-out create request left data behind; giving up: run `holdfast volume orphans`",
			logging.KeyDriver, cl.Backend.Driver(), logging.KeyName, c.record.Name, logging.KeyVolume, c.record.BackendName(), logging.KeyError, err)
	case c.checks < lateCheckCount:
		cl.retry(site, err, func() { cl.janitor.addLateCreate(site, c) })
	}
	return err
}
