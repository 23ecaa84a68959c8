package s3

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"golang.org/x/sync/errgroup"
)

const (
	publicPolicy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject",` +
		`"Resource":"arn:aws:s3:::photos/*"}]}`
	guestPolicy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam:::user/guest"},` +
		`"Action":"s3:PutObject","Resource":"arn:aws:s3:::inbox/*"}]}`
)

// fire is a cluster that is backed up, wiped and restored.
type fire struct {
	*bed

	repository, password string
	photos               map[string]string // see contents
}

func TestBucketsSurviveTheLossOfTheCluster(t *testing.T) {
	f := &fire{bed: newBackupBed(t), repository: filepath.Join(t.TempDir(), "repository")}
	for _, c := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"a foreign client fills buckets", f.fill},
		{"the schedule backs them up", f.protect},
		{"a later backup reads what has changed", f.change},
		{"a killed backup leaves nothing", f.killBackup},
		{"restic alone reads the objects", f.readWithRestic},
		{"single objects return, and none is overwritten", f.restoreParts},
		{"an interrupted restore is reported and continued", f.killRestore},
		{"a new cluster gets the buckets and the old keys", f.restoreAll},
		{"rules return after a confirmation", f.restoreRules},
		{"an existing user is not taken over", f.keepUser},
	} {
		if !t.Run(c.name, c.run) {
			return
		}
	}
}

func randomBytes(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.Read(data)
	return data
}

// contents describes each object as a client sees it.
func contents(t *testing.T, c *s3.Client, bucket string) map[string]string {
	t.Helper()
	all := map[string]string{}
	for in := (&s3.ListObjectsInput{Bucket: &bucket, EncodingType: types.EncodingTypeUrl}); ; {
		page, err := c.ListObjects(t.Context(), in)
		must(t, err)
		for _, listed := range page.Contents {
			key, err := url.QueryUnescape(*listed.Key)
			must(t, err)
			o, err := c.GetObject(t.Context(), &s3.GetObjectInput{Bucket: &bucket, Key: &key})
			must(t, err)
			sum := sha256.New()
			_, err = io.Copy(sum, o.Body)
			must(t, err)
			tags := map[string]string{}
			if aws.ToInt32(o.TagCount) > 0 {
				set, err := c.GetObjectTagging(t.Context(), &s3.GetObjectTaggingInput{Bucket: &bucket, Key: &key})
				must(t, err)
				for _, tag := range set.TagSet {
					tags[*tag.Key] = *tag.Value
				}
			}
			all[key], in.Marker = fmt.Sprintf("%x %q %q %q %q %q", sum.Sum(nil), aws.ToString(o.ContentType), aws.ToString(o.ContentEncoding),
				aws.ToString(o.CacheControl), o.Metadata, tags), &key
		}
		if !aws.ToBool(page.IsTruncated) {
			return all
		}
	}
}

func (f *fire) wantContents(t *testing.T, bucket string, want map[string]string) {
	t.Helper()
	got := contents(t, f.user.client(), bucket)
	for key := range want {
		if got[key] != want[key] {
			t.Errorf("object %q of %s is %s, and should be %s", key, bucket, got[key], want[key])
		}
	}
	if len(got) != len(want) {
		t.Errorf("bucket %s has %d objects instead of %d", bucket, len(got), len(want))
	}
}

func (f *fire) wantOutput(t *testing.T, want string, args ...string) string {
	t.Helper()
	out := f.must(t, args...)
	if !strings.Contains(out, want) {
		t.Errorf("holdfast %s: want %q in:\n%s", strings.Join(args, " "), want, out)
	}
	return out
}

func (f *fire) fill(t *testing.T) {
	f.user = f.newUser(t, "family", "--quota", "5GiB")
	c, ctx, photos := f.user.client(), t.Context(), new("photos")
	f.must(t, "bucket", "create", "photos", "--versions", "--quota", "2GiB")
	f.must(t, "bucket", "create", "inbox")
	var group errgroup.Group
	group.SetLimit(8)
	keys := []string{
		"a", "a/b", "a//b", "../x", "dir/", "dir/file", strings.Repeat("k", 1024), "a b+c%20&<?#>", "한글/사진.jpg", "line\nbreak", "bell\a",
	}
	for i := range 1100 { // more than one page of a listing
		keys = append(keys, fmt.Sprintf("many/%04d", i))
	}
	for _, key := range keys {
		group.Go(func() error {
			_, err := c.PutObject(ctx, &s3.PutObjectInput{Bucket: photos, Key: &key, Body: strings.NewReader("data of " + key)})
			return err
		})
	}
	must(t, group.Wait())
	var packed bytes.Buffer
	must(t, gzip.NewWriter(&packed).Close())
	_, err := c.PutObject(ctx, &s3.PutObjectInput{
		Bucket: photos, Key: new("page.html"), Body: bytes.NewReader(packed.Bytes()), ContentType: new("text/html; charset=utf-8"),
		ContentEncoding: new("gzip"), CacheControl: new("max-age=60"), Metadata: map[string]string{"camera-model": "X 100", "under_score": "1"},
		Tagging: new("year=2026&place=New%20York%2BBoston"),
	})
	must(t, err)
	put(t, c, new("photos"), "empty", "")
	uploadInParts(t, c, "video.mp4", 9, 8<<20)
	uploadInParts(t, c, "clip.mp4", 2, 5<<20)
	_, err = c.PutBucketPolicy(ctx, &s3.PutBucketPolicyInput{Bucket: photos, Policy: new(publicPolicy)})
	must(t, err)
	_, err = c.PutBucketPolicy(ctx, &s3.PutBucketPolicyInput{Bucket: new("inbox"), Policy: new(guestPolicy)})
	must(t, err)
	put(t, f.newUser(t, "guest").client(), new("inbox"), "letter", "the owner of the bucket cannot read this")
	for setting, document := range map[string]string{
		"setcors": `<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>https://example.org</AllowedOrigin>` +
			`</CORSRule></CORSConfiguration>`,
		"setlifecycle": `<LifecycleConfiguration><Rule><ID>old</ID><Prefix>tmp/</Prefix><Status>Enabled</Status>` +
			`<Expiration><Days>30</Days></Expiration></Rule></LifecycleConfiguration>`,
	} { // the SDK no longer sends the checksum that Ceph 16 requires for these
		file, host := filepath.Join(t.TempDir(), "document"), strings.TrimPrefix(f.user.Endpoint, "http://")
		must(t, os.WriteFile(file, []byte(document), 0o600))
		cmd := exec.CommandContext(ctx, "s3cmd", "--no-ssl", "--host", host, "--host-bucket", host, setting, file, "s3://photos")
		cmd.Env = f.user.environment(t)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
}

func uploadInParts(t *testing.T, c *s3.Client, key string, parts, size int) {
	t.Helper()
	upload, err := c.CreateMultipartUpload(t.Context(), &s3.CreateMultipartUploadInput{
		Bucket: new("photos"), Key: &key, ContentType: new("video/mp4"), Metadata: map[string]string{"length": "long"},
		Tagging: new("kind=video"),
	})
	must(t, err)
	var list types.CompletedMultipartUpload
	for i := range int32(parts) {
		part, err := c.UploadPart(t.Context(), &s3.UploadPartInput{
			Bucket: upload.Bucket, Key: &key, UploadId: upload.UploadId, PartNumber: new(i + 1), Body: bytes.NewReader(randomBytes(size)),
		})
		must(t, err)
		list.Parts = append(list.Parts, types.CompletedPart{ETag: part.ETag, PartNumber: new(i + 1)})
	}
	_, err = c.CompleteMultipartUpload(t.Context(), &s3.CompleteMultipartUploadInput{
		Bucket: upload.Bucket, Key: &key, UploadId: upload.UploadId, MultipartUpload: &list,
	})
	must(t, err)
}

func (f *fire) awaitStatus(t *testing.T, text string, isWanted bool) {
	t.Helper()
	eventually(t, fmt.Sprintf("%q in the status to be %v", text, isWanted), func() (bool, string) {
		out, _ := f.run("status")
		return strings.Contains(out, text) == isWanted && strings.Contains(out, "buckets with"), out
	})
}

func (f *fire) protect(t *testing.T) {
	f.awaitStatus(t, "no backup of 2 buckets: inbox, photos", true)
	var added struct {
		Password string `json:"password"`
	}
	f.must(t, "backup", "target", "add", "usb", f.repository)
	must(t, jsonInto(f.must(t, "backup", "target", "password", "usb", "-o", "json"), &added))
	f.password = added.Password
	f.refused(t, "no such bucket", "bucket", "protect", "missing", "--backups", "yearly=3")
	for _, name := range []string{"photos", "inbox"} {
		f.wantOutput(t, "older versions of objects", "bucket", "protect", name, "--backups", "yearly=3", "--to", "usb")
	}
	f.awaitStatus(t, "no backup of", false)
	f.wantOutput(t, "passed", "backup", "test", "usb")
}

func (f *fire) change(t *testing.T) {
	c := f.user.client()
	put(t, c, new("photos"), "many/0001", "DATA of many/0001")
	_, err := c.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: new("photos"), Key: new("many/0002")})
	must(t, err)
	_, err = c.PutObjectTagging(t.Context(), &s3.PutObjectTaggingInput{
		Bucket: new("photos"), Key: new("many/0003"), Tagging: &types.Tagging{TagSet: []types.Tag{{Key: new("late"), Value: new("")}}},
	})
	must(t, err)
	f.photos = contents(t, c, "photos")
	out := f.must(t, "backup", "run", "photos", "-o", "json")
	if want := fmt.Sprintf(`"unchanged": %d,`, len(f.photos)-1); !strings.Contains(out, want) || strings.Contains(out, f.user.SecretKey) {
		t.Errorf("want %s and no key:\n%s", want, out)
	}
	f.wantOutput(t, "/dir/file", "backup", "files", "photos", "dir")
	f.wantOutput(t, "/many/0002", "backup", "find", "photos", "0002")
	f.wantOutput(t, "odd-keys", "backup", "find", "photos", "a//b")
}

// killWhen kills the supervisor during a command, and starts it again.
func (f *fire) killWhen(t *testing.T, isTime func() bool, args ...string) {
	t.Helper()
	pid := f.supervisor(t)
	cmd := exec.CommandContext(t.Context(), f.holdfast, append(args, "--data-dir", f.dir)...)
	must(t, cmd.Start())
	within(t, killPatience, "the moment for the kill", func() (bool, string) { return isTime(), "" })
	must(t, syscall.Kill(pid, syscall.SIGKILL))
	if cmd.Wait() == nil {
		t.Fatal("the command has succeeded")
	}
	f.must(t, "up")
}

func (f *fire) isMounted() bool {
	mounts, _ := os.ReadFile("/proc/self/mounts")
	return strings.Contains(string(mounts), f.dir+"/backup-work")
}

func (f *fire) killBackup(t *testing.T) {
	f.must(t, "bucket", "protect", "inbox", "--bandwidth-limit", "16KiB/s")
	put(t, f.user.client(), new("inbox"), "slow", string(randomBytes(1<<20)))
	f.killWhen(t, f.isMounted, "backup", "run", "inbox")
	f.must(t, "bucket", "protect", "inbox", "--bandwidth-limit", "none")
	f.must(t, "backup", "run", "inbox")
	if left, _ := filepath.Glob(filepath.Join(f.dir, "backup-work", "mounts", "*")); len(left) > 0 || f.isMounted() {
		t.Errorf("left behind: %q", left)
	}
}

func (f *fire) readWithRestic(t *testing.T) {
	into := filepath.Join(t.TempDir(), "inside")
	cmd := exec.CommandContext(t.Context(), "restic", "--no-cache", "restore", "latest", "--tag", "volume=photos,complete", "--target", into)
	cmd.Env = append(os.Environ(), "RESTIC_REPOSITORY="+f.repository, "RESTIC_PASSWORD="+f.password)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, key := range []string{"a/b", "한글/사진.jpg", "many/0000"} {
		if data, err := os.ReadFile(filepath.Join(into, "data", key)); string(data) != "data of "+key {
			t.Errorf("%s: %q, %v", key, data, err)
		}
	}
	if top, _ := filepath.Glob(filepath.Join(into, "*")); len(top) != 3 {
		t.Errorf("want the data, the list and the settings: %q", top)
	}
}

func (f *fire) restoreParts(t *testing.T) {
	c := f.user.client()
	f.refused(t, "overwrites nothing", "backup", "restore", "photos")
	f.refused(t, "no such path", "backup", "restore", "photos", "--path", "nothing")
	into := t.TempDir()
	f.wantOutput(t, "leaves out 1 object", "backup", "restore", "photos", "--path", "a/", "--into", into)
	f.must(t, "backup", "restore", "photos", "--path", "a//b", "--into", into)
	if data, err := os.ReadFile(filepath.Join(into, "b")); string(data) != "data of a//b" {
		t.Errorf("the file has %q: %v", data, err)
	}
	put(t, c, new("photos"), "a/b", "newer")
	for _, key := range []string{"a//b", "video.mp4"} {
		_, err := c.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: new("photos"), Key: &key})
		must(t, err)
	}
	want := maps.Clone(f.photos)
	want["a/b"] = contents(t, c, "photos")["a/b"]
	f.wantOutput(t, "1 more existed", "backup", "restore", "photos", "--path", "a/")
	f.must(t, "backup", "restore", "photos", "--path", "video.mp4")
	f.wantContents(t, "photos", want)
	f.must(t, "backup", "restore", "photos", "--path", "dir", "--as", "part")
	f.wantContents(t, "part", map[string]string{"dir/": want["dir/"], "dir/file": want["dir/file"]})
}

func (f *fire) killRestore(t *testing.T) {
	c := f.user.client()
	f.killWhen(t, func() bool {
		_, err := c.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: new("copy"), Key: new("a/b")})
		return err == nil
	}, "backup", "restore", "photos", "--as", "copy")
	f.awaitStatus(t, "bucket copy is incomplete", true)
	f.refused(t, "incomplete", "backup", "run", "copy")
	f.must(t, "backup", "restore", "photos", "--as", "copy")
	f.wantContents(t, "copy", f.photos)
	f.awaitStatus(t, "incomplete", false)
}

func (f *fire) newCluster(t *testing.T) {
	t.Helper()
	f.must(t, "down", "--wipe", "--yes", "--force")
	f.must(t, backupCluster()...)
	file := filepath.Join(t.TempDir(), "password")
	must(t, os.WriteFile(file, []byte(f.password), 0o600))
	f.must(t, "backup", "target", "add", "usb", f.repository, "--password-file", file)
	f.user.Endpoint = f.status(t).URL
}

func (f *fire) isPublic(t *testing.T, bucket string) bool {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, f.user.Endpoint+"/"+bucket+"/a", nil)
	must(t, err)
	response, err := http.DefaultClient.Do(request)
	must(t, err)
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

func (f *fire) restoreAll(t *testing.T) {
	f.newCluster(t)
	f.refused(t, "--as", "backup", "restore", "photos", "--path", "dir/file")
	f.wantOutput(t, "arn:aws:s3:::photos/*", "backup", "restore", "--all", "--dry-run")
	if out := f.must(t, "bucket", "user", "list"); strings.Contains(out, "family") {
		t.Errorf("the dry run has created a user:\n%s", out)
	}
	if out := f.wantOutput(t, f.user.AccessKey, "backup", "restore", "--all"); strings.Contains(out, f.user.SecretKey) {
		t.Error("the secret key was printed")
	}
	f.wantContents(t, "photos", f.photos)
	c, ctx, photos := f.user.client(), t.Context(), new("photos")
	if inbox := contents(t, c, "inbox"); len(inbox) != 2 {
		t.Errorf("the inbox has %q", inbox)
	}
	versioning, err := c.GetBucketVersioning(ctx, &s3.GetBucketVersioningInput{Bucket: photos})
	must(t, err)
	cors, err := c.GetBucketCors(ctx, &s3.GetBucketCorsInput{Bucket: photos})
	must(t, err)
	policy, err := c.GetBucketPolicy(ctx, &s3.GetBucketPolicyInput{Bucket: new("inbox")})
	must(t, err)
	if versioning.Status != types.BucketVersioningStatusEnabled || len(cors.CORSRules) != 1 || *policy.Policy != guestPolicy {
		t.Errorf("versioning %s, CORS %v, policy %s", versioning.Status, cors.CORSRules, *policy.Policy)
	}
	if _, err := c.GetBucketLifecycleConfiguration(ctx, &s3.GetBucketLifecycleConfigurationInput{Bucket: photos}); err == nil ||
		f.isPublic(t, "photos") {
		t.Error("a rule has returned without a confirmation")
	}
	f.wantOutput(t, "2 GiB", "bucket", "show", "photos")
	f.wantOutput(t, "5 GiB", "bucket", "user", "list")
	f.wantOutput(t, "yearly=3", "backup", "status")
	f.wantOutput(t, "left unchanged", "backup", "restore", "--all")
	logs, _ := filepath.Glob(filepath.Join(f.dir, "log", "*.log"))
	for _, name := range logs {
		if text, _ := os.ReadFile(name); bytes.Contains(text, []byte(f.user.SecretKey)) || bytes.Contains(text, []byte("secret-key=")) {
			t.Errorf("%s has a secret key", name)
		}
	}
}

func (f *fire) restoreRules(t *testing.T) {
	f.must(t, "backup", "restore", "--all", "--bucket-rules")
	rules, err := f.user.client().GetBucketLifecycleConfiguration(t.Context(), &s3.GetBucketLifecycleConfigurationInput{Bucket: new("photos")})
	must(t, err)
	f.must(t, "backup", "restore", "photos", "--as", "other", "--path", "a", "--bucket-rules")
	if len(rules.Rules) != 1 || !f.isPublic(t, "photos") || !f.isPublic(t, "other") {
		t.Errorf("the lifecycle rules are %v, or the policy is missing", rules.Rules)
	}
}

func (f *fire) keepUser(t *testing.T) {
	f.newCluster(t)
	stranger := f.newUser(t, "family")
	f.refused(t, "--owner", "backup", "restore", "inbox", "--id", f.newestBackup(t, "inbox"))
	f.refused(t, "own S3 user", "backup", "restore", "inbox", "--id", f.newestBackup(t, "inbox"), "--owner", "holdfast-admin")
	f.must(t, "bucket", "create", "photos")
	f.refused(t, "someone else", "backup", "restore", "photos", "--id", f.newestBackup(t, "photos"), "--path", "/")
	f.must(t, "bucket", "delete", "photos")
	f.must(t, "bucket", "user", "delete", "family")
	f.wantOutput(t, "none of its old keys", "backup", "restore", "inbox", "--id", f.newestBackup(t, "inbox"), "--new-keys")
	for _, u := range []user{f.user, stranger} {
		if _, err := u.client().HeadBucket(t.Context(), &s3.HeadBucketInput{Bucket: new("inbox")}); err == nil {
			t.Errorf("the key %s works", u.AccessKey)
		}
	}
}

func (f *fire) newestBackup(t *testing.T, name string) string {
	t.Helper()
	var list []struct {
		ID string `json:"id"`
	}
	must(t, jsonInto(f.must(t, "backup", "list", name, "-o", "json"), &list))
	return list[len(list)-1].ID
}

const killPatience = time.Minute // within then looks ten times a second

// backupCluster has the CSI services, which backups need.
func backupCluster() []string { return []string{"up", "--osd-size", "8GiB", "--s3"} }

func newBackupBed(t testing.TB) *bed { return startBed(t, backupCluster()) }

// supervisor returns the ID of the process that listens on the supervisor's socket.
func (b *bed) supervisor(t testing.TB) int {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	must(t, err)
	defer syscall.Close(fd)
	must(t, syscall.Connect(fd, &syscall.SockaddrUnix{Name: filepath.Join(b.dir, "run", "api.sock")}))
	peer, err := syscall.GetsockoptUcred(fd, syscall.SOL_SOCKET, syscall.SO_PEERCRED)
	must(t, err)
	return int(peer.Pid)
}
