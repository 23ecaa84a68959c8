package controller

import (
	"context"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// keyChecker is a Backend that supports encrypted volumes.
type keyChecker interface {
	CheckKey(ctx context.Context, site clustermap.Site, r *record.Record) error
}

// CheckKey returns fault.Denied unless the secrets unlock an encrypted volume or snapshot. It changes nothing.
func (ad *Admin) CheckKey(ctx context.Context, id string, secrets map[string]string) error {
	h, err := ad.handle(id)
	if err != nil {
		return err
	}
	site, err := ad.connect(ctx, h.Cluster, secrets)
	if err != nil {
		return err
	}
	work, held, err := ad.storeOf(ctx, site, h).Hold(ctx, h.NameHash)
	if err != nil {
		return err
	}
	defer held.Release(ctx)
	r := held.Record
	if err := checkHandle(r, h); err != nil {
		return err
	}
	backend, ok := ad.Backend.(keyChecker)
	if !ok || r.Encryption == nil {
		return fault.New(fault.Precondition, "%s %q is not encrypted", r.Kind, r.Name)
	}
	return backend.CheckKey(work, site, r)
}
