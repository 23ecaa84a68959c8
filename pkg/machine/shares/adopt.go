package shares

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

// This file moves a share with the mirror of its volume.

// Passwords returns the hashes of those users who have one, by name.
func (s *Service) Passwords(ctx context.Context, users []share.User) (map[string]string, error) {
	hashes, err := s.hashes(ctx, users)
	byName := map[string]string{}
	for _, u := range users {
		if share.IsHash(hashes[u.UID]) {
			byName[u.Name] = hashes[u.UID]
		}
	}
	return byName, err
}

// Unshare removes a volume's share, and disconnects its clients.
func (s *Service) Unshare(ctx context.Context, volumeID string) error {
	now, err := s.store().Read(ctx)
	if one := now.ShareOf(volumeID); err == nil && one != nil {
		_, err = s.remove(ctx, shareapi.RemoveRequest{Name: one.Name, Force: true})
	}
	return err
}

// Adopt adds the share that a volume had before its promotion, with its missing users and groups. It leaves an existing share unchanged.
func (s *Service) Adopt(
	ctx context.Context, v csiclient.Volume, d share.Description, passwords map[string]string, dryRun bool,
) (e mirrorapi.Effects, err error) {
	before, err := s.store().Read(ctx)
	old := before.ShareOf(v.ID)
	if err != nil || old != nil && !old.IsLeaving() {
		return e, err
	}
	if old != nil && !dryRun { // a release was interrupted
		if err := s.finishRemoval(ctx, *old); err != nil {
			return e, err
		}
	}
	change := func(now *state, located share.Volume) error {
		s.claimIfUnused(now)
		return now.Adopt(d, located)
	}
	trial, _, err := s.tryShare(ctx, func(now *state) error {
		now.Shares = slices.DeleteFunc(now.Shares, func(one share.Share) bool { return one.Volume.ID == v.ID && one.IsLeaving() })
		return change(now, locate(v, ""))
	})
	if errors.Is(err, fault.Unavailable) || ctx.Err() != nil {
		return e, err
	}
	if err != nil {
		return mirrorapi.Effects{IsIncomplete: true, Conflicts: []string{fmt.Sprintf("share %.80q is left out: %v", d.Name, err)}}, nil
	}
	e.Changes = []string{fmt.Sprintf("share as %s (%s)", d.Name, shareapi.Endpoint{SMB: d.SMB, NFS: d.NFS}.Access())}
	for _, g := range trial.ChangedGroups(d) {
		e.Conflicts = append(e.Conflicts, fmt.Sprintf("group %s keeps its members here: %s", g.Name, strings.Join(g.Members, ", ")))
	}
	for _, u := range trial.Users[len(before.Users):] {
		hasPassword := share.IsHash(passwords[u.Name])
		e.Changes = append(e.Changes, fmt.Sprintf("add user %s with the ID %d", u.Name, u.UID))
		if !hasPassword {
			e.Conflicts = append(e.Conflicts, fmt.Sprintf("the peer has sent no password for %s: run `holdfast share user password %s`", u.Name,
				shell.Quote(u.Name)))
		} else if !dryRun { // before the user exists, because a repetition changes no existing user
			if err := s.storeHash(ctx, u, passwords[u.Name]); err != nil {
				return e, err
			}
		}
	}
	if dryRun {
		return e, nil
	}
	client, err := csiclient.Open(s.Dir)
	if err != nil {
		return e, err
	}
	defer client.Close()
	if err := s.publish(ctx, client, v, change); err != nil {
		return e, err
	}
	o, err := s.settle(ctx)
	if err != nil {
		return e, err
	}
	o.Shares = o.OfVolume(v.Name)
	known, err := s.Passwords(ctx, trial.Users)
	if err == nil && d.SMB != nil && !slices.ContainsFunc(d.Users, func(u share.User) bool { return known[u.Name] != "" }) {
		return e, o.RequireApplied("holdfast") // the share waits for a password, and the rest of the failover must not
	}
	return e, o.RequireAvailable("holdfast")
}

func (s *Service) storeHash(ctx context.Context, u share.User, hash string) error {
	c, err := s.Connect(ctx)
	if err == nil {
		err = commands.ConfigKeySetSecret(ctx, c, passwordKey(u), storage.NewSecret(hash))
	}
	if err != nil {
		return fmt.Errorf("store the password: %w", err)
	}
	return nil
}
