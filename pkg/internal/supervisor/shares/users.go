package shares

import (
	"context"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/machines/peer"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/share"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/shareapi"
)

func errNoUser(name string) error {
	return fault.New(fault.NotFound, "there is no user %q: `holdfast share user list` shows the users", name)
}

func (s *Service) listUsers(ctx context.Context, _ peer.None) ([]shareapi.User, error) {
	now, err := s.store().read(ctx)
	if err != nil {
		return nil, err
	}
	hashes, err := s.store().hashes(ctx, now.Users)
	list := []shareapi.User{}
	for _, u := range now.Users {
		shown := shareapi.User{User: u, HasPassword: share.IsHash(hashes[u.UID]), Write: []string{}, Read: []string{}}
		for _, one := range now.With(share.SMB) {
			if slices.Contains(one.SMB.Write, u.Name) {
				shown.Write = append(shown.Write, one.Name)
			} else if slices.Contains(one.SMB.Read, u.Name) {
				shown.Read = append(shown.Read, one.Name)
			}
		}
		list = append(list, shown)
	}
	return list, err
}

// setPassword can be interrupted after it has added a user, who then cannot log in.
func (s *Service) setPassword(ctx context.Context, r shareapi.PasswordRequest) (o shareapi.Overview, err error) {
	if !r.DryRun && !share.IsHash(r.Hash) {
		return o, fault.New(fault.Invalid, "the request has no password")
	}
	now, err := s.store().update(ctx, func(now *state) error {
		if r.IsNew {
			if err := now.AddUser(r.Name); err != nil || !r.DryRun {
				return err
			}
		}
		if now.User(r.Name) == nil {
			return errNoUser(r.Name)
		}
		return errUnchanged
	})
	if err != nil || r.DryRun {
		return o, err
	}
	c, err := s.Connect(ctx)
	if err != nil {
		return o, err
	}
	if err := cephadmin.ConfigKeySet(ctx, c, passwordKey(*now.User(r.Name)), r.Hash); err != nil {
		return o, fmt.Errorf("store the password: %w", err)
	}
	if _, err := s.store().configure(ctx, func(*state) error { return nil }); err != nil {
		return o, err
	}
	return s.settle(ctx)
}

func (s *Service) removeUser(ctx context.Context, r shareapi.UserRequest) (o shareapi.Overview, err error) {
	c, err := s.Connect(ctx)
	if err != nil {
		return o, err
	}
	_, err = s.store().configure(ctx, func(now *state) error {
		switch u := now.User(r.Name); {
		case u == nil:
			return errNoUser(r.Name)
		case r.DryRun:
			return errUnchanged
		default:
			key := passwordKey(*u)
			now.RemoveUser(r.Name)
			return cephadmin.ConfigKeyRemove(ctx, c, key)
		}
	})
	if err != nil || r.DryRun {
		return o, err
	}
	return s.settle(ctx)
}
