package resources

import (
	"context"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
)

// ensureLimits applies the quotas and the compression of a pool's spec. A pool of Rook may have others that were set by hand.
func (s *Connection) ensureLimits(ctx context.Context, w poolSpec) (err error) {
	limits := admin.Limits{Options: map[string]string{}, KeepsOthers: w.wasRooks}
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
	return admin.EnsureLimits(ctx, s, w.name, limits)
}

// ensureFlags applies those flags of a pool's spec that have the value on. Flags are cleared before a change of the pool and set after it,
// because nosizechange prevents the change.
func (s *Connection) ensureFlags(ctx context.Context, w poolSpec, on bool) error {
	var flags []string
	for _, flag := range []string{"nodelete", "nosizechange"} {
		if value, err := strconv.ParseBool(string(w.spec.Parameters[flag])); err == nil && value == on {
			flags = append(flags, flag)
		}
	}
	return admin.EnsurePoolFlags(ctx, s, w.name, flags, on)
}
