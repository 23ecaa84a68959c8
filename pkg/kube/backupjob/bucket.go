package backupjob

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/bucket"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
)

// spoolSize is how much of a bucket is on the node's disk at a time, unless one object is larger.
const spoolSize = 2 * storage.GiB

// FoundBucket has what the claim of a restored bucket needs.
type FoundBucket struct {
	Name       string `json:"name,omitempty"` // see bucket.FixedName
	MaxSize    int64  `json:"maxSize,omitempty"`
	MaxObjects int64  `json:"maxObjects,omitempty"`
}

func foundBucket(v backup.Volume) *FoundBucket {
	if v.Type != backup.TypeBucket {
		return nil
	}
	quota := bucket.QuotaOf(v.Parameters)
	found := &FoundBucket{MaxSize: int64(quota.Bytes), MaxObjects: quota.Objects}
	if name := v.Parameters[bucket.FixedName]; s3.CheckBucketName(name) == nil {
		found.Name = name
	}
	return found
}

// withBucket uses only the claim's own key.
func (j *job) withBucket(do func(s3.Client) error) error {
	read := func(dir, name string) string {
		text, _ := os.ReadFile(j.path(dir, name)) // the check below covers those that are required
		return string(text)
	}
	name := read(BucketDir, "BUCKET_NAME")
	access := s3.Access{
		Endpoint: read(BucketDir, "AWS_ENDPOINT_URL"), CA: []byte(read(BucketDir, "ca.crt")),
		Key: s3.Key{ID: read(BucketKeyDir, "AWS_ACCESS_KEY_ID"), Secret: storage.NewSecret(read(BucketKeyDir, "AWS_SECRET_ACCESS_KEY"))},
	}
	if name == "" || access.Endpoint == "" || access.Key.ID == "" {
		return fault.New(fault.Precondition, "the Secret or the ConfigMap %s of the bucket is missing or incomplete: delete both, and the "+
			"operator writes them again", j.BucketAccess)
	}
	store, err := s3.Open(access)
	if err != nil {
		return err
	}
	defer store.Close()
	return do(store.Client(name))
}

// saveBucket is a backup.Producer. It stores no owner, so the repository never gets a key.
func (j *job) saveBucket(ctx context.Context, p backup.Production) (made backup.Produced, _ error) {
	err := j.withBucket(func(client s3.Client) error {
		settings, err := bucket.ReadSettings(ctx, client)
		if err != nil {
			return err
		}
		dir, err := os.MkdirTemp(j.path(ScratchDir), "bucket-")
		if err == nil {
			made, err = bucket.Source{Objects: client, Settings: settings, Dir: dir, Spool: spoolSize}.Save(ctx, p)
		}
		return err
	})
	return made, err
}

func (j *job) restoreBucket(ctx context.Context, b backup.Backup) error {
	settings, err := bucket.LoadSettings(ctx, j.repo, b.ID)
	if err != nil {
		return err
	}
	selection, err := bucket.Select(ctx, j.repo, b, "", j.path(ScratchDir))
	if err != nil {
		return err
	}
	defer selection.Close()
	return j.withBucket(func(client s3.Client) error {
		if err := settings.Prepare(ctx, client); err != nil {
			return err
		}
		existing, err := selection.Restore(ctx, client, j.logProgress)
		if err != nil {
			return err
		}
		var changes []string
		if existing > 0 {
			changes = append(changes, fmt.Sprintf("it kept %s that it had already, from an earlier attempt or as a retained bucket; "+
				"a claim with another name gets all of the backup's", plural.Count(int(existing), "object")))
		}
		if held := settings.DescribeHeld(); held != "" && !j.BucketRules {
			changes = append(changes, fmt.Sprintf("the bucket had %s, which only spec.claim.bucketRules restores", held))
		}
		omitted, err := settings.Apply(ctx, client, j.BucketRules)
		j.report.Message = strings.Join(append(changes, omitted...), "; ")
		return err
	})
}
