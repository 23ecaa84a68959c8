package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/bucket"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
)

// Unlike a volume, an incomplete bucket is never removed, because applications that have its keys may have written to it. The state
// records the restore, and its repetition adds the missing objects.

// newestBucketsFirst leaves the volumes first. Of several buckets of a user, the newest backup has the best keys.
func newestBucketsFirst(a, b backupapi.Backup) int {
	age := func(b backupapi.Backup) time.Duration {
		if b.Volume.Type != backup.TypeBucket {
			return math.MinInt64
		}
		return time.Unix(0, 0).Sub(b.Time)
	}
	return cmp.Compare(age(a), age(b))
}

// bucketRestore is the restore of one bucket.
type bucketRestore struct {
	restorer

	request backupapi.RestoreRequest
	repo    restic.Repository
	others  []backupapi.Backup
	result  *backupapi.Restored

	gateway  *s3.Store
	settings bucket.Settings
	state    volumeState
	bucket   s3.Bucket // it has only the name until it exists
}

func (x restorer) restoreBucket(
	ctx context.Context, repo restic.Repository, request backupapi.RestoreRequest, others []backupapi.Backup, result *backupapi.Restored,
) error {
	r := &bucketRestore{restorer: x, request: request, repo: repo, others: others, result: result}
	name := cmp.Or(request.As, result.From.Volume.Name)
	result.Volume, result.Bucket = name, &backupapi.RestoredBucket{}
	if err := s3.CheckBucketName(name); err != nil {
		return err
	}
	if request.Bytes != 0 {
		return fault.New(fault.Invalid, "a bucket has no size: change its quota after the restore")
	}
	return x.withStore(func(gateway *s3.Store) error {
		r.gateway = gateway
		if request.DryRun {
			return r.run(ctx, name)
		}
		waiting := sync.OnceFunc(func() { x.say("%s: waiting for other work on this bucket", name) })
		return x.hold(ctx, volumeKey(backup.TypeBucket, name), waiting, func(held context.Context) error {
			err := r.run(held, name)
			if err != nil && r.state.Restoring != nil && (held.Err() == nil || ctx.Err() != nil) { // unless the lease is lost
				err = errors.Join(err, x.reportIncomplete(context.WithoutCancel(held), name))
			}
			return err
		})
	})
}

func (r *bucketRestore) run(ctx context.Context, name string) (err error) {
	from := r.result.From
	if r.bucket, err = r.gateway.Bucket(ctx, name); errors.Is(err, fault.NotFound) {
		r.bucket.Name, err = name, nil
	}
	if err == nil {
		r.state, err = load[volumeState](ctx, r.store, volumeKey(backup.TypeBucket, name))
	}
	if err != nil {
		return err
	}
	exists, isResumed := r.bucket.Lineage != "", r.state.isIncomplete(r.bucket)
	isRestored := exists && r.state.ID == r.bucket.Lineage && r.state.Origin != "" && r.state.Origin == from.Volume.Lineage
	isPart := strings.Trim(r.request.Path, "/") != ""
	switch {
	case isResumed && !from.HasID(r.state.Restoring.Token) && r.request.ID == "":
		return fault.New(fault.Precondition, "%s", r.describeIncomplete(r.state))
	case !exists && isPart && name == from.Volume.Name: // a later restore of everything would skip the bucket
		return fault.Advise(fault.New(fault.Precondition, "bucket %s does not exist: restore all of it, or the part under another name", name),
			"other-name", " with --as")
	case r.bucket.IsDamaged:
		return s3.RequireIntact(r.bucket)
	case !exists || isResumed && (!isPart || r.request.Path == r.state.Restoring.Path):
		return r.create(ctx)
	case r.request.Path != "" && r.request.As == "":
		if !isRestored && r.bucket.Lineage != from.Volume.Lineage {
			if err := r.checkReceiver(ctx); err != nil {
				return err
			}
		}
		return r.withSelection(ctx, r.fill)
	case isRestored && r.request.BucketRules:
		return r.applyHeld(ctx)
	case r.request.Name != "":
		return fault.Advise(fault.New(fault.Exists, "bucket %s exists, and a restore overwrites nothing", name), "other-name",
			": choose another name with --as%s", map[bool]string{true: ", or add its missing objects with --path /"}[r.request.As == ""])
	}
	r.result.Skipped, r.result.Warnings = true, nil
	return nil
}

// isIncomplete reports whether a restore has created the bucket. After a kill, the state may lack its lineage.
func (v volumeState) isIncomplete(b s3.Bucket) bool {
	return v.Restoring != nil && b.Lineage != "" && (v.ID == b.Lineage || v.ID == "" && b.Objects == 0 && b.Owner == v.Restoring.Owner)
}

func (m *machine) describeIncomplete(v volumeState) string {
	words := []string{"backup", "restore", v.Restoring.Source, "--type", "bucket", "--id", v.Restoring.Token[:8]}
	if v.Restoring.Source != v.Name {
		words = append(words, "--as", v.Name)
	}
	if v.Restoring.Path != "" {
		words = append(words, "--path", v.Restoring.Path)
	}
	return fmt.Sprintf("bucket %s is incomplete, because its restore was interrupted: continue with `%s`, or with the ID of another "+
		"backup. Otherwise delete the bucket, or accept it as it is with `%s`", v.Name, m.Command(words...),
		m.Command("bucket", "protect", v.Name, "--backups", "RULE"))
}

// reportIncomplete records an interrupted restore, or forgets it if no bucket exists. The caller holds the bucket's lease.
func (x *access) reportIncomplete(ctx context.Context, name string) error {
	found, unknown := x.findBucket(ctx, name)
	return x.updateVolume(ctx, backup.TypeBucket, name, func(v *volumeState) error {
		switch {
		case v.Restoring == nil && v.ID != "":
		case v.Restoring == nil || errors.Is(unknown, fault.NotFound) || unknown == nil && !v.isIncomplete(found.bucket):
			return errRemove
		default:
			v.Restoring.Error = x.describeIncomplete(*v)
		}
		return nil
	})
}

func (r *bucketRestore) withSelection(ctx context.Context, work func(context.Context, *bucket.Selection) error) error {
	selection, err := bucket.Select(ctx, r.repo, r.result.From.Backup, r.request.Path, r.DataDir)
	if err != nil {
		return err
	}
	defer selection.Close()
	r.result.Bucket.Objects = selection.Objects
	if r.request.DryRun {
		return nil
	}
	return work(ctx, selection)
}

// asOwner returns a client whose objects belong to the bucket's owner. Like a backup, it is not bound by the bucket's policy.
func (r *bucketRestore) asOwner(ctx context.Context) (s3.Client, error) {
	client, err := r.gateway.AsOwner(ctx, r.bucket.Owner, r.bucket.Name)
	return client.OverridingPolicy(), cmp.Or(err, r.Gateway().AllowBackups(ctx))
}

func (r *bucketRestore) fill(ctx context.Context, selection *bucket.Selection) error {
	client, err := r.asOwner(ctx)
	if err != nil {
		return err
	}
	var shown time.Time
	r.result.Bucket.Existing, err = selection.Restore(ctx, client, func(p backup.Progress) {
		if time.Since(shown) > time.Second {
			shown = time.Now()
			r.say("%s: %s", r.bucket.Name, p)
		}
	})
	if r.result.Bucket.Existing > 0 && r.state.Restoring == nil {
		r.result.Warnings = append(r.result.Warnings, "the backup's version of an existing object can only be restored into a new bucket, "+
			"or as a file")
	}
	return err
}

// create restores a new bucket, or continues with an incomplete one.
func (r *bucketRestore) create(ctx context.Context) error {
	from, name := r.result.From, r.bucket.Name
	err := cmp.Or(r.checkChoice(from, r.others, r.request.Selector), r.loadSettings(ctx))
	if err != nil {
		return err
	}
	owner, isNew, err := r.chooseOwner(ctx)
	if err != nil {
		return err
	}
	rules := volumeState{Name: name, Type: backup.TypeBucket}
	if strings.Trim(r.request.Path, "/") == "" {
		if rules, err = r.planRules(ctx, name, r.others, r.result); err != nil {
			return err
		}
	}
	rules.recordEarlier(r.others)
	r.describe(owner, isNew)
	return r.withSelection(ctx, func(ctx context.Context, selection *bucket.Selection) error {
		mark := &restoring{Token: from.ID, Owner: owner.Name, Source: from.Volume.Name, Path: r.request.Path}
		mark.IsNewUser = isNew || slices.Contains(r.newUsers, owner.Name) || r.state.isCreating(owner.Name)
		if err := r.save(ctx, volumeState{Restoring: mark}); err != nil {
			return err
		}
		if err := r.createBucket(ctx, owner, isNew); err != nil {
			return err
		}
		if err := r.save(ctx, volumeState{Restoring: mark}); err != nil {
			return err
		}
		if err := r.withoutUserQuota(ctx, mark, func() error { return r.fill(ctx, selection) }); err != nil {
			return err
		}
		if err := cmp.Or(r.applySettings(ctx), r.gateway.SetBucketQuota(ctx, r.bucket, bucket.QuotaOf(from.Volume.Parameters))); err != nil {
			return err
		}
		defer r.wake.Wake()
		rules.Origin = from.Volume.Lineage
		return r.save(ctx, rules)
	})
}

func (r *bucketRestore) save(ctx context.Context, next volumeState) error {
	next.Name, next.Type, next.ID = r.bucket.Name, backup.TypeBucket, r.bucket.Lineage
	return r.updateVolume(ctx, next.Type, next.Name, func(v *volumeState) error {
		*v, r.state = next, next
		return nil
	})
}

func (r *bucketRestore) loadSettings(ctx context.Context) (err error) {
	r.settings, err = bucket.LoadSettings(ctx, r.repo, r.result.From.ID)
	return err
}

func (r *bucketRestore) applySettings(ctx context.Context) error {
	client, err := r.asOwner(ctx)
	if err != nil {
		return err
	}
	omitted, err := r.settings.Apply(ctx, client, r.request.BucketRules)
	r.result.Warnings = append(r.result.Warnings, omitted...)
	return err
}

func (r *bucketRestore) applyHeld(ctx context.Context) error {
	err := r.loadSettings(ctx)
	r.result.Skipped, r.result.Warnings, r.result.Bucket.Rules = true, nil, r.settings.HeldDocuments(r.bucket.Name)
	if err != nil || r.request.DryRun {
		return err
	}
	return r.applySettings(ctx)
}

func (r *bucketRestore) createBucket(ctx context.Context, owner s3.User, isNew bool) (err error) {
	if isNew {
		if _, err := r.gateway.CreateUserLike(ctx, owner); err != nil {
			return err
		}
		r.newUsers = append(r.newUsers, owner.Name)
	}
	if r.bucket.Lineage == "" {
		created, err := r.gateway.CreateBucket(ctx, owner.Name, r.bucket.Name, r.settings.Documents[s3.ObjectLock] != "")
		if err != nil {
			return err
		}
		r.bucket = created
	}
	client, err := r.asOwner(ctx)
	if err != nil {
		return err
	}
	return r.settings.Prepare(ctx, client)
}

// describe adds the owner and the settings that need a confirmation to the result.
func (r *bucketRestore) describe(owner s3.User, isNew bool) {
	shown := r.result.Bucket
	shown.Owner, shown.IsNewUser = owner.Name, isNew
	warn := func(format string, args ...any) {
		r.result.Warnings = append(r.result.Warnings, fmt.Sprintf(format, args...))
	}
	warn("%s", backup.BucketLimits)
	for _, k := range owner.Keys {
		shown.Keys = append(shown.Keys, k.ID)
	}
	switch rotate := r.Command("bucket", "user", "rotate", owner.Name); {
	case isNew && len(owner.Keys) == 0:
		warn("user %s has none of its old keys: `%s` prints a new one", owner.Name, rotate)
	case isNew:
		warn("user %s has the keys of the backup, which may have been revoked since: %q. `%s` replaces them", owner.Name, shown.Keys, rotate)
	}
	shown.Rules = r.settings.HeldDocuments(r.bucket.Name)
	if held := r.settings.DescribeHeld(); held != "" && !r.request.BucketRules {
		words := []string{"backup", "restore", r.result.From.Volume.Name, "--type", "bucket", "--id", r.result.From.ShortID()}
		if r.request.As != "" {
			words = append(words, "--as", r.request.As)
		}
		warn("the bucket had %s, which can publish, delete or lock objects, and come back only with `%s`; its --dry-run shows them", held,
			r.Command(append(words, "--bucket-rules")...))
	}
}

// restoreObjectFiles restores a key or a prefix into a directory. An object whose key is not a path has its file elsewhere in the backup.
func (x restorer) restoreObjectFiles(
	ctx context.Context, repo restic.Repository, request backupapi.RestoreRequest, result *backupapi.Restored,
) error {
	selection, err := bucket.Select(ctx, repo, result.From.Backup, request.Path, x.DataDir)
	if err == nil {
		selection.Close()
		if odd := selection.Odd; len(odd) == 1 && selection.Objects == 1 {
			request.Path = odd[0]
		} else if len(odd) > 0 && strings.Trim(request.Path, "/") != "" {
			result.Warnings = append(result.Warnings, fmt.Sprintf("this leaves out %s whose key is not a valid path: restore into a bucket, "+
				"or restore such a path as %q", plural.Count(len(odd), "object"), odd[0]))
		}
	} else if !errors.Is(err, backup.ErrNoPath) { // the path may be a directory in bucket.OddDir
		return err
	}
	result.Path, err = restorePath(ctx, repo, result.From.Backup, request)
	return err
}
