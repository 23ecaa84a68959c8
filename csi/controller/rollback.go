package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// A rollback changes no data in place. It takes a snapshot of the present state, builds a successor from the wanted snapshot, and then
// switches the record to the successor in one write. Until that write, the volume is unchanged, and a publication cancels the rollback.

// Rollback gives a volume the content of one of its snapshots, and a new ID. A repeated call continues the work.
func (s *Server) Rollback(ctx context.Context, request volumeapi.RollbackRequest) (result volumeapi.RolledBack, err error) {
	h, err := s.handle(request.ID)
	if err != nil {
		return result, err
	}
	begun, err := edit(ctx, s.catalog, h, request.Secrets,
		func(ctx context.Context, site clustermap.Site, held *record.Held) (record.Rollback, error) {
			return s.beginRollback(ctx, site, held, request)
		})
	if err != nil {
		return result, err
	}
	result.Saved = begun.Saved
	_, err = s.createSnapshot(ctx, &csi.CreateSnapshotRequest{Name: begun.Saved, SourceVolumeId: request.ID, Secrets: request.Secrets})
	if err != nil {
		return result, fmt.Errorf("take a snapshot of the present state: %w", err)
	}
	progress, err := edit(ctx, s.catalog, h, request.Secrets,
		func(ctx context.Context, site clustermap.Site, held *record.Held) (volumeapi.RolledBack, error) {
			if now := held.Record.Rollback; now == nil || now.Saved != begun.Saved || !now.SameSource(begun) {
				return volumeapi.RolledBack{}, fault.New(fault.Precondition, "volume %q was used during the rollback, so it was left unchanged",
					held.Record.Name)
			}
			return s.finishRollback(ctx, site, held)
		})
	progress.Saved = begun.Saved
	return progress, err
}

func (s *Server) beginRollback(
	ctx context.Context, site clustermap.Site, held *record.Held, request volumeapi.RollbackRequest,
) (none record.Rollback, err error) {
	r := held.Record
	if err := refuseStandby(r); err != nil {
		return none, err
	}
	wanted := record.RollbackTo(r.Driver, request.Snapshot)
	switch nodes := slices.Sorted(maps.Keys(r.Published)); {
	case len(nodes) > 0:
		return none, fault.New(fault.Busy, "volume %q is in use on %v: unmount it there first", r.Name, nodes)
	case r.Foreign != nil || claimOf(r) != nil:
		return none, fault.New(fault.Precondition, "volume %q belongs to Kubernetes, which cannot follow a change of its ID: "+
			"create a new claim from the snapshot instead", r.Name)
	case r.Rollback != nil && r.Rollback.SameSource(wanted):
		return *r.Rollback, nil
	}
	next, err := s.successorOf(ctx, site, r, request.Snapshot, newIncarnation())
	if err != nil {
		return none, err
	}
	if from := next.Origin.Volume; from != request.ID && !slices.Contains(earlierHandles(r, site.Entry.ID), from) {
		return none, fault.New(fault.Invalid, "the snapshot was not taken of volume %q: `holdfast volume clone --from-snapshot` creates "+
			"a new volume from it", r.Name)
	}
	s.cancelRollback(ctx, site, held)
	if wanted.Saved, err = s.unusedSnapshotName(ctx, site, r); err != nil {
		return none, err
	}
	wanted.Successor, r.Rollback = next.Incarnation, &wanted
	r.Abandoned = append(r.Abandoned, next.Incarnation)
	return *r.Rollback, held.Finish(ctx)
}

// unusedSnapshotName names the snapshot of the present state. An existing snapshot must not be reused, because it may be older.
func (s *Server) unusedSnapshotName(ctx context.Context, site clustermap.Site, r *record.Record) (string, error) {
	for at := s.Now(); ; at = at.Add(time.Second) {
		name := volumeid.SnapshotName(r.Name, "before-rollback", at)
		_, err := s.snapshots(site).Read(ctx, volumeid.Hash(r.Driver, record.KindSnapshot, name))
		if errors.Is(err, fault.NotFound) {
			return name, nil
		}
		if err != nil {
			return "", err
		}
	}
}

// successorOf describes the volume after a rollback. It keeps its size if it has grown since the snapshot.
func (s *Server) successorOf(ctx context.Context, site clustermap.Site, r *record.Record, snapshot, incarnation string) (*record.Record,
	error) {
	next := &record.Record{
		Version: 1, Kind: r.Kind, Driver: r.Driver, Name: r.Name, Incarnation: incarnation, State: record.Creating, Size: r.Size,
		Block: r.Block, Parameters: r.Parameters, Place: r.Place, Created: r.Created, Fences: r.Fences,
		Origin: &record.Origin{Kind: record.KindSnapshot, Handle: snapshot}, Earlier: append(slices.Clone(r.Earlier), r.Incarnation),
	}
	if err := s.origins.resolve(ctx, site, next, nil); err != nil {
		return nil, err
	}
	next.Size = max(next.Size, r.Size)
	return next, s.planAt(ctx, site, next)
}

// finishRollback switches the volume to its successor once that is complete.
func (s *Server) finishRollback(ctx context.Context, site clustermap.Site, held *record.Held) (none volumeapi.RolledBack, _ error) {
	old := held.Record
	next, err := s.successorOf(ctx, site, old, old.Rollback.Source(), old.Rollback.Successor)
	if err != nil {
		return none, err
	}
	if _, err = s.origins.addReader(ctx, site, next); err == nil {
		err = s.Backend.Create(ctx, site, next)
	}
	switch {
	case errors.Is(err, record.ErrUnsure):
		interrupted := *next
		interrupted.Abandoned = []string{next.Incarnation}
		old.Rollback.Successor = newIncarnation()
		old.Abandoned = append(old.Abandoned, old.Rollback.Successor)
		if err := held.Finish(ctx); err != nil {
			return none, err
		}
		return none, s.Cleaner.discard(ctx, site, &interrupted) // the next attempt may need its space
	case errors.Is(err, record.ErrCopying):
		condition, _ := s.Backend.Condition(ctx, site, next) // the progress is optional
		return volumeapi.RolledBack{Progress: condition.Message}, nil
	case err != nil && !isTransient(err):
		s.cancelRollback(ctx, site, held)
		return none, errors.Join(s.origins.explainMissingSource(ctx, site, next.Origin, err), held.Finish(ctx))
	case err != nil:
		return none, err
	}
	next.State = record.Ready
	next.Abandoned = append(slices.DeleteFunc(old.Abandoned, func(i string) bool { return i == next.Incarnation }), old.Incarnation)
	held.Record = next
	if err := held.Save(ctx); err != nil {
		return none, err
	}
	s.log(next).Info("volume rolled back", "snapshot", next.Origin.Handle)
	s.cancelRollback(ctx, site, held)
	if err := held.Finish(ctx); err != nil {
		s.log(next).Warn("cannot record the cleanup after a rollback", logging.KeyError, err)
	}
	if next.Flatten {
		s.Cleaner.flattener.enqueue(site, next.Handle(site.Entry.ID).NameHash)
	}
	return volumeapi.RolledBack{Done: true, ID: next.Handle(site.Entry.ID).String(), AttributesCopied: true}, nil
}

// cancelRollback ends an unfinished rollback, and tries to remove what rollbacks have left behind. The caller saves the record.
func (s *Server) cancelRollback(ctx context.Context, site clustermap.Site, held *record.Held) {
	r := held.Record
	var err error
	if r.Rollback != nil {
		// A successor is removed only once the record no longer names it, which also proves that this controller still has the lease.
		r.Rollback = nil
		err = held.Save(ctx)
	}
	remains := *r
	remains.Origin = &record.Origin{Kind: record.KindSnapshot} // they may be unfinished copies
	if err == nil {
		err = s.Cleaner.discard(ctx, site, &remains)
	}
	r.Abandoned = remains.Abandoned
	if err != nil {
		s.log(r).Warn("cannot remove the remains of a rollback; the next use of the volume tries again", logging.KeyError, err)
	}
}

func earlierHandles(r *record.Record, cluster storage.ClusterID) (list []string) {
	for _, incarnation := range r.Earlier {
		h := r.Handle(cluster)
		h.Incarnation = incarnation
		list = append(list, h.String())
	}
	return list
}
