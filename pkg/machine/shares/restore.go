package shares

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

// This file connects the shares to the backups of their volumes.

// Describe returns the settings of a volume's share, or nil.
func (s *Service) Describe(ctx context.Context, volumeID string) (*share.Description, error) {
	now, err := s.store().Read(ctx)
	return now.Describe(volumeID), err
}

// restore leaves the share of a volume unchanged if it has one.
func (s *Service) restore(ctx context.Context, r shareapi.RestoreRequest, dryRun bool) (o shareapi.Overview, err error) {
	client, err := csiclient.Open(s.Dir)
	if err != nil {
		return o, err
	}
	defer client.Close()
	v, err := client.Find(ctx, r.Volume, storage.CephFS)
	if err != nil {
		return o, err
	}
	change := func(now *state, located share.Volume) error {
		if now.ShareOf(v.ID) != nil {
			return nil
		}
		if !s.IsRestored(v) {
			return fault.New(fault.Precondition, "volume %q was not restored from a backup, so it may have other files: "+
				"`holdfast share add` shares it", v.Name)
		}
		s.claimIfUnused(now)
		return now.Restore(r.Share, located)
	}
	trial, _, err := s.tryShare(ctx, func(now *state) error { return change(now, locate(v, "")) })
	if err != nil {
		return o, err
	}
	if err := s.CheckComplete(ctx, v); err != nil || dryRun {
		return o, err
	}
	if err := s.publish(ctx, client, v, change); err != nil {
		return o, err
	}
	o, err = s.settle(ctx)
	for _, g := range trial.ChangedGroups(r.Share) {
		o.Warnings = append(o.Warnings, fmt.Sprintf("group %s has other members than in this backup: %s", g.Name, strings.Join(g.Members, ", ")))
	}
	users, unread := s.listUsers(ctx, jsonrpc.None{})
	for _, u := range users {
		if !u.HasPassword && slices.Contains(slices.Concat(u.Write, u.Read), r.Share.Name) {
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
