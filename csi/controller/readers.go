package controller

import (
	"context"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// addReader keeps a snapshot from being deleted while its files are copied into r. The stored record of r must already name the snapshot.
// A volume needs no such protection, because its copy reads a snapshot of its own.
func (s *Server) addReader(ctx context.Context, site clustermap.Site, r *record.Record) error {
	if !r.CopiesFiles() || r.Origin.Kind != record.KindSnapshot {
		return nil
	}
	return s.editOrigin(ctx, site, r, func(snapshot *record.Record) error {
		if snapshot.State != record.Ready {
			return fault.New(fault.NotFound, "snapshot %s is %s", r.Origin.Handle, snapshot.State)
		}
		if snapshot.Readers == nil {
			snapshot.Readers = map[string]string{}
		}
		snapshot.Readers[volumeid.Hash(r.Driver, r.Kind, r.Name)] = r.Origin.Handle
		_, err := s.store(site).Readers(ctx, snapshot)
		return err
	})
}

// checkUnused refuses to delete a snapshot whose files a volume needs.
func checkUnused(ctx context.Context, volumes *record.Store, snapshot *record.Record) error {
	if n := len(snapshot.Users); n > 0 {
		return fault.New(fault.Precondition, "snapshot %q is used by %d read-only volumes: delete them first", snapshot.Name, n)
	}
	readers, err := volumes.Readers(ctx, snapshot)
	if err != nil || len(readers) == 0 {
		return err
	}
	if r := readers[0]; r.Rollback != nil {
		return fault.New(fault.Busy, "volume %q is being rolled back to snapshot %q: repeat the rollback to finish it, or mount the volume to "+
			"cancel it", r.Name, snapshot.Name)
	}
	return fault.New(fault.Busy, "snapshot %q is being copied into volume %q: wait for the copy, or cancel it with `holdfast volume delete %s`",
		snapshot.Name, readers[0].Name, shell.Quote(readers[0].Name))
}
