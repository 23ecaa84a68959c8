package tasks

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"regexp"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func withStore[T any](m Machine, do func(*s3.Store) (T, error)) (none T, _ error) {
	access, err := s3.Load(m.Dir)
	if err != nil {
		return none, err
	}
	store, err := s3.Open(access)
	if err != nil {
		return none, err
	}
	defer store.Close()
	return do(store)
}

func (m Machine) storeTask(title string, do func(context.Context, *s3.Store) (result, error)) task {
	return task{Title: title, Run: func(ctx context.Context, _ func(string)) (result, error) {
		return withStore(m, func(store *s3.Store) (result, error) { return do(ctx, store) })
	}}
}

// BucketOf converts a bucket for the page.
func BucketOf(b s3.Bucket) model.Bucket {
	return model.Bucket{Name: b.Name, Size: b.Bytes, Objects: b.Objects, Owner: b.Owner}
}

func bucketUserOf(u s3.User) model.BucketUser {
	shown := model.BucketUser{Name: u.Name}
	for _, key := range u.Keys {
		shown.Keys = append(shown.Keys, key.ID)
	}
	return shown
}

func (m Machine) listBuckets(ctx context.Context) (model.Details, error) {
	if _, err := s3.Load(m.Dir); errors.Is(err, fault.NotFound) {
		return model.Details{}, nil
	}
	return withStore(m, func(store *s3.Store) (d model.Details, _ error) {
		d.Store = &model.ObjectStore{Endpoint: store.RemoteEndpoint()}
		if at, err := url.Parse(d.Store.Endpoint); err == nil {
			d.Store.IsLocal = jsonrpc.IsLocal(at.Host)
		}
		buckets, err := store.Buckets(ctx, "")
		if err != nil {
			return d, err
		}
		for _, b := range buckets {
			d.Store.Buckets = append(d.Store.Buckets, BucketOf(b))
		}
		names, err := store.Users(ctx)
		for _, name := range names {
			u, err := store.User(ctx, name)
			if err == nil {
				d.Store.Users = append(d.Store.Users, bucketUserOf(u))
			} else if !errors.Is(err, fault.NotFound) { // not deleted meanwhile
				return d, err
			}
		}
		return d, err
	})
}

// findBucketUser finds only the listed users. The gateway has other spellings for Holdfast's own administrator.
func (m Machine) findBucketUser(ctx context.Context, name string) (s3.User, error) {
	return withStore(m, func(store *s3.Store) (s3.User, error) {
		names, err := store.Users(ctx)
		if err != nil || !slices.Contains(names, name) {
			return s3.User{}, cmp.Or(err, fault.New(fault.NotFound, "there is no S3 user %q", name))
		}
		return store.User(ctx, name)
	})
}

func (m Machine) createBucket(ctx context.Context, a action) (task, error) {
	_, err := m.findBucketUser(ctx, a.Owner)
	return m.storeTask("created bucket "+a.Name+" for "+a.Owner, func(ctx context.Context, store *s3.Store) (result, error) {
		_, err := store.CreateBucketWith(ctx, a.Owner, a.Name, s3.BucketOptions{Versions: a.Keep})
		return result{}, err
	}), cmp.Or(s3.CheckBucketName(a.Name), err)
}

func (m Machine) deleteBucket(ctx context.Context, a action) (task, error) {
	if err := s3.CheckBucketName(a.Name); err != nil {
		return task{}, err
	}
	b, err := withStore(m, func(store *s3.Store) (s3.Bucket, error) { return store.Bucket(ctx, a.Name) })
	t := m.storeTask("deletion of bucket "+b.Name, func(ctx context.Context, store *s3.Store) (result, error) {
		return result{}, store.DeleteBucket(ctx, b.Name, true)
	})
	t.Loss = &model.Loss{Confirmation: b.Name, Name: b.Name, Size: b.Bytes, Objects: &b.Objects}
	t.IsJob, t.RunsToEnd, t.Args = true, true, []string{b.Name}
	return t, cmp.Or(err, s3.RequireIntact(b)) // the page could not show what is lost
}

func keyResult(store *s3.Store, user string, key s3.Key) result {
	return result{Key: &model.BucketKey{
		User: user, ID: key.ID, Secret: model.Secret(key.Secret.Reveal()), Endpoint: store.RemoteEndpoint(),
	}}
}

var bucketUserName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,62}$`)

func (m Machine) addBucketUser(_ context.Context, a action) (task, error) {
	if !bucketUserName.MatchString(a.Name) {
		return task{}, fault.New(fault.Invalid, "a user's name has up to 63 lower-case letters, digits, dots, hyphens and underscores")
	}
	return m.storeTask("added S3 user "+a.Name, func(ctx context.Context, store *s3.Store) (result, error) {
		u, err := store.CreateUser(ctx, a.Name, "")
		if err != nil || len(u.Keys) == 0 {
			return result{}, cmp.Or(err, fault.New(fault.Unavailable, "the S3 gateway returned no key for user %s: create one", a.Name))
		}
		return keyResult(store, u.Name, u.Keys[0]), nil
	}), nil
}

// rotateBucketKey returns the new key even if an old one could not be revoked.
func (m Machine) rotateBucketKey(ctx context.Context, a action) (task, error) {
	before, err := m.findBucketUser(ctx, a.Name)
	title := "replaced the keys of S3 user " + a.Name
	if a.Keep {
		title = "added a key of S3 user " + a.Name
	}
	t := m.storeTask(title, func(ctx context.Context, store *s3.Store) (result, error) {
		key, err := store.AddKey(ctx, a.Name)
		if err != nil {
			return result{}, err
		}
		r := keyResult(store, a.Name, key)
		if a.Keep {
			return r, nil
		}
		if err := store.RemoveKeys(ctx, before); err != nil {
			r.Warnings = []string{err.Error()}
		}
		return r, nil
	})
	t.Current = bucketUserOf(before).Settings()
	return t, err
}

func (m Machine) revokeBucketKey(ctx context.Context, a action) (task, error) {
	u, err := m.findBucketUser(ctx, a.Name)
	if err == nil && !slices.Contains(bucketUserOf(u).Keys, a.KeyID) {
		err = fault.New(fault.NotFound, "user %s no longer has this key", a.Name)
	}
	t := m.storeTask("revoked key "+a.KeyID+" of S3 user "+a.Name, func(ctx context.Context, store *s3.Store) (result, error) {
		return result{}, store.RemoveKey(ctx, a.Name, a.KeyID)
	})
	t.Loss = &model.Loss{Confirmation: a.Name, Name: a.Name, KeyID: a.KeyID}
	return t, err
}

func (m Machine) removeBucketUser(ctx context.Context, a action) (task, error) {
	_, err := m.findBucketUser(ctx, a.Name)
	t := m.storeTask("deleted S3 user "+a.Name, func(ctx context.Context, store *s3.Store) (result, error) {
		return result{}, store.DeleteUser(ctx, a.Name)
	})
	t.Loss = &model.Loss{Confirmation: a.Name, Name: a.Name}
	return t, err
}
