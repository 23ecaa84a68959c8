package operator

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	cephcluster "github.com/holdfast-storage/holdfast/pkg/internal/admin/cluster"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// ensureLimits applies the quotas and the compression of a pool's spec.
func (s *cephConnection) ensureLimits(ctx context.Context, w poolSpec) (err error) {
	limits := cephcluster.Limits{Options: map[string]string{}}
	for name, value := range w.spec.Parameters {
		limits.Options[name] = string(value)
	}
	if q := w.spec.Quotas; q != nil {
		limits.MaxObjects = q.MaxObjects
		if q.MaxSize != "" {
			if limits.MaxBytes, err = storage.ParseBytes(q.MaxSize); err != nil {
				return fault.New(fault.Invalid, "quotas.maxSize: %w", err)
			}
		}
	}
	return cephcluster.EnsureLimits(ctx, s, w.name, limits)
}
