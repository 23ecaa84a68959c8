package bucket

import (
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
)

// Settings is the content of SettingsFile.
type Settings struct {
	Bucket    string                `json:"bucket"`
	Documents map[s3.Setting]string `json:"documents"`
	// Owner is nil in the backup of a Kubernetes tenant.
	Owner *Owner `json:"owner,omitempty"`
}

// Owner is an S3 user. Its caps are never stored.
type Owner struct {
	Name         string        `json:"name"`
	DisplayName  string        `json:"display_name"`
	Keys         []OwnerKey    `json:"keys"`
	MaxBuckets   int           `json:"max_buckets,omitempty"`
	QuotaBytes   storage.Bytes `json:"quota_bytes,omitempty"`
	QuotaObjects int64         `json:"quota_objects,omitempty"`
}

// OwnerKey is an s3.Key whose secret can be written.
type OwnerKey struct {
	ID     string `json:"access_key"`
	Secret string `json:"secret_key"`
}

// OwnerOf converts a user.
func OwnerOf(u s3.User) *Owner {
	o := &Owner{Name: u.Name, DisplayName: u.DisplayName, MaxBuckets: u.MaxBuckets, QuotaBytes: u.Quota.Bytes, QuotaObjects: u.Quota.Objects}
	for _, k := range u.Keys {
		o.Keys = append(o.Keys, OwnerKey{k.ID, k.Secret.Reveal()})
	}
	return o
}

// User is the inverse of OwnerOf.
func (o Owner) User() s3.User {
	u := s3.User{Name: o.Name, DisplayName: o.DisplayName, MaxBuckets: o.MaxBuckets}
	u.Quota = s3.Quota{Bytes: o.QuotaBytes, Objects: o.QuotaObjects}
	for _, k := range o.Keys {
		u.Keys = append(u.Keys, s3.Key{ID: k.ID, Secret: storage.NewSecret(k.Secret)})
	}
	return u
}

// The keys in backup.Volume.Parameters. The first two have the names that an ObjectBucketClaim uses for its quota.
const (
	MaxSize    = "maxSize"
	MaxObjects = "maxObjects"
	// FixedName is the spec.bucketName of a claim.
	FixedName = "bucketName"
)

// Parameters describes a quota for backup.Volume.
func Parameters(q s3.Quota) map[string]string {
	return map[string]string{MaxSize: strconv.FormatInt(int64(q.Bytes), 10), MaxObjects: strconv.FormatInt(q.Objects, 10)}
}

// QuotaOf is the inverse of Parameters. A value that cannot be parsed means unlimited.
func QuotaOf(parameters map[string]string) (q s3.Quota) {
	q.Bytes, _ = storage.ParseBytes(parameters[MaxSize])
	q.Objects, _ = strconv.ParseInt(parameters[MaxObjects], 10, 64)
	return q
}

// restorable returns the settings that a bucket gets after its objects, in their order. The policy is last, because it can deny the others.
func restorable() []s3.Setting {
	return []s3.Setting{s3.Versioning, s3.CORS, s3.BucketTags, s3.ObjectLock, s3.Lifecycle, s3.PublicAccessBlock, s3.Policy}
}

// ReadSettings returns a bucket's settings, without its owner.
func ReadSettings(ctx context.Context, c s3.Client) (Settings, error) {
	s := Settings{Bucket: c.Bucket, Documents: map[s3.Setting]string{}}
	for _, name := range append(restorable(), s3.Encryption) {
		document, err := c.Setting(ctx, name)
		if err != nil {
			return s, err
		}
		if document != "" {
			s.Documents[name] = document
		}
	}
	return s, nil
}

// LoadSettings returns the settings in a backup.
func LoadSettings(ctx context.Context, repo restic.Repository, id string) (s Settings, err error) {
	const maxSize = 16 << 20
	err = stream(ctx, func(ctx context.Context, to io.Writer) error { return repo.Dump(ctx, id, "/"+SettingsFile, to) },
		func(from io.Reader) error {
			text, err := io.ReadAll(io.LimitReader(from, maxSize))
			if err == nil && json.Unmarshal(text, &s) != nil { // its error could quote a key
				err = restic.Damaged("the bucket's settings in backup %.8s cannot be read", id)
			}
			return err
		})
	return s, err
}

// Held returns the settings that need a confirmation, because they publish, delete or lock objects. They may have been withdrawn since
// the backup.
func (s Settings) Held() (names []s3.Setting) {
	if policy := s.Documents[s3.Policy]; policy != "" && isPublic(policy) {
		names = append(names, s3.Policy)
	}
	if s.Documents[s3.Lifecycle] != "" {
		names = append(names, s3.Lifecycle)
	}
	if hasRetention(s.Documents[s3.ObjectLock]) {
		names = append(names, s3.ObjectLock)
	}
	return names
}

func hasRetention(objectLock string) bool { return strings.Contains(objectLock, "DefaultRetention") }

// HeldDocuments returns the texts of Held, by their names.
func (s Settings) HeldDocuments(bucket string) map[string]string {
	documents := map[string]string{}
	for _, name := range s.Held() {
		documents[string(name)] = s.documentFor(bucket, name)
	}
	return documents
}

// DescribeHeld returns a text such as "a public policy and lifecycle rules", or "".
func (s Settings) DescribeHeld() string {
	var parts []string
	for _, name := range s.Held() {
		parts = append(parts, map[s3.Setting]string{
			s3.Policy: "a public policy", s3.Lifecycle: "lifecycle rules", s3.ObjectLock: "a default retention",
		}[name])
	}
	return strings.Join(parts, " and ")
}

// isPublic is true unless each statement clearly denies, or names its users.
func isPublic(policy string) bool {
	type statement struct {
		Effect    string
		Principal any
	}
	var document struct{ Statement jsontext.Value }
	var list []statement
	if jsonv2.Unmarshal([]byte(policy), &document) != nil { // it refuses repeated names, of which the gateway may use any
		return true
	}
	if document.Statement.Kind() == '{' {
		document.Statement = slices.Concat([]byte("["), document.Statement, []byte("]"))
	}
	if jsonv2.Unmarshal(document.Statement, &list) != nil {
		return true
	}
	return slices.ContainsFunc(list, func(s statement) bool {
		return s.Effect != "Deny" && !namesUsers(s.Principal)
	})
}

// userARN excludes arn:aws:iam:::root, which means all users.
var userARN = regexp.MustCompile(`^arn:aws:iam::[^:*?]*:user/[^*?]+$`)

func namesUsers(principal any) bool {
	switch p := principal.(type) {
	case string:
		return userARN.MatchString(p)
	case []any:
		return !slices.ContainsFunc(p, func(one any) bool { return !namesUsers(one) })
	case map[string]any:
		return len(p) == 1 && namesUsers(p["AWS"])
	}
	return false
}

// documentFor makes a policy name the bucket that gets it.
func (s Settings) documentFor(bucket string, name s3.Setting) string {
	if name != s3.Policy {
		return s.Documents[name]
	}
	resource := regexp.MustCompile(`(arn:aws:s3:[^:"]*:[^:"]*:)` + regexp.QuoteMeta(strings.ToValidUTF8(s.Bucket, "")) + `(["/]|\\/)`)
	return resource.ReplaceAllString(s.Documents[name], "${1}"+bucket+"${2}")
}
