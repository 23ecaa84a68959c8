package record

import (
	"cmp"
	"context"
	"errors"
	"maps"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// ErrCopying reports that the files of a CephFS volume are still being copied in the background.
var ErrCopying = fault.New(fault.Unavailable, "the volume is being copied")

// CopiesFiles reports whether the volume's creation copies its source's files.
func (r *Record) CopiesFiles() bool {
	return r.Driver == storage.CephFS && r.Kind == KindVolume && r.Origin != nil && !r.ReadOnly
}

// CopyTarget returns the incarnation that is being built for the volume, or "" if there is none.
func (r *Record) CopyTarget() string {
	switch {
	case r.State == Creating:
		return r.Incarnation
	case r.State == Ready && r.Rollback != nil:
		return r.Rollback.Successor
	}
	return ""
}

// ownCopy is a parameter that a volume has while a controller copies files into it. A controller that leaves copies to Ceph's manager would
// take the unfinished subvolume for a complete one, but refuses a record whose parameters differ from the request's.
const ownCopy = "holdfast/unfinished-copy"

// IsOwnCopy reports whether a controller has started the volume's copy, rather than Ceph's manager.
func (r *Record) IsOwnCopy() bool { return r.Parameters[ownCopy] != "" }

// MarkOwnCopy sets the result of IsOwnCopy.
func (r *Record) MarkOwnCopy(isUnfinished bool) {
	r.Parameters = r.Requested()
	if isUnfinished {
		r.Parameters[ownCopy] = "upgrade this controller"
	}
}

// Requested returns a copy of the parameters of the request that created the volume.
func (r *Record) Requested() map[string]string {
	all := map[string]string{}
	maps.Copy(all, r.Parameters)
	delete(all, ownCopy)
	return all
}

// RollbackTo returns a rollback that has only its source.
func RollbackTo(driver storage.Driver, snapshot string) Rollback {
	if driver == storage.CephFS {
		return Rollback{Files: snapshot}
	}
	return Rollback{Snapshot: snapshot}
}

// Source returns the handle of the snapshot to return to.
func (r Rollback) Source() string { return cmp.Or(r.Files, r.Snapshot) }

// SameSource reports whether two rollbacks return to the same snapshot in the same way.
func (r Rollback) SameSource(other Rollback) bool {
	return r.Files == other.Files && r.Snapshot == other.Snapshot
}

// Readers returns the volumes of this store that are being created from a source, or rolled back to it. It removes the others from the
// source's list, so that no copy has to do that when it ends.
func (s *Store) Readers(ctx context.Context, source *Record) (volumes []*Record, err error) {
	for key, handle := range source.Readers {
		r, err := s.Read(ctx, key)
		if err != nil && !errors.Is(err, fault.NotFound) {
			return nil, err
		}
		if err == nil && r.isReading(handle) {
			volumes = append(volumes, r)
		} else {
			delete(source.Readers, key)
		}
	}
	return volumes, nil
}

func (r *Record) isReading(handle string) bool {
	if r.Rollback != nil {
		return r.Rollback.Files == handle
	}
	return r.State == Creating && r.Origin != nil && r.Origin.Handle == handle
}
