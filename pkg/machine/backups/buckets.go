package backups

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/bucket"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

//holdfast:checks one-machine members

// Gateway has the methods of gateway.Gateway that the backups of buckets need. Only a machine with a gateway works on them.
type Gateway interface {
	IsOn() bool
	Open() (*s3.Store, error)
	AllowBackups(ctx context.Context) error
	Buckets() []s3.Bucket
}

func (m *machine) withStore(do func(*s3.Store) error) error {
	store, err := m.Gateway().Open()
	if err != nil {
		return err
	}
	defer store.Close()
	return do(store)
}

func (m *machine) findBucket(ctx context.Context, name string) (found protectable, err error) {
	if err := s3.CheckBucketName(name); err != nil { // without a name, the gateway would describe all buckets
		return found, err
	}
	err = m.withStore(func(store *s3.Store) error {
		b, err := store.Bucket(ctx, name)
		if err == nil {
			found = protectable{name: b.Name, kind: backup.TypeBucket, lineage: b.Lineage, bucket: b}
		}
		return err
	})
	return found, err
}

// hasCounted reports whether the gateway had a bucket when it last responded.
func (m *machine) hasCounted(name string) bool {
	return slices.ContainsFunc(m.Gateway().Buckets(), func(b s3.Bucket) bool { return b.Name == name })
}

func (m *machine) checkBucketRules(request backupapi.ProtectRequest, snapshots retention.Rule, t target) error {
	switch {
	case !snapshots.IsZero() || request.Before != nil || request.After != nil:
		return fault.New(fault.Invalid, "a bucket has no snapshots, and so no commands around them")
	case request.HasRules() && t.Name != "" && !m.reaches(t):
		return fault.New(fault.Precondition, "only %s can reach target %s, and it needs an S3 gateway: protect the bucket there", t.Machine,
			t.Name)
	}
	return nil
}

// storeBucket sends a bucket to a batch. The backup has the time of its start, so no object is older than that suggests.
func (x saver) storeBucket(ctx context.Context, batch *backup.Batch, one *turn, b s3.Bucket, request backup.Request) error {
	if err := cmp.Or(s3.RequireIntact(b), x.Gateway().AllowBackups(ctx)); err != nil {
		return err
	}
	request.Backup.Time = one.volume.local(x.Now()).Truncate(time.Second)
	return x.withStore(func(store *s3.Store) error {
		settings, err := bucket.ReadSettings(ctx, store.Client(b.Name))
		if err != nil {
			return err
		}
		owner, err := store.User(ctx, b.Owner)
		if err != nil {
			return err
		}
		if owner.Name != s3.Administrator {
			settings.Owner = bucket.OwnerOf(owner)
		}
		return x.temporaries.withMountPoint(ctx, func(m mountPoint) error {
			saving, advance, stop := x.watchProgress(ctx, b.Name)
			defer stop()
			request.Progress, request.Producer = advance, bucket.Source{Objects: store.Client(b.Name), Settings: settings, Dir: m.dir}.Save
			one.stored = new(batch.Store(saving, request))
			return nil
		})
	})
}

// checkBucket forgets a deleted bucket, and reports an interrupted restore.
func (x scheduler) checkBucket(ctx context.Context, v volumeState) error {
	isListed := slices.ContainsFunc(x.Gateway().Buckets(), func(b s3.Bucket) bool { return b.Name == v.Name && b.Lineage == v.ID })
	mayBeGone := x.Gateway().IsOn() && !isListed
	switch {
	case v.Restoring != nil && (v.Restoring.Error == "" || mayBeGone): // any machine reports it, because it delays the pruning
		return x.hold(ctx, v.key(), nil, func(ctx context.Context) error { return x.reportIncomplete(ctx, v.Name) })
	case !mayBeGone:
		return nil
	}
	found, err := x.findBucket(ctx, v.Name)
	if errors.Is(err, fault.NotFound) || err == nil && found.lineage != v.ID {
		return x.forgetVolume(ctx, v)
	}
	return err
}

// BucketsWithoutBackup returns the names of the buckets that no target has.
func BucketsWithoutBackup(all []s3.Bucket, rows []statusapi.Protected) (names []string) {
	saved := map[string]bool{}
	for _, p := range rows {
		saved[p.Lineage] = saved[p.Lineage] || p.Bucket != "" && (!p.LastBackup.IsZero() || !p.EarlierBackup.IsZero())
	}
	for _, b := range all {
		if !saved[b.Lineage] {
			names = append(names, b.Name)
		}
	}
	return names
}

// BucketChecks reports the damaged buckets.
func BucketChecks(all []s3.Bucket, command func(words ...string) string) []health.Check {
	problems := health.Problems{}
	for _, b := range all {
		if b.IsDamaged {
			problems.Add(codes.BucketDamaged, "bucket "+b.Name, "the gateway cannot read the index of bucket %s, whose ID is %s", b.Name, b.ID)
		}
	}
	checks := problems.Checks()
	for i := range checks {
		checks[i].Action = command("explain", checks[i].Code)
	}
	return checks
}
