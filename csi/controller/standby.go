package controller

import (
	"context"
	"errors"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/fault"
)

// refuseStandby refuses a standby copy, whose content may be half updated, and must not change between transfers.
func refuseStandby(r *record.Record) error {
	if r.Kind != record.KindVolume || r.Context[volumeid.StandbyCopy] == "" {
		return nil
	}
	return fault.New(fault.Precondition, "volume %q is the standby copy of a volume in another cluster: clone one of its snapshots "+
		"to read it, or use it here after `holdfast mirror promote %s`, or a VolumeRestore with fromMirror", r.Name, command.Quote(r.Name))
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
