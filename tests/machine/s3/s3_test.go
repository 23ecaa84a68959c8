package s3

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"golang.org/x/sync/errgroup"
)

// TestS3 runs its cases in order on one cluster, whose gateway is added while the cluster runs.
func TestS3(t *testing.T) {
	b := newBed(t)
	b.refused(t, "holdfast up --data-dir "+b.dir+" --s3", "bucket", "list")
	b.must(t, "up", "--s3")
	b.refused(t, "there is no user to own", "bucket", "create", "files")
	b.user = b.newUser(t, "photos")
	b.refused(t, "user photos already exists", "bucket", "user", "create", "photos")
	for _, c := range []struct {
		name string
		run  func(*testing.T, *bed)
	}{
		{"the list tells what each bucket holds", testList},
		{"down --wipe lists the buckets", testWipeListsBuckets},
		{"the data of a replaced object stays for 30 minutes", testReplaced},
		{"a new user gets lines for aws and mc", testClientLines},
		{"large objects go up in parts", testMultipart},
		{"earlier versions stay", testVersions},
		{"locked objects stay", testLocks},
		{"a link lets others in for a while", testPresigned},
		{"all names come back page by page", testNames},
		{"objects are copied across buckets", testCopy},
		{"a quota holds", testQuota},
		{"keys end, and wrong ones are refused", testKeys},
		{"s3cmd and rclone keep a directory", testPrograms},
		// Run this before the tests that kill the gateway, because a killed gateway can leave a garbage collection shard locked for an hour
		// (rgw_gc_processor_max_time).
		{"a bucket with objects is deleted by its token alone", testDelete},
		{"no object is lost while gateways are killed", testKills},
		{"writes to a full pool wait", testFull},
		{"the status counts buckets, objects and bytes", testCounts},
		{"other machines speak TLS", testTLS},
		{"a certificate of a person's own", testOwnCertificate},
		{"a renewed certificate is served", testRenewedCertificate},
		{"the gateway comes and goes with the cluster", testLife},
		{"the gateway collects its garbage by itself", testGarbage},
	} {
		t.Run(c.name, func(t *testing.T) { c.run(t, b) })
	}
}

// bucket creates a bucket for the bed's user.
func (b *bed) bucket(t *testing.T, name string, args ...string) *string {
	t.Helper()
	b.must(t, append([]string{"bucket", "create", name, "--user", b.user.Name}, args...)...)
	return &name
}

func put(t *testing.T, c *s3.Client, bucket *string, key, body string) *s3.PutObjectOutput {
	t.Helper()
	out, err := c.PutObject(t.Context(), &s3.PutObjectInput{Bucket: bucket, Key: &key, Body: strings.NewReader(body)})
	must(t, err)
	return out
}

// get returns an object's content. An empty version selects the newest version.
func get(t *testing.T, c *s3.Client, bucket *string, key, version string) string {
	t.Helper()
	in := &s3.GetObjectInput{Bucket: bucket, Key: &key}
	if version != "" {
		in.VersionId = &version
	}
	out, err := c.GetObject(t.Context(), in)
	must(t, err)
	defer out.Body.Close()
	data, err := io.ReadAll(out.Body)
	must(t, err)
	return string(data)
}

// code returns the error code of a refusal by the gateway.
func code(err error) string {
	var refused smithy.APIError
	if errors.As(err, &refused) {
		return refused.ErrorCode()
	}
	return fmt.Sprint(err)
}

// number returns a count from an environment variable, or else the usual value. `make test-long` raises these counts.
func number(t *testing.T, variable string, usual int) int {
	t.Helper()
	text := os.Getenv(variable)
	if text == "" {
		return usual
	}
	n, err := strconv.Atoi(text)
	must(t, err)
	return n
}

// noise returns pseudo-random data that repeats only for the same seed.
func noise(seed uint64) io.Reader { return rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}) }

func testMultipart(t *testing.T, b *bed) {
	c, bucket := b.user.client(), b.bucket(t, "large")
	const part = 16 << 20
	parts := number(t, "HOLDFAST_S3_PARTS", 4)
	up, err := c.CreateMultipartUpload(t.Context(), &s3.CreateMultipartUploadInput{Bucket: bucket, Key: aws.String("film")})
	must(t, err)
	sent, whole := sha256.New(), noise(1)
	var done types.CompletedMultipartUpload
	for i := range parts {
		data := make([]byte, part)
		_, err := io.ReadFull(whole, data)
		must(t, err)
		sent.Write(data)
		n := int32(i + 1)
		out, err := c.UploadPart(t.Context(), &s3.UploadPartInput{
			Bucket: bucket, Key: up.Key, UploadId: up.UploadId, PartNumber: &n, Body: bytes.NewReader(data),
		})
		must(t, err)
		done.Parts = append(done.Parts, types.CompletedPart{ETag: out.ETag, PartNumber: &n})
	}
	_, err = c.CompleteMultipartUpload(t.Context(), &s3.CompleteMultipartUploadInput{
		Bucket: bucket, Key: up.Key, UploadId: up.UploadId, MultipartUpload: &done,
	})
	must(t, err)
	out, err := c.GetObject(t.Context(), &s3.GetObjectInput{Bucket: bucket, Key: up.Key})
	must(t, err)
	defer out.Body.Close()
	came := sha256.New()
	if n, err := io.Copy(came, out.Body); err != nil || n != int64(parts)*part || !bytes.Equal(came.Sum(nil), sent.Sum(nil)) {
		t.Errorf("%d bytes came back, another content or none: %v", n, err)
	}
}

func testVersions(t *testing.T, b *bed) {
	c, bucket := b.user.client(), b.bucket(t, "versions", "--versions")
	first := put(t, c, bucket, "letter", "one")
	put(t, c, bucket, "letter", "two")
	_, err := c.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: bucket, Key: aws.String("letter")})
	must(t, err)
	if _, err := c.GetObject(t.Context(), &s3.GetObjectInput{Bucket: bucket, Key: aws.String("letter")}); code(err) != "NoSuchKey" {
		t.Errorf("the deleted object: %v", err)
	}
	if got := get(t, c, bucket, "letter", *first.VersionId); got != "one" {
		t.Errorf("the first version is %q", got)
	}
}

func testLocks(t *testing.T, b *bed) {
	c, bucket := b.user.client(), b.bucket(t, "locked", "--object-lock")
	until := time.Now().Add(20 * time.Second)
	out, err := c.PutObject(t.Context(), &s3.PutObjectInput{
		Bucket: bucket, Key: aws.String("contract"), Body: strings.NewReader("signed"),
		ObjectLockMode: types.ObjectLockModeCompliance, ObjectLockRetainUntilDate: &until,
	})
	must(t, err)
	remove := func() error {
		_, err := c.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: bucket, Key: aws.String("contract"), VersionId: out.VersionId})
		return err
	}
	if err := remove(); time.Now().Before(until) && code(err) != "AccessDenied" {
		t.Errorf("a locked version: %v", err)
	}
	eventually(t, "the end of the lock", func() (bool, string) {
		err := remove()
		return err == nil, fmt.Sprint(err)
	})
}

func testPresigned(t *testing.T, b *bed) {
	c, bucket := b.user.client(), b.bucket(t, "shared")
	put(t, c, bucket, "사진 1.jpg", "a picture")
	link, err := s3.NewPresignClient(c).PresignGetObject(t.Context(), &s3.GetObjectInput{Bucket: bucket, Key: aws.String("사진 1.jpg")},
		s3.WithPresignExpires(time.Hour))
	must(t, err)
	fetch := func(url string) (int, string) {
		response, err := http.Get(url) //nolint:noctx // simulates a browser
		must(t, err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		must(t, err)
		return response.StatusCode, string(text)
	}
	if status, text := fetch(link.URL); status != http.StatusOK || text != "a picture" {
		t.Errorf("by the link: %d %s", status, text)
	}
	without, _, _ := strings.Cut(link.URL, "?")
	if status, text := fetch(without); status != http.StatusForbidden {
		t.Errorf("without the signature: %d %s", status, text)
	}
}

// testNames uses the unusual object names that users and programs come up with.
func testNames(t *testing.T, b *bed) {
	c, bucket := b.user.client(), b.bucket(t, "names")
	keys := map[string]bool{
		"한국어/파일 이름.txt": true, "a b+c%20#?&=": true, "../..": true, "/": true, "//x//": true, " ": true, "emoji 😀": true, "é": true,
		"e\u0301":       true,
		"<xml>&amp;\"'": true, strings.Repeat("k", 1024): true, "back\\slash": true, "tab\tkey": true,
	}
	for i := range number(t, "HOLDFAST_S3_KEYS", 1500) {
		keys[fmt.Sprintf("many/%05d", i)] = true
	}
	var group errgroup.Group
	group.SetLimit(16)
	for key := range keys {
		group.Go(func() error {
			_, err := c.PutObject(t.Context(), &s3.PutObjectInput{Bucket: bucket, Key: &key, Body: strings.NewReader(key)})
			if err != nil {
				return fmt.Errorf("put %q: %w", key, err)
			}
			return nil
		})
	}
	must(t, group.Wait())
	pages := s3.NewListObjectsV2Paginator(c, &s3.ListObjectsV2Input{Bucket: bucket})
	left, last, count := keys, "", 0
	for pages.HasMorePages() {
		page, err := pages.NextPage(t.Context())
		must(t, err)
		count++
		for _, o := range page.Contents {
			if !left[*o.Key] || *o.Key <= last {
				t.Fatalf("page %d has %q after %q: it is unknown, comes again, or is out of order", count, *o.Key, last)
			}
			delete(left, *o.Key)
			last = *o.Key
		}
	}
	if len(left) > 0 || count < 2 {
		t.Errorf("%d pages lack %d names", count, len(left))
	}
	for _, key := range []string{"한국어/파일 이름.txt", "a b+c%20#?&=", "e\u0301"} {
		if got := get(t, c, bucket, key, ""); got != key {
			t.Errorf("%q holds %q", key, got)
		}
	}
}

func testCopy(t *testing.T, b *bed) {
	c, from, to := b.user.client(), b.bucket(t, "source"), b.bucket(t, "target")
	put(t, c, from, "file", "content")
	_, err := c.CopyObject(t.Context(), &s3.CopyObjectInput{Bucket: to, Key: aws.String("copy"), CopySource: aws.String(*from + "/file")})
	must(t, err)
	if got := get(t, c, to, "copy", ""); got != "content" {
		t.Errorf("the copy holds %q", got)
	}
}

func testQuota(t *testing.T, b *bed) {
	c, bucket := b.user.client(), b.bucket(t, "small", "--quota", "1MiB", "--quota-objects", "3")
	put(t, c, bucket, "first", "fits")
	_, err := c.PutObject(t.Context(), &s3.PutObjectInput{Bucket: bucket, Key: aws.String("big"), Body: bytes.NewReader(make([]byte, 2<<20))})
	if code(err) != "QuotaExceeded" {
		t.Errorf("an object above the quota: %v", err)
	}
	if out := b.must(t, "bucket", "show", *bucket); !strings.Contains(out, "1 MiB, 3 objects") {
		t.Errorf("the quota is not shown: %s", out)
	}
	other := b.newUser(t, "guest", "--quota-objects", "1")
	b.must(t, "bucket", "create", "guests", "--user", "guest")
	put(t, other.client(), aws.String("guests"), "first", "fits")
	if _, err := other.client().PutObject(t.Context(), &s3.PutObjectInput{
		Bucket: aws.String("guests"), Key: aws.String("second"), Body: strings.NewReader("x"),
	}); code(err) != "QuotaExceeded" {
		t.Errorf("an object above the user's quota: %v", err)
	}
}

func testKeys(t *testing.T, b *bed) {
	u := b.newUser(t, "keys")
	list := func(u user) string {
		_, err := u.client().ListBuckets(t.Context(), &s3.ListBucketsInput{})
		return code(err)
	}
	wrong := u
	wrong.SecretKey += "x"
	if got := list(wrong); got != "SignatureDoesNotMatch" {
		t.Errorf("a wrong secret: %s", got)
	}
	if _, err := u.client().ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: aws.String("names")}); code(err) != "AccessDenied" {
		t.Errorf("another user's bucket: %v", err)
	}
	rotate := func(args ...string) (next user) {
		out := b.must(t, append([]string{"bucket", "user", "rotate", "keys", "-o", "json"}, args...)...)
		must(t, jsonInto(out, &next))
		return next
	}
	second := rotate("--keep-old")
	if a, b := list(u), list(second); a != "<nil>" || b != "<nil>" {
		t.Errorf("with --keep-old: the old key %s, the new one %s", a, b)
	}
	third := rotate()
	if a, b, c := list(u), list(second), list(third); a != "InvalidAccessKeyId" || b != "InvalidAccessKeyId" || c != "<nil>" {
		t.Errorf("after a rotation: %s, %s, %s", a, b, c)
	}
	if out := b.must(t, "bucket", "user", "list"); strings.Contains(out, third.SecretKey) || strings.Contains(out, "holdfast-admin") {
		t.Errorf("the list has a secret, or the administrator: %s", out)
	}
	b.must(t, "bucket", "user", "delete", "keys")
	b.refused(t, "there is no such user", "bucket", "user", "rotate", "keys")
	b.refused(t, "delete them first", "bucket", "user", "delete", b.user.Name)
}

// testPrograms runs the lines that `bucket user create` prints, and backs up a directory.
func testPrograms(t *testing.T, b *bed) {
	b.bucket(t, "backup")
	out := b.must(t, "bucket", "user", "rotate", b.user.Name, "--keep-old")
	var export string
	lines := map[string]string{}
	for line := range strings.Lines(out) {
		name, _, _ := strings.Cut(line, " ")
		lines[name] = strings.TrimSpace(line)
		if name == "export" {
			export = line
		}
	}
	shell := func(line string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-c", export+line)
		cmd.Env = b.user.environment(t)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}
		return string(out)
	}
	for _, program := range []string{"s3cmd", "rclone"} {
		if out := shell(lines[program]); !strings.Contains(out, "backup") {
			t.Errorf("%s lists no bucket: %s", lines[program], out)
		}
	}
	dir, back := t.TempDir(), t.TempDir()
	must(t, os.MkdirAll(filepath.Join(dir, "a/한글"), 0o755))
	for name, size := range map[string]int{"empty": 0, "a/small": 100, "a/한글/큰 파일": 20 << 20} {
		data := make([]byte, size)
		_, _ = io.ReadFull(noise(uint64(size)), data)
		must(t, os.WriteFile(filepath.Join(dir, name), data, 0o644))
	}
	with, _ := strings.CutSuffix(lines["s3cmd"], " ls")
	shell(with + " sync --no-progress " + dir + "/ s3://backup/s3cmd/")
	shell(strings.Replace(lines["rclone"], "lsd :s3:", "sync :s3:backup/s3cmd "+back, 1))
	if out, err := exec.CommandContext(t.Context(), "diff", "-r", dir, back).CombinedOutput(); err != nil {
		t.Errorf("what came back differs: %s", out)
	}
	shell(strings.Replace(lines["rclone"], "lsd :s3:", "sync "+dir+" :s3:backup/rclone", 1))
	store, err := minio.New(strings.TrimPrefix(b.user.Endpoint, "http://"), &minio.Options{
		Creds: credentials.NewStaticV4(b.user.AccessKey, b.user.SecretKey, ""),
	})
	must(t, err)
	seen := 0
	for o := range store.ListObjects(t.Context(), "backup", minio.ListObjectsOptions{Prefix: "rclone/", Recursive: true}) {
		must(t, o.Err)
		seen++
	}
	if seen != 3 {
		t.Errorf("minio-go lists %d objects", seen)
	}
	_, err = store.FPutObject(t.Context(), "backup", "minio", filepath.Join(dir, "a/한글/큰 파일"), minio.PutObjectOptions{PartSize: 5 << 20})
	must(t, err)
	if is, err := store.StatObject(t.Context(), "backup", "minio", minio.StatObjectOptions{}); err != nil || is.Size != 20<<20 {
		t.Errorf("minio-go finds %d bytes, %v", is.Size, err)
	}
}
