package controller

import (
	"context"
	"errors"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// addReader keeps a snapshot or volume from being deleted while its files are copied into r, also if the copy has to start again. The
// stored record of r must already name the source. A source that is gone is no error, because the copy may be complete.
func (o *origins) addReader(ctx context.Context, site clustermap.Site, r *record.Record) (hasSource bool, _ error) {
	if !r.CopiesFiles() {
		return false, nil
	}
	err := o.editOrigin(ctx, site, r, func(source *record.Record) error {
		if source.State != record.Ready {
			return fault.NotFound
		}
		if source.Readers == nil {
			source.Readers = map[string]string{}
		}
		source.Readers[volumeid.Hash(r.Driver, r.Kind, r.Name)] = r.Origin.Handle
		_, err := o.store(site).Readers(ctx, source)
		return err
	})
	if errors.Is(err, fault.NotFound) {
		return false, nil
	}
	return true, err
}

// checkUnused refuses to delete a snapshot or volume whose files another volume needs.
func checkUnused(ctx context.Context, s *catalog, site clustermap.Site, source *record.Record) error {
	if n := len(source.Users); n > 0 {
		return fault.New(fault.Precondition, "snapshot %q is used by %d read-only volumes: delete them first", source.Name, n)
	}
	readers, err := s.store(site).Readers(ctx, source)
	for _, r := range readers {
		switch isCopied, err := s.Backend.IsCopied(ctx, site, r); {
		case err != nil:
			return err
		case isCopied:
		case r.Rollback != nil:
			return fault.New(fault.Busy, "volume %q is being rolled back to snapshot %q: repeat the rollback to finish it, or mount the volume "+
				"to cancel it", r.Name, source.Name)
		default:
			return fault.New(fault.Busy, "%s %q is being copied into volume %q: `holdfast volume why-pending %[4]s` shows the progress, and "+
				"`holdfast volume delete %[4]s` cancels the copy", source.Kind, source.Name, r.Name, shell.Quote(r.Name))
		}
	}
	return err
}
