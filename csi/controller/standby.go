package controller

import (
	"context"
	"errors"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func refuseStandby(r *record.Record) error {
	if r.Kind != record.KindVolume {
		return nil
	}
	return volumeid.RefuseStandby(r.Name, r.Context)
}

// checkSnapshotOfStandby allows only the mirror to take a snapshot of its copy.
func checkSnapshotOfStandby(snapshot, volume *record.Record) error {
	if snapshot.Owner[strings.TrimPrefix(volumeid.StandbyCopy, ownerPrefix)] == volume.Context[volumeid.StandbyCopy] {
		return nil
	}
	return refuseStandby(volume)
}

// checkCopyOfStandby also refuses a snapshot whose clone could not be opened.
func checkCopyOfStandby(source *record.Record) error {
	if source.Kind == record.KindSnapshot && source.Context[volumeid.SenderKey] != "" {
		return fault.New(fault.Precondition, "the key of snapshot %q needs the passphrase of another cluster: run `holdfast mirror unlock` first",
			source.Name)
	}
	return refuseStandby(source)
}

// checkDeletionOfSnapshot reads the volume's record only for a snapshot that a mirror has taken.
func (s *Server) checkDeletionOfSnapshot(ctx context.Context, site clustermap.Site, snapshot *record.Record) error {
	if snapshot.Owner[strings.TrimPrefix(volumeid.StandbyCopy, ownerPrefix)] == "" || snapshot.State != record.Ready {
		return nil
	}
	h, err := s.handle(snapshot.Origin.Handle)
	if err != nil {
		return err
	}
	volume, err := s.readRecord(ctx, site, record.KindVolume, h)
	if errors.Is(err, fault.NotFound) || err == nil && volume.State != record.Ready {
		return nil
	}
	if err != nil {
		return err
	}
	return volumeid.CheckSnapshotDeletion(snapshot.Name, volume.Context)
}
