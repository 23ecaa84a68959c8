package controller

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/cephcsi"
	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/keylock"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
)

// DeleteVolume removes a volume. It succeeds if the volume does not exist, if its name now belongs to a different incarnation, or if this
// driver never issued the ID.
func (s *Server) DeleteVolume(ctx context.Context, request *csi.DeleteVolumeRequest) (*csi.DeleteVolumeResponse, error) {
	h, err := s.handle(request.GetVolumeId())
	if errors.Is(err, fault.NotFound) {
		return &csi.DeleteVolumeResponse{}, nil
	}
	if err != nil {
		return nil, err
	}
	return keylock.Do(ctx, s.flights, h.NameHash, func(ctx context.Context) (*csi.DeleteVolumeResponse, error) {
		return retryWithNewCaps(ctx, s.catalog, h.Cluster, request.GetSecrets(), func(site clustermap.Site) (*csi.DeleteVolumeResponse, error) {
			return &csi.DeleteVolumeResponse{}, s.deleteVolume(ctx, site, h)
		})
	})
}

func (s *Server) deleteVolume(ctx context.Context, site clustermap.Site, h volumeid.Handle) error {
	work, held, err := s.leaseRecord(ctx, site, record.KindVolume, h, true)
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	defer held.Release(ctx)
	if checkHandle(held.Record, h) != nil {
		return nil
	}
	if nodes := slices.Sorted(maps.Keys(held.Record.Published)); len(nodes) > 0 {
		return fault.New(fault.Busy, "volume %q is published to %v: unpublish it there first%s",
			held.Record.Name, nodes, unpublishAdvice(held.Record, nodes[0]))
	}
	if err := checkUnused(work, s.catalog, site, held.Record); err != nil {
		return err
	}
	if err := s.Cleaner.finishDelete(work, site, held); err != nil {
		return held.Outcome(err)
	}
	s.log(held.Record).Info("volume deleted")
	return nil
}

// finishDelete removes a volume, whatever its state, and then removes its record.
func (cl *Cleaner) finishDelete(ctx context.Context, site clustermap.Site, held *record.Held) error {
	before := held.Record.State
	if before != record.Deleting {
		held.Record.State, held.Record.Unmade = record.Deleting, before == record.Creating
		if err := held.Save(ctx); err != nil {
			return err
		}
	}
	if err := cl.discard(ctx, site, held.Record); err != nil {
		return err
	}
	err := cl.Backend.Delete(ctx, site, held.Record)
	if before == record.Ready && untouched(err) {
		// Nothing was removed, so the volume stays usable.
		held.Record.State = record.Ready
		return errors.Join(err, held.Save(ctx))
	}
	if errors.Is(err, fault.Denied) && held.Record.Unmade {
		// This Ceph user may not create anything in the volume's location. If an earlier call did create something, the orphan search finds
		// it.
		cl.log(held.Record).Info("removed the metadata record of a volume whose creation never finished", logging.KeyError, err)
		err = nil
	}
	if err == nil && held.Record.ReadOnly {
		err = cl.origins.removeSnapshotUser(ctx, site, held.Record)
	}
	if err != nil {
		return err
	}
	cl.janitor.wake(site, held.Record.Incarnation)
	return held.Remove(ctx)
}

// untouched reports whether a deletion failed before it removed anything.
func untouched(err error) bool {
	return errors.Is(err, fault.Busy) || errors.Is(err, cephcsi.ErrUntouched)
}
