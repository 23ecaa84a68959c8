package shares

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/machines/peer"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/share"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/shareapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/text/shell"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// This file connects the shares to the backups of their volumes.

// Describe returns the settings of a volume's share, or nil.
func (s *Service) Describe(ctx context.Context, volumeID string) (*share.Description, error) {
	now, err := s.store().Read(ctx)
	return now.Describe(volumeID), err
}

// restore leaves the share of a volume unchanged if it has one.
func (s *Service) restore(ctx context.Context, r shareapi.RestoreRequest) (o shareapi.Overview, err error) {
	client, err := csiclient.Open(s.Dir)
	if err != nil {
		return o, err
	}
	defer client.Close()
	v, err := client.Find(ctx, r.Volume, storage.CephFS)
	if err != nil {
		return o, err
	}
	if !s.IsRestored(v) {
		return o, fault.New(fault.Precondition, "volume %q was not restored from a backup, so it may have other files", v.Name)
	}
	change := func(now *state, located share.Volume) error {
		if now.ShareOf(v.ID) != nil {
			return nil
		}
		s.claimIfUnused(now)
		return now.Restore(r.Share, located)
	}
	if _, _, err := s.tryShare(ctx, func(now *state) error { return change(now, locate(v, "")) }); err != nil {
		return o, err
	}
	if err := s.CheckComplete(ctx, v); err != nil {
		return o, err
	}
	if err := s.publish(ctx, client, v, change); err != nil {
		return o, err
	}
	o, err = s.settle(ctx)
	users, unread := s.listUsers(ctx, peer.None{})
	for _, u := range users {
		if !u.HasPassword && slices.ContainsFunc(r.Share.Users, func(old share.User) bool { return old.Name == u.Name }) {
			o.Warnings = append(o.Warnings,
				fmt.Sprintf("a backup has no passwords: run `holdfast share user password %s`", shell.Quote(u.Name)))
		}
	}
	if r.Share.Address.IsValid() && !o.Address.IsValid() {
		o.Warnings = append(o.Warnings, fmt.Sprintf("the shares had their own address: if the network is the same, run "+
			"`holdfast share address %s`", shell.Quote(r.Share.Address.String())))
	}
	return o, cmp.Or(err, unread)
}
