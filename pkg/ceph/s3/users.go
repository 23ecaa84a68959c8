package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ceph/go-ceph/rgw/admin"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// User is an S3 user.
type User struct {
	Name        string
	DisplayName string
	Keys        []Key
	Quota       Quota // applies to all of the user's buckets together
	MaxBuckets  int   // the maximum number of buckets
	// Caps are admin capabilities, such as "buckets": "read".
	Caps map[string]string
}

// Quota limits the stored data; zero means no limit.
type Quota struct {
	Bytes   storage.Bytes
	Objects int64
}

func quotaOf(q admin.QuotaSpec) (quota Quota) {
	if q.Enabled == nil || !*q.Enabled {
		return quota
	}
	if q.MaxSize != nil && *q.MaxSize > 0 {
		quota.Bytes = storage.Bytes(*q.MaxSize)
	}
	if q.MaxObjects != nil && *q.MaxObjects > 0 {
		quota.Objects = *q.MaxObjects
	}
	return quota
}

// Kept returns the quota as the gateway stores it: in whole KiB, because Ceph 16 does not accept bytes here.
func (q Quota) Kept() Quota {
	q.Bytes = (q.Bytes + storage.KiB - 1) / storage.KiB * storage.KiB
	return q
}

// spec returns the quota in the gateway's form, where -1 means no limit.
func (q Quota) spec(user, bucket string) admin.QuotaSpec {
	enabled, size, objects := q != Quota{}, -1, int64(-1)
	if q.Bytes > 0 {
		size = int(q.Kept().Bytes / storage.KiB)
	}
	if q.Objects > 0 {
		objects = q.Objects
	}
	return admin.QuotaSpec{UID: user, Bucket: bucket, Enabled: &enabled, MaxSizeKb: &size, MaxObjects: &objects}
}

func userOf(u admin.User) User {
	user := User{Name: u.ID, DisplayName: u.DisplayName, Quota: quotaOf(u.UserQuota), Caps: map[string]string{}}
	if u.MaxBuckets != nil && *u.MaxBuckets > 0 {
		user.MaxBuckets = *u.MaxBuckets
	}
	for _, c := range u.Caps {
		user.Caps[c.Type] = c.Perm
	}
	for _, k := range u.Keys {
		if k.User == u.ID { // skip the keys of subusers
			user.Keys = append(user.Keys, Key{k.AccessKey, storage.NewSecret(k.SecretKey)})
		}
	}
	slices.SortFunc(user.Keys, func(a, b Key) int { return cmp.Compare(a.ID, b.ID) })
	return user
}

// Users returns the names of all users but the administrator.
func (s *Store) Users(ctx context.Context) ([]string, error) {
	list, err := s.api.GetUsers(ctx)
	if err != nil {
		return nil, s.wrapError("list the users", err)
	}
	names := slices.DeleteFunc(*list, func(name string) bool { return name == Administrator })
	slices.Sort(names)
	return names, nil
}

// User returns a user with its keys.
func (s *Store) User(ctx context.Context, name string) (User, error) {
	u, err := s.api.GetUser(ctx, admin.User{ID: name})
	if err != nil {
		return User{}, s.wrapError("look up user "+name, err)
	}
	return userOf(u), nil
}

// CreateUser creates a user with a new key. It returns fault.Exists if the user exists.
func (s *Store) CreateUser(ctx context.Context, name, displayName string) (User, error) {
	if _, err := s.User(ctx, name); err == nil { // the gateway accepts an identical request twice
		return User{}, fault.New(fault.Exists, "user %s already exists", name)
	} else if !errors.Is(err, fault.NotFound) {
		return User{}, err
	}
	generate := true
	u, err := s.api.CreateUser(ctx, admin.User{ID: name, DisplayName: cmp.Or(displayName, name), GenerateKey: &generate})
	if err != nil {
		return User{}, s.wrapError("create user "+name, err)
	}
	return userOf(u), nil
}

// CreateUserLike creates a user with the names, keys and limits of another, but without its caps. It generates a key if that user has
// none. If a step fails, it deletes the user again.
func (s *Store) CreateUserLike(ctx context.Context, want User) (User, error) {
	want.Caps = nil
	first := admin.User{ID: want.Name, DisplayName: cmp.Or(want.DisplayName, want.Name), GenerateKey: new(len(want.Keys) == 0)}
	if len(want.Keys) > 0 { // so that the user can be recognised after a kill
		first.Keys = []admin.UserKeySpec{{AccessKey: want.Keys[0].ID, SecretKey: want.Keys[0].Secret.Reveal()}}
	}
	if _, err := s.api.CreateUser(ctx, first); err != nil {
		return User{}, s.wrapError("create user "+want.Name, err)
	}
	user, err := s.Settle(ctx, want)
	if err != nil {
		err = errors.Join(err, s.DeleteUser(context.WithoutCancel(ctx), want.Name))
	}
	return user, err
}

// DeleteUser deletes a user that has no buckets; fault.Precondition if it has some.
func (s *Store) DeleteUser(ctx context.Context, name string) error {
	buckets, err := s.Buckets(ctx, name)
	if err != nil {
		return err
	}
	if len(buckets) > 0 {
		return fault.New(fault.Precondition, "user %s has %d buckets, such as %s: delete them first", name, len(buckets), buckets[0].Name)
	}
	return s.wrapError("delete user "+name, s.api.RemoveUser(ctx, admin.User{ID: name}))
}

// AddKey gives a user another key. Its existing keys keep working.
func (s *Store) AddKey(ctx context.Context, name string) (Key, error) {
	before, err := s.User(ctx, name)
	if err != nil {
		return Key{}, err
	}
	generate := true
	if _, err := s.api.CreateKey(ctx, admin.UserKeySpec{UID: name, KeyType: "s3", GenerateKey: &generate}); err != nil {
		return Key{}, s.wrapError("create a key for user "+name, err)
	}
	after, err := s.User(ctx, name)
	if err != nil {
		return Key{}, err
	}
	for _, k := range after.Keys {
		if !slices.ContainsFunc(before.Keys, func(old Key) bool { return old.ID == k.ID }) {
			return k, nil
		}
	}
	return Key{}, fault.New(fault.Unavailable, "the S3 gateway created no key for user %s", name)
}

// RemoveKey revokes a user's key. A missing key is not an error.
func (s *Store) RemoveKey(ctx context.Context, name, id string) error {
	err := s.wrapError("remove a key of user "+name, s.api.RemoveKey(ctx, admin.UserKeySpec{UID: name, AccessKey: id, KeyType: "s3"}))
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

// RemoveKeys revokes the keys that a user had when it was looked up.
func (s *Store) RemoveKeys(ctx context.Context, before User) error {
	for _, old := range before.Keys {
		if err := s.RemoveKey(ctx, before.Name, old.ID); err != nil {
			return fmt.Errorf("the old key %s still works: %w", old.ID, err)
		}
	}
	return nil
}

// SetUserQuota sets the quota for all buckets of a user together.
func (s *Store) SetUserQuota(ctx context.Context, name string, q Quota) error {
	return s.wrapError("set the quota of user "+name, s.api.SetUserQuota(ctx, q.spec(name, "")))
}
