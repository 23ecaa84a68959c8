package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/keylock"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// stale returns the records whose object is gone or whose operation was abandoned.
func (search *OrphanSearch) stale(ctx context.Context, v *survey) ([]orphan, error) {
	site, existing := v.site, map[string]bool{}
	for _, h := range v.holdings.List {
		if h.Kind != record.HoldingTrash {
			existing[h.Name] = true
		}
	}
	var list []orphan
	for _, k := range v.records.list {
		if !ofCluster(k.record, site.Entry.ID) {
			continue
		}
		cause, err := search.staleness(ctx, k, existing, v)
		if isLastingRefusal(err) {
			v.undecided = append(v.undecided, k.orphanID())
			v.unchecked = append(v.unchecked,
				fmt.Sprintf("%s: cluster %s: %s %q: %v", k.record.Driver, site.Entry.ID, k.record.Kind, k.record.Name, err))
			continue
		}
		if err != nil {
			return nil, err
		}
		if cause.reason == "" {
			continue
		}
		lease, err := k.store.Lease(ctx, k.key)
		if errors.Is(err, fault.NotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		o := volumeapi.Orphan{
			ID: k.orphanID(), Kind: volumeapi.OrphanRecord, Driver: k.record.Driver, Cluster: site.Entry.ID, Name: k.record.Name, Where: record.Pool,
			Why: cause.reason, Effect: cause.effect, Lost: cause.lost, Claim: claimOf(k.record), Touched: lease.Changed.UTC(), Bytes: k.record.Size,
		}
		o.Recovery = cause.kept
		recent := search.Now().Sub(lease.Changed) < orphanMinAge
		if lease.Held || recent && !isStillReady(ctx, k) {
			if o.Lost {
				v.undecided = append(v.undecided, o.ID)
			}
			continue // a controller is working on it, or its caller may retry
		}
		if o.Kept = cmp.Or(cause.kept, whyNotDelete(k.record)); recent && o.Kept == "" {
			o.Kept = "it was used within the last ten minutes: wait, or delete the " + k.record.Kind
		}
		list = append(list, orphan{Orphan: o, site: site, kept: &k})
	}
	return list, nil
}

func (k storedRecord) orphanID() string {
	r := k.record
	return strings.Join([]string{string(r.Driver), volumeapi.OrphanRecord, string(k.site.Entry.ID), r.Kind, r.Incarnation}, "/")
}

// isLastingRefusal reports whether a check failed because its pool or file system was removed or renamed, or is forbidden. The search
// then continues with the other records. After a timeout it stops, because each of them would time out too.
func isLastingRefusal(err error) bool {
	return errors.Is(err, fault.NotFound) || errors.Is(err, fault.Precondition) || errors.Is(err, fault.Invalid) ||
		errors.Is(err, fault.Denied)
}

// isStillReady reports whether a volume or snapshot was ready with the same object before and after that was found to be missing. Then
// no deletion or rollback explains the loss.
func isStillReady(ctx context.Context, k storedRecord) bool {
	ready := func(r *record.Record) bool {
		return r.GroupSnapshot == "" && r.State == record.Ready && r.Rollback == nil
	}
	if !ready(k.record) {
		return false
	}
	now, err := k.store.Read(ctx, k.key)
	return err == nil && ready(now) && now.BackendName() == k.record.BackendName()
}

// whyNotDelete returns why a record must not be deleted, or "".
func whyNotDelete(r *record.Record) string {
	switch {
	case len(r.Published) > 0:
		return "it is published to " + strings.Join(publishedNodes(r), ", ") + ": unpublish it first"
	case len(r.Users) > 0:
		return fmt.Sprintf("it is used by %d read-only volumes: delete them first", len(r.Users))
	}
	return ""
}

// staleCause explains why a record is stale. It is zero for a record that is not.
type staleCause struct {
	reason string
	effect string // of deleting the record
	kept   string // why the record must stay
	lost   bool   // see volumeapi.Orphan.Lost
}

// staleness returns why a record is stale. The caller passes the object names that it listed before reading the record.
// If the record's object is not among those names, staleness checks again whether it exists.
func (search *OrphanSearch) staleness(ctx context.Context, k storedRecord, existing map[string]bool, v *survey) (staleCause, error) {
	switch r := k.record; {
	case v.records.lost(r):
		return staleCause{
			reason: "its group snapshot no longer exists",
			effect: "removes the snapshot and its metadata record; volumes created from it are not affected",
		}, nil
	case r.GroupSnapshot != "" || r.Kind == record.KindGroup && r.State == record.Ready:
		return staleCause{}, nil // a group's snapshot is deleted with the group's record
	case r.State == record.Creating:
		return staleCause{
			reason: "its creation was started and never finished",
			effect: "removes the incomplete data and its metadata record; a new request creates the volume or snapshot again",
		}, nil
	case r.State == record.Deleting:
		return staleCause{reason: "its deletion was started and never finished", effect: "finishes the deletion" + foreignLoss(r)}, nil
	case r.ReadOnly || existing[r.BackendName()]:
		return staleCause{}, nil
	}
	missing, err := search.missing(ctx, k)
	if err != nil || !missing {
		return staleCause{}, err
	}
	cause := explainLoss(k.record, v)
	if k.record.Foreign != nil {
		cause.lost, err = search.isForeignLost(ctx, k, v)
	}
	return cause, err
}

// isForeignLost distinguishes the loss of an adopted object from its deletion by ceph-csi, to which the volume may have been moved back.
// ceph-csi also removes its journal's entry, but never the pool or the file system.
func (search *OrphanSearch) isForeignLost(ctx context.Context, k storedRecord, v *survey) (bool, error) {
	r := k.record
	if v.listed && len(v.holdings.Refused) == 0 &&
		!slices.ContainsFunc(v.holdings.Locations, func(l record.Location) bool { return l.ID == r.PoolID }) {
		return true, nil
	}
	switch _, err := search.Backend.Adopt(ctx, k.site, r.Kind, r.Handle(k.site.Entry.ID)); {
	case errors.Is(err, fault.NotFound):
		return false, nil
	case err == nil, errors.Is(err, fault.Precondition):
		return true, nil
	default:
		return false, err
	}
}

// explainLoss describes a record whose object is missing. The record must stay while its data may be recoverable: without it, the janitor
// would purge the image from the trash, and a recovered subvolume would be an orphan.
func explainLoss(r *record.Record, v *survey) staleCause {
	cause := staleCause{
		reason: r.Kind + " " + r.BackendName() + " is missing: ",
		effect: "removes the metadata record; also delete any PersistentVolume or VolumeSnapshotContent that refers to it",
		lost:   true,
	}
	isOwnFilesystem := func(l record.Location) bool { return l.Name == r.Context["fsName"] }
	isOwnPool := func(l record.Location) bool { return l.ID == r.PoolID }
	switch trashed := v.trash.entryOf(r); {
	case trashed != nil:
		cause.reason += "its image was moved to the RBD trash"
		cause.kept = "`rbd trash restore " + shell.Quote(trashed.Location.String()+"/"+trashed.ID) + "` recovers it"
		if trashed.Incarnation == "" {
			cause.kept += ", unless ceph-csi has deleted it"
		} else {
			cause.effect = "destroys the data in the trash, and " + cause.effect
		}
	case !v.listed || len(v.holdings.Refused) > 0 && !slices.ContainsFunc(v.holdings.Locations, isOwnPool):
		cause.reason += "it was removed outside of Holdfast"
		cause.kept = "the search was incomplete, so its data may be recoverable"
	case r.Driver == storage.CephFS && !slices.ContainsFunc(v.holdings.Locations, isOwnFilesystem):
		cause.reason += "file system " + r.Context["fsName"] + " was removed"
		cause.kept = `its files can be recovered while the file system's pools exist: see "Missing data" in docs/guides/volumes.md`
	default:
		cause.reason += "it was removed outside of Holdfast, and its data is lost"
	}
	return cause
}

// trashIndex has the images in the trash: Holdfast's by incarnation, and the others by foreignKey.
type trashIndex map[string]*record.Holding

func foreignKey(pool int64, image string) string { return fmt.Sprintf("%d/%s", pool, image) }

func indexTrash(holdings record.Holdings) trashIndex {
	index := trashIndex{}
	for _, list := range [][]record.Holding{holdings.ForeignTrash, holdings.List} {
		for i := range list {
			if h := &list[i]; h.Kind == record.HoldingTrash {
				index[cmp.Or(h.Incarnation, foreignKey(h.Location.ID, h.Name))] = h
			}
		}
	}
	return index
}

// entryOf returns the image that contains a volume or snapshot, or nil.
func (index trashIndex) entryOf(r *record.Record) *record.Holding {
	if r.Kind != record.KindSnapshot {
		return cmp.Or(index[r.Incarnation], index[foreignKey(r.PoolID, r.BackendName())])
	}
	source, image, _ := r.Origin.Place(r.Driver) // the check for the snapshot has parsed it
	return cmp.Or(index[source.Incarnation], index[foreignKey(source.Pool, image)])
}

// foreignLoss describes the data that would be destroyed by finishing the deletion of a ceph-csi volume or snapshot. The object may be
// intact, and ceph-csi may be using it again.
func foreignLoss(r *record.Record) string {
	switch {
	case r.Foreign == nil:
		return ""
	case r.Kind == record.KindSnapshot:
		return fmt.Sprintf(": deletes ceph-csi's snapshot %s of %s, if ceph-csi's journal still has it", r.Foreign.Image, r.Foreign.Source)
	}
	return fmt.Sprintf(": deletes %s, which ceph-csi created, and all data in it, if ceph-csi's journal still has it; "+
		"do not do this if the volume was moved back to ceph-csi", r.Foreign.Image)
}

// missing reports whether the object of a ready record is gone although the record has not changed.
func (cat *catalog) missing(ctx context.Context, k storedRecord) (bool, error) {
	if existing := cat.Backend.Present(ctx, k.site, []*record.Record{k.record})[0]; !errors.Is(existing, record.ErrMissing) {
		return false, existing
	}
	now, err := k.store.Read(ctx, k.key)
	if errors.Is(err, fault.NotFound) {
		return false, nil
	}
	return err == nil && now.Incarnation == k.record.Incarnation && now.State == record.Ready, err
}

// deleteStale deletes a record and its object under the lease, if the record has not changed.
func (search *OrphanSearch) deleteStale(ctx context.Context, k storedRecord) error {
	lease, err := k.store.Lease(ctx, k.key)
	if err == nil && lease.Held {
		return fault.New(fault.Busy, "the controller %s is currently working on this volume or snapshot", lease.Holder)
	}
	if err == nil {
		_, err = keylock.Do(ctx, search.flights, k.key, func(ctx context.Context) (struct{}, error) {
			return struct{}{},
				search.undoStale(ctx, k)
		})
	}
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

func (search *OrphanSearch) undoStale(ctx context.Context, k storedRecord) error {
	work, held, err := k.store.Hold(ctx, k.key)
	if err != nil {
		return err
	}
	defer held.Release(ctx)
	r := held.Record
	if r.Incarnation != k.record.Incarnation || r.State != k.record.State {
		return fault.New(fault.Aborted, "another request resumed the operation: the volume or snapshot is now in the state %s", r.State)
	}
	if reason := whyNotDelete(r); reason != "" {
		return fault.New(fault.Busy, "%s", reason)
	}
	if r.State == record.Ready && r.GroupSnapshot == "" {
		missing, err := search.missing(work, k)
		if err != nil {
			return err
		}
		if !missing {
			return fault.New(fault.Aborted, "%s exists again", r.BackendName())
		}
	}
	switch {
	case r.GroupSnapshot != "":
		err = search.cleaner.dropLost(work, k.site, held)
	case r.Kind == record.KindSnapshot:
		err = search.cleaner.dropSnapshot(work, k.site, held)
	case r.Kind == record.KindGroup:
		err = search.cleaner.dropGroup(work, k.site, held)
	default:
		err = search.cleaner.finishDelete(work, k.site, held)
	}
	return held.Outcome(err)
}
