package s3

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ceph/go-ceph/rgw/admin"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// defaultMaxBuckets is Ceph's default for the number of buckets per user.
const defaultMaxBuckets = 1000

// Settle creates or updates a user to match the given spec, and returns the user with its keys. If the spec lists no keys, the user keeps
// its existing keys, or gets a new key if it has none.
func (s *Store) Settle(ctx context.Context, want User) (User, error) {
	now, err := s.User(ctx, want.Name)
	if errors.Is(err, fault.NotFound) {
		now, err = s.CreateUser(ctx, want.Name, want.DisplayName)
	}
	if err != nil {
		return now, err
	}
	if most := cmp.Or(want.MaxBuckets, defaultMaxBuckets); want.DisplayName != "" && want.DisplayName != now.DisplayName ||
		most != now.MaxBuckets {
		if _, err := s.api.ModifyUser(ctx, admin.User{ID: want.Name, DisplayName: want.DisplayName, MaxBuckets: &most}); err != nil {
			return now, s.wrapError("change user "+want.Name, err)
		}
	}
	if want.Quota.Kept() != now.Quota {
		if err := s.SetUserQuota(ctx, want.Name, want.Quota); err != nil {
			return now, err
		}
	}
	if err := s.syncCaps(ctx, now, want.Caps); err != nil {
		return now, err
	}
	if err := s.syncKeys(ctx, now, want.Keys); err != nil {
		return now, err
	}
	return s.User(ctx, want.Name)
}

// syncCaps gives a user exactly these capabilities.
func (s *Store) syncCaps(ctx context.Context, now User, want map[string]string) error {
	for kind, right := range now.Caps {
		if permissionOf(want[kind]) == right {
			continue
		}
		if _, err := s.api.RemoveUserCap(ctx, now.Name, kind+"="+right); err != nil {
			return s.wrapError("revoke the S3 admin capability "+kind+" from user "+now.Name, err)
		}
	}
	for kind, right := range want {
		if permissionOf(right) == now.Caps[kind] {
			continue
		}
		if _, err := s.api.AddUserCap(ctx, now.Name, kind+"="+right); err != nil {
			return s.wrapError("give user "+now.Name+" the S3 admin capability "+kind, err)
		}
	}
	return nil
}

// permissionOf converts a permission to the gateway's notation.
func permissionOf(right string) string {
	if strings.Contains(right, "read") && strings.Contains(right, "write") {
		return "*"
	}
	return right
}

// syncKeys replaces a user's keys with the given keys. If no keys are given, the user keeps its existing keys, or gets a new key if it has
// none.
func (s *Store) syncKeys(ctx context.Context, now User, want []Key) error {
	if len(want) == 0 {
		if len(now.Keys) > 0 {
			return nil
		}
		_, err := s.AddKey(ctx, now.Name)
		return err
	}
	named := func(list []Key, id string) bool {
		return slices.ContainsFunc(list, func(k Key) bool { return k.ID == id })
	}
	for _, k := range want { // add keys first, so that the user is never without one
		if slices.Contains(now.Keys, k) {
			continue
		}
		if named(now.Keys, k.ID) {
			if err := s.RemoveKey(ctx, now.Name, k.ID); err != nil {
				return err
			}
		}
		generate := false
		spec := admin.UserKeySpec{UID: now.Name, KeyType: "s3", AccessKey: k.ID, SecretKey: k.Secret.Reveal(), GenerateKey: &generate}
		if _, err := s.api.CreateKey(ctx, spec); err != nil {
			return s.wrapError("add an S3 key to user "+now.Name, err)
		}
	}
	for _, k := range now.Keys {
		if !named(want, k.ID) {
			if err := s.RemoveKey(ctx, now.Name, k.ID); err != nil {
				return err
			}
		}
	}
	return nil
}

// Retire revokes a user's keys, and deletes the user if it has no buckets. It returns the number of its buckets.
func (s *Store) Retire(ctx context.Context, name string) (buckets int, err error) {
	now, err := s.User(ctx, name)
	if errors.Is(err, fault.NotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	for _, k := range now.Keys {
		if err := s.RemoveKey(ctx, name, k.ID); err != nil {
			return 0, err
		}
	}
	list, err := s.Buckets(ctx, name)
	if err != nil || len(list) > 0 {
		return len(list), err
	}
	return 0, s.DeleteUser(ctx, name)
}
