package backups

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/backup/bucket"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
)

// This file decides which user gets a restored bucket.

// chooseOwner never changes an existing user. It gives one the bucket only if the user is known to be the backup's, or was named.
func (r *bucketRestore) chooseOwner(ctx context.Context) (owner s3.User, isNew bool, err error) {
	if r.settings.Owner != nil {
		owner = r.settings.Owner.User()
	}
	name := cmp.Or(r.bucket.Owner, r.request.Owner, owner.Name)
	const advice = ": name an existing user with --owner"
	if name == "" {
		return owner, false, fault.Advise(fault.New(fault.Precondition, "the backup has no owner"), fault.CommandLine, advice)
	}
	present, err := r.gateway.User(ctx, name)
	switch {
	case errors.Is(err, fault.NotFound) && name == owner.Name:
		if r.request.NewKeys {
			owner.Keys = nil
		}
		return owner, true, nil
	case err != nil:
		return owner, false, err
	case present.Name == s3.Administrator:
		return owner, false, fault.New(fault.Denied, "Holdfast's own S3 user cannot own a bucket")
	}
	if r.bucket.Owner != "" && r.state.Restoring.Source == r.result.From.Volume.Name { // the first attempt has checked the user
		return present, false, nil
	}
	return present, false, r.requireSameUser(ctx, present)
}

// checkReceiver keeps objects out of a stranger's bucket that has the old name.
func (r *bucketRestore) checkReceiver(ctx context.Context) error {
	present, err := r.gateway.User(ctx, r.bucket.Owner)
	if err = cmp.Or(err, r.loadSettings(ctx)); err != nil {
		return err
	}
	return r.requireSameUser(ctx, present)
}

// requireSameUser does not trust a name, which someone else may have got since the backup.
func (r *bucketRestore) requireSameUser(ctx context.Context, present s3.User) error {
	old := cmp.Or(r.settings.Owner, &bucket.Owner{}).User()
	isRestored := present.Name == old.Name && (slices.Contains(r.newUsers, old.Name) || r.state.isCreating(old.Name))
	if present.Name == r.request.Owner || isRestored ||
		slices.ContainsFunc(present.Keys, func(k s3.Key) bool { return slices.Contains(old.Keys, k) }) {
		return nil
	}
	owned, err := r.gateway.Buckets(ctx, present.Name)
	if err != nil || slices.ContainsFunc(owned, func(b s3.Bucket) bool { return b.Lineage == r.result.From.Volume.Lineage }) {
		return err
	}
	return fault.Advise(fault.New(fault.Exists, "user %s has none of the keys in the backup, so it may be someone else", present.Name),
		fault.CommandLine, ": confirm or choose the bucket's owner with --owner")
}

func (v volumeState) isCreating(user string) bool {
	return v.Restoring != nil && v.Restoring.IsNewUser && v.Restoring.Owner == user
}

// withoutUserQuota lifts the quota of a user that the restore has created, because the objects may exceed it.
func (r *bucketRestore) withoutUserQuota(ctx context.Context, mark *restoring, work func() error) error {
	if !mark.IsNewUser || r.settings.Owner == nil {
		return work()
	}
	if err := r.gateway.SetUserQuota(ctx, mark.Owner, s3.Quota{}); err != nil {
		return err
	}
	return errors.Join(work(), r.gateway.SetUserQuota(context.WithoutCancel(ctx), mark.Owner, r.settings.Owner.User().Quota))
}
