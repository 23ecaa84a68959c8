package controller

import (
	"context"
	"errors"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/keylock"
)

// Rewrap wraps the key of an encrypted volume or snapshot with the current passphrase from the secrets or the KMS. It updates the image
// first and then the record. If it is interrupted between these steps, call it again with both the old and the new passphrase.
func (ad *Admin) Rewrap(ctx context.Context, id string, secrets map[string]string) (volumeapi.Rewrapped, error) {
	var done volumeapi.Rewrapped
	h, err := ad.handle(id)
	if err != nil {
		return done, err
	}
	return keylock.Do(ctx, ad.flights, h.NameHash, func(ctx context.Context) (volumeapi.Rewrapped, error) {
		site, err := ad.connect(ctx, h.Cluster, secrets)
		if err != nil {
			return done, err
		}
		work, held, err := ad.storeOf(ctx, site, h).Hold(ctx, h.NameHash)
		if err != nil {
			return done, err
		}
		defer held.Release(ctx)
		r := held.Record
		if err := checkHandle(r, h); err != nil {
			return done, err
		}
		if r.State != record.Ready {
			return done, fault.New(fault.Precondition, "%s %q is %s", r.Kind, r.Name, r.State)
		}
		if err := ad.Backend.Rewrap(work, site, r); err != nil {
			return done, held.Outcome(err)
		}
		delete(r.Context, volumeid.SenderKey)
		if err := held.Finish(work); err != nil {
			return done, held.Outcome(err)
		}
		ad.log(r).Info("key rewrapped", "kms", r.Encryption.KMS)
		return volumeapi.Rewrapped{Name: r.Name, Kind: r.Kind, KMS: r.Encryption.KMS}, nil
	})
}

// storeOf returns the store that holds the handle's record: either the volume store or the snapshot store.
func (ad *Admin) storeOf(ctx context.Context, site clustermap.Site, h volumeid.Handle) *record.Store {
	if _, err := ad.store(site).Read(ctx, h.NameHash); errors.Is(err, fault.NotFound) {
		return ad.snapshots(site)
	}
	return ad.store(site)
}
