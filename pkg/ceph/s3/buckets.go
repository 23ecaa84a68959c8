package s3

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ceph/go-ceph/rgw/admin"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// Bucket is an S3 bucket.
type Bucket struct {
	Name    string
	ID      string // unique: a later bucket of the same name has another ID
	Lineage string // like ID, but resharding does not change it
	Owner   string
	Bytes   storage.Bytes
	Objects int64
	Quota   Quota
	Created time.Time
	// IsDamaged is set if the gateway cannot read the bucket's index. Bytes, Objects and Quota are then unknown.
	IsDamaged bool
}

func bucketOf(b admin.Bucket) Bucket {
	bucket := Bucket{Name: b.Bucket, ID: b.ID, Lineage: b.Marker, Owner: b.Owner, Quota: quotaOf(b.BucketQuota)}
	if b.CreationTime != nil {
		bucket.Created = *b.CreationTime
	}
	for _, part := range []admin.RgwUsage{b.Usage.RgwMain, b.Usage.RgwMultimeta} {
		if part.Size != nil {
			bucket.Bytes += storage.Bytes(*part.Size)
		}
	}
	if n := b.Usage.RgwMain.NumObjects; n != nil {
		bucket.Objects = int64(*n)
	}
	return bucket
}

// Buckets returns a user's buckets with their usage, or those of all users if user is "".
func (s *Store) Buckets(ctx context.Context, user string) ([]Bucket, error) {
	names, list, err := s.listBuckets(ctx, user)
	if err != nil {
		return nil, s.wrapError("list the buckets", err)
	}
	buckets, isListed := make([]Bucket, 0, len(list)), map[string]bool{}
	for _, b := range list {
		buckets, isListed[b.Bucket], isListed[b.Tenant+"/"+b.Bucket] = append(buckets, bucketOf(b)), true, true
	}
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return isListed[name] }) {
		switch b, err := s.Bucket(ctx, name); {
		case err == nil:
			buckets = append(buckets, b)
		case !errors.Is(err, fault.NotFound):
			return nil, err
		}
	}
	slices.SortFunc(buckets, func(a, b Bucket) int { return cmp.Compare(a.Name, b.Name) })
	return buckets, nil
}

// listBuckets also returns the names, because the gateway silently leaves out a bucket whose usage it cannot read.
func (s *Store) listBuckets(ctx context.Context, user string) (names []string, list []admin.Bucket, err error) {
	if user == "" {
		if names, err = s.api.ListBuckets(ctx); err == nil {
			list, err = s.api.ListBucketsWithStat(ctx)
		}
	} else if names, err = s.api.ListUsersBuckets(ctx, user); err == nil {
		list, err = s.api.ListUsersBucketsWithStat(ctx, user)
	}
	return names, list, err //nolint:wrapcheck // the caller adds context
}

// Bucket returns one bucket, also if it is damaged.
func (s *Store) Bucket(ctx context.Context, name string) (Bucket, error) {
	b, err := s.api.GetBucketInfo(ctx, admin.Bucket{Bucket: name})
	if lacksUsage(err) {
		var damaged Bucket
		if damaged, err = s.bucketWithoutIndex(ctx, name); err == nil {
			b, err = s.api.GetBucketInfo(ctx, admin.Bucket{Bucket: name}) // its creation or resharding may have been in progress
			if lacksUsage(err) {
				return damaged, nil
			}
		}
	}
	if err != nil {
		return Bucket{}, s.wrapError("look up bucket "+name, err)
	}
	return bucketOf(b), nil
}

// lacksUsage recognises the responses for a bucket without an index. The gateway sends its status before it reads the index, so the
// usual response is a success without a body.
func lacksUsage(err error) bool {
	_, isUnreadable := errors.AsType[*json.SyntaxError](err)
	return isUnreadable || errors.Is(err, admin.ErrNoSuchKey)
}

// bucketWithoutIndex describes a damaged bucket by its metadata.
func (s *Store) bucketWithoutIndex(ctx context.Context, name string) (Bucket, error) {
	var entry struct {
		Data struct {
			Owner  string `json:"owner"`
			Bucket struct {
				ID     string `json:"bucket_id"`
				Marker string `json:"marker"`
			} `json:"bucket"`
		} `json:"data"`
	}
	read := call{method: http.MethodGet, object: "metadata/bucket", query: url.Values{"key": {name}, "format": {"json"}}}
	err := s.Client("admin").send(ctx, read, func(body []byte, _ http.Header) error { return json.Unmarshal(body, &entry) })
	return Bucket{Name: name, ID: entry.Data.Bucket.ID, Lineage: entry.Data.Bucket.Marker, Owner: entry.Data.Owner, IsDamaged: true}, err
}

// RequireIntact returns an error that names the damaged buckets.
func RequireIntact(list ...Bucket) error {
	var names []string
	for _, b := range list {
		if b.IsDamaged {
			names = append(names, b.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return fault.New(fault.Precondition, "the gateway cannot read the index of bucket %s: `holdfast explain %s` has the next step",
		strings.Join(names, ", "), codes.BucketDamaged)
}

// bucketName matches the names that all S3 implementations accept.
var (
	bucketName  = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)
	numbersOnly = regexp.MustCompile(`^\d+\.\d+\.\d+\.\d+$`)
)

// CheckBucketName validates a bucket's name.
func CheckBucketName(name string) error {
	if !bucketName.MatchString(name) || strings.Contains(name, "..") {
		return fault.New(fault.Invalid,
			"%q is not a valid bucket name: want 3 to 63 lowercase letters, digits, dots and hyphens, with a letter or digit at both ends", name)
	}
	if numbersOnly.MatchString(name) || strings.Contains(name, ".-") || strings.Contains(name, "-.") {
		return fault.New(fault.Invalid, "%q is not a valid bucket name: it must not look like an IP address, or have a hyphen beside a dot", name)
	}
	return nil
}

// CreateBucket creates a bucket using its owner's key. It returns fault.Exists if any user has a bucket of that name. If locks is true, it
// enables Object Lock, which cannot be enabled later.
func (s *Store) CreateBucket(ctx context.Context, owner, name string, locks bool) (Bucket, error) {
	if err := CheckBucketName(name); err != nil {
		return Bucket{}, err
	}
	if b, err := s.Bucket(ctx, name); err == nil {
		return b, fault.New(fault.Exists, "bucket %s already exists and belongs to %s", name, b.Owner)
	}
	client, err := s.AsOwner(ctx, owner, name)
	if err != nil {
		return Bucket{}, err
	}
	header := http.Header{}
	if locks {
		header.Set("X-Amz-Bucket-Object-Lock-Enabled", "true")
	}
	if err := client.send(ctx, call{method: http.MethodPut, header: header}, nil); err != nil {
		return Bucket{}, s.wrapError("create bucket "+name, err)
	}
	return s.Bucket(ctx, name)
}

// BucketOptions are the settings of a new bucket.
type BucketOptions struct {
	Versions, Locks bool
	Quota           Quota
}

// CreateBucketWith is CreateBucket with more settings. If one fails, it deletes the bucket, so that the call can be repeated.
func (s *Store) CreateBucketWith(ctx context.Context, owner, name string, o BucketOptions) (Bucket, error) {
	b, err := s.CreateBucket(ctx, owner, name, o.Locks)
	if err != nil {
		return b, err
	}
	if o.Versions && !o.Locks { // object lock already enables versioning
		err = s.KeepVersions(ctx, b)
	}
	if err == nil && o.Quota != (Quota{}) {
		err = s.SetBucketQuota(ctx, b, o.Quota)
		b.Quota = o.Quota
	}
	if err != nil {
		return b, errors.Join(err, s.DeleteBucket(ctx, b.Name, false))
	}
	return b, nil
}

// KeepVersions enables versioning for a bucket.
func (s *Store) KeepVersions(ctx context.Context, b Bucket) error {
	client, err := s.AsOwner(ctx, b.Owner, b.Name)
	if err != nil {
		return err
	}
	const body = `<VersioningConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Status>Enabled</Status></VersioningConfiguration>`
	return client.SetSetting(ctx, Versioning, body)
}

// SetBucketQuota sets a bucket's quota.
func (s *Store) SetBucketQuota(ctx context.Context, b Bucket, q Quota) error {
	return s.wrapError("set the quota of bucket "+b.Name, s.api.SetIndividualBucketQuota(ctx, q.spec(b.Owner, b.Name)))
}

// DeleteBucket deletes a bucket, with its objects if purge is set. Otherwise it returns fault.Precondition if the bucket is not empty.
func (s *Store) DeleteBucket(ctx context.Context, name string, purge bool) error {
	return s.wrapError("delete bucket "+name, s.api.RemoveBucket(ctx, admin.Bucket{Bucket: name, PurgeObject: &purge}))
}
