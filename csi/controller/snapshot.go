package controller

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/keylock"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// CreateSnapshot takes a snapshot, completes a partly created one, or returns the existing one.
func (s *Server) CreateSnapshot(ctx context.Context, request *csi.CreateSnapshotRequest) (*csi.CreateSnapshotResponse, error) {
	response, err := s.createSnapshot(ctx, request)
	s.refused.recordOutcome(record.KindSnapshot, request.GetName(), request.GetParameters(), err, s.Now())
	return response, err
}

func (s *Server) createSnapshot(ctx context.Context, request *csi.CreateSnapshotRequest) (*csi.CreateSnapshotResponse, error) {
	fresh, source, err := s.freshSnapshot(request)
	if err != nil {
		return nil, err
	}
	key := volumeid.Hash(fresh.Driver, fresh.Kind, fresh.Name)
	r, err := keylock.Do(ctx, s.flights, key, func(ctx context.Context) (*record.Record, error) {
		site, err := s.connect(ctx, source.Cluster, request.GetSecrets())
		if err != nil {
			return nil, err
		}
		return s.takeSnapshot(ctx, site, key, fresh, source)
	})
	if err != nil {
		return nil, err
	}
	return &csi.CreateSnapshotResponse{Snapshot: snapshotOf(r, source.Cluster)}, nil
}

// freshSnapshot validates the request. It returns a new record for the requested snapshot, and the handle of the source volume.
func (s *Server) freshSnapshot(request *csi.CreateSnapshotRequest) (*record.Record, volumeid.Handle, error) {
	if err := checkName(request.GetName()); err != nil {
		return nil, volumeid.Handle{}, err
	}
	source, err := s.handle(request.GetSourceVolumeId())
	if err != nil {
		return nil, source, err
	}
	parameters, owner, err := snapshotParameters(request.GetParameters(), source.Cluster)
	if err != nil {
		return nil, source, err
	}
	handle := source.String()
	return &record.Record{
		Version: 1, Kind: record.KindSnapshot, Driver: s.Backend.Driver(), Name: request.GetName(),
		Incarnation: newIncarnation(), State: record.Creating, PoolID: source.Pool,
		Parameters: parameters, Owner: owner, Created: s.Now().UTC(),
		Origin: &record.Origin{Kind: record.KindVolume, Handle: handle, Volume: handle},
	}, source, nil
}

// snapshotParameters validates a snapshot class's parameters, and separates them from the owner's metadata.
func snapshotParameters(given map[string]string, cluster storage.ClusterID) (parameters, owner map[string]string, err error) {
	parameters, owner = splitParameters(given)
	if id := parameters["clusterID"]; id != "" && storage.ClusterID(id) != cluster {
		return nil, nil, fault.New(fault.Invalid, "parameter \"clusterID\" is %q, but the volume is in cluster %s", id, cluster)
	}
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		if name != "clusterID" {
			return nil, nil, fault.New(fault.Invalid, "unknown parameter %q: a snapshot class only accepts \"clusterID\"", name)
		}
	}
	return parameters, owner, nil
}

// takeSnapshot leases the record and brings the snapshot to Ready.
func (s *Server) takeSnapshot(
	ctx context.Context, site clustermap.Site, key string, fresh *record.Record, source volumeid.Handle,
) (*record.Record, error) {
	// A partly created snapshot is completed, or removed if its volume is gone.
	work, held, existing, err := createRecord(ctx, s.snapshots(site), key, fresh, func() error {
		return s.describeSnapshot(ctx, site, fresh, source)
	})
	if err != nil {
		return nil, finalIfExhausted(err)
	}
	if existing != nil {
		return existing, sameSnapshot(existing, fresh)
	}
	defer held.Release(ctx)
	if err := sameSnapshot(held.Record, fresh); err != nil {
		return nil, err
	}
	if held.Record.State == record.Deleting {
		if err := s.Cleaner.dropSnapshot(work, site, held); err != nil {
			return nil, held.Outcome(err)
		}
		return nil, fault.New(fault.Aborted, "an older, partly deleted snapshot named %q had to be removed first; retry the request", fresh.Name)
	}
	if held.Record.State == record.Ready {
		return held.Record, nil
	}
	if err := held.Outcome(s.finishSnapshot(work, site, held)); err != nil {
		s.Cleaner.recheckCreation(ctx, site, key, held)
		return nil, err
	}
	s.log(held.Record).Info("snapshot taken", "of", fresh.Origin.Handle)
	return held.Record, nil
}

// describeSnapshot completes a snapshot's record from its volume's record.
func (cat *catalog) describeSnapshot(ctx context.Context, site clustermap.Site, fresh *record.Record, source volumeid.Handle) error {
	volume, err := cat.readRecord(ctx, site, record.KindVolume, source)
	if err != nil {
		return err
	}
	if err := checkHandle(volume, source); err != nil {
		return err
	}
	if volume.ReadOnly {
		return fault.New(fault.NotFound, "cannot take a snapshot of volume %q, which is a read-only view of another snapshot", volume.Name)
	}
	if volume.State != record.Ready {
		return fault.New(fault.NotFound, "cannot take a snapshot of volume %q, whose state is %s", volume.Name, volume.State)
	}
	if err := checkSnapshotOfStandby(fresh, volume); err != nil {
		return err
	}
	fresh.Size, fresh.Block, fresh.FsType = volume.Size, volume.Block, volume.FsType
	fresh.Encryption, fresh.Origin.Name = volume.Encryption, volume.Name
	if volume.Foreign != nil {
		fresh.Origin.Backend = volume.BackendName()
	}
	fresh.Group, fresh.Depth, fresh.Context = volume.Group, volume.Depth, maps.Clone(volume.Context)
	if volume.MovedTo != "" {
		fresh.Context["subvolumePath"] = volume.MovedTo
	}
	return nil
}

// sameSnapshot returns fault.Exists if the existing snapshot and the requested snapshot have different source volumes.
func sameSnapshot(have, want *record.Record) error {
	if have.Origin.Handle != want.Origin.Handle {
		return fault.New(fault.Exists, "snapshot %q already exists for volume %s, but the request is for volume %s",
			want.Name, have.Origin.Handle, want.Origin.Handle)
	}
	return nil
}

// finishSnapshot takes the record's snapshot. After a permanent error it removes the partial result.
func (s *Server) finishSnapshot(ctx context.Context, site clustermap.Site, held *record.Held) error {
	var crowded bool
	err := s.withVolumeLease(ctx, site, held.Record, func(ctx context.Context) (err error) {
		crowded, err = s.Backend.Snapshot(ctx, site, held.Record)
		return err
	})
	if err == nil {
		enableLockIfIdle(ctx, s.catalog, site, held.Record)
		held.Record.State = record.Ready
		if err := held.Finish(ctx); err != nil {
			return err
		}
		if crowded {
			s.janitor.scheduleFlatten(site, held.Record.Origin.Volume)
		}
		return nil
	}
	if isTransient(err) {
		return err
	}
	if undo := s.Cleaner.dropSnapshot(ctx, site, held); undo != nil {
		return fault.New(fault.Unavailable, "%v; rollback: %v", err, undo)
	}
	return finalIfExhausted(err)
}

// withVolumeLease runs work while holding the lease on the source volume of a snapshot or clone. Without that lease, a concurrent deletion
// could move the image to the trash together with the new snapshot. The snapshot's or clone's lease is always taken first. This cannot
// deadlock, because a volume never waits for its own snapshots or clones.
func (cat *catalog) withVolumeLease(ctx context.Context, site clustermap.Site, r *record.Record, work func(context.Context) error) error {
	h, err := cat.handle(r.Origin.Handle)
	if err != nil {
		return err
	}
	held, volume, err := cat.leaseRecord(ctx, site, record.KindVolume, h, false)
	if errors.Is(err, fault.NotFound) { // the backend reports the missing volume, or finds a partial result
		return work(ctx)
	}
	if err != nil {
		return err
	}
	defer volume.Release(ctx)
	if err := checkNotMovingToTrash(volume.Record); err != nil {
		return err
	}
	err = volume.Outcome(work(held))
	if errors.Is(err, record.ErrCrowded) {
		cat.janitor.scheduleFlatten(site, r.Origin.Volume)
	}
	return err
}

// checkNotMovingToTrash refuses a snapshot of a CephFS volume whose deletion has started. That deletion may still be running without the
// lease, because calls into CephFS cannot be interrupted.
func checkNotMovingToTrash(volume *record.Record) error {
	if volume.Driver == storage.CephFS && volume.State == record.Deleting {
		return fault.New(fault.NotFound, "volume %q is being deleted", volume.Name)
	}
	return nil
}

// DeleteSnapshot removes a snapshot, and succeeds if the snapshot does not exist. Volumes created from it survive.
func (s *Server) DeleteSnapshot(ctx context.Context, request *csi.DeleteSnapshotRequest) (*csi.DeleteSnapshotResponse, error) {
	h, err := s.handle(request.GetSnapshotId())
	if errors.Is(err, fault.NotFound) {
		return &csi.DeleteSnapshotResponse{}, nil
	}
	if err != nil {
		return nil, err
	}
	return keylock.Do(ctx, s.flights, h.NameHash, func(ctx context.Context) (*csi.DeleteSnapshotResponse, error) {
		site, err := s.connect(ctx, h.Cluster, request.GetSecrets())
		if err != nil {
			return nil, err
		}
		work, held, err := s.leaseRecord(ctx, site, record.KindSnapshot, h, true)
		if errors.Is(err, fault.NotFound) {
			return &csi.DeleteSnapshotResponse{}, nil
		}
		if err != nil {
			return nil, err
		}
		defer held.Release(ctx)
		if checkHandle(held.Record, h) != nil {
			return &csi.DeleteSnapshotResponse{}, nil
		}
		if group := held.Record.GroupSnapshot; group != "" {
			return nil, fault.New(fault.Invalid,
				"snapshot %q is part of a group snapshot and can only be deleted with it: delete the group snapshot %s", held.Record.Name, group)
		}
		if err := checkUnused(work, s.catalog, site, held.Record); err != nil {
			return nil, err
		}
		if err := s.checkDeletionOfSnapshot(work, site, held.Record); err != nil {
			return nil, err
		}
		if err := s.Cleaner.dropSnapshot(work, site, held); err != nil {
			return nil, held.Outcome(err)
		}
		s.log(held.Record).Info("snapshot deleted")
		return &csi.DeleteSnapshotResponse{}, nil
	})
}

// dropSnapshot removes a snapshot, whatever its state, and then removes its record.
func (cl *Cleaner) dropSnapshot(ctx context.Context, site clustermap.Site, held *record.Held) error {
	before := held.Record.State
	if before != record.Deleting {
		held.Record.State = record.Deleting
		if err := held.Save(ctx); err != nil {
			return err
		}
	}
	err := cl.Backend.DeleteSnapshot(ctx, site, held.Record)
	if before == record.Ready && untouched(err) { // nothing was removed, so it can still be restored
		held.Record.State = record.Ready
		return errors.Join(err, held.Save(ctx))
	}
	if err != nil {
		return err
	}
	cl.janitor.wake(site)
	return held.Remove(ctx)
}

// GetSnapshot returns one snapshot.
func (s *Server) GetSnapshot(ctx context.Context, request *csi.GetSnapshotRequest) (*csi.GetSnapshotResponse, error) {
	h, err := s.handle(request.GetSnapshotId())
	if err != nil {
		return nil, err
	}
	r, err := s.findSnapshot(ctx, h, request.GetSecrets())
	if err != nil {
		return nil, err
	}
	return &csi.GetSnapshotResponse{Snapshot: snapshotOf(r, h.Cluster)}, nil
}

// findSnapshot reads a snapshot's record. It returns fault.NotFound if the snapshot does not exist or its incarnation differs from the
// handle's.
func (cat *catalog) findSnapshot(ctx context.Context, h volumeid.Handle, secrets map[string]string) (*record.Record, error) {
	site, err := cat.connect(ctx, h.Cluster, secrets)
	if err != nil {
		return nil, err
	}
	r, err := cat.readRecord(ctx, site, record.KindSnapshot, h)
	if err != nil {
		return nil, err
	}
	if r.State == record.Creating {
		return nil, fault.New(fault.NotFound, "snapshot %s has not been taken yet", h)
	}
	return r, checkHandle(r, h)
}

// snapshotOf converts a snapshot record to CSI's type. Ceph's snapshots are ready to use immediately.
func snapshotOf(r *record.Record, cluster storage.ClusterID) *csi.Snapshot {
	return &csi.Snapshot{
		SnapshotId: r.Handle(cluster).String(), SourceVolumeId: r.Origin.Handle, SizeBytes: int64(r.Size),
		CreationTime: timestamppb.New(r.Created), ReadyToUse: r.State == record.Ready, GroupSnapshotId: r.GroupSnapshot,
	}
}
