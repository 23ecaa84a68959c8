package s3

import (
	"crypto/md5"
	"encoding/base64"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

func TestBucketsWithSettingsAndDamageAreRestored(t *testing.T) {
	f := &fire{bed: newBackupBed(t)}
	f.user = f.newUser(t, "family")
	f.must(t, "backup", "target", "add", "usb", filepath.Join(t.TempDir(), "repository"))
	t.Run("a deleted object returns while versioning is suspended", f.restoreSuspended)
	t.Run("a policy does not stop a restore", f.restoreDespitePolicy)
	t.Run("the protections return", f.restoreProtections)
	t.Run("a killed restore leaves no upload", f.killUpload)
	t.Run("a bucket without its index is reported", f.loseIndex)
}

// request is for the settings whose checksum the SDK no longer sends.
func (f *fire) request(t *testing.T, method, path, body string) (status int, response string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, f.user.Endpoint+"/"+path, strings.NewReader(body))
	must(t, err)
	sum := md5.Sum([]byte(body))
	request.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	request.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	key := aws.Credentials{AccessKeyID: f.user.AccessKey, SecretAccessKey: f.user.SecretKey}
	must(t, v4.NewSigner().SignHTTP(t.Context(), key, request, "UNSIGNED-PAYLOAD", "s3", "us-east-1", time.Now()))
	got, err := http.DefaultClient.Do(request)
	must(t, err)
	defer got.Body.Close()
	text, err := io.ReadAll(got.Body)
	must(t, err)
	return got.StatusCode, string(text)
}

func (f *fire) mustRequest(t *testing.T, method, path, body string) string {
	t.Helper()
	status, response := f.request(t, method, path, body)
	if status >= http.StatusMultipleChoices {
		t.Fatalf("%s %s: %d %s", method, path, status, response)
	}
	return response
}

func (f *fire) wantSetting(t *testing.T, path, text string, isWanted bool) {
	t.Helper()
	if _, got := f.request(t, http.MethodGet, path, ""); strings.Contains(got, text) != isWanted {
		t.Errorf("want %q in %s to be %v: %s", text, path, isWanted, got)
	}
}

// fillPhotos creates a bucket with one object for each way of writing: from memory, as a stream, and in parts.
func (f *fire) fillPhotos(t *testing.T, flags ...string) {
	t.Helper()
	if out, err := f.run("bucket", "delete", "photos", "--dry-run"); err == nil {
		_, token, _ := strings.Cut(out, "--token ")
		f.must(t, "bucket", "delete", "photos", "--token", strings.Fields(token)[0])
	}
	f.must(t, append([]string{"bucket", "create", "photos"}, flags...)...)
	c := f.user.client()
	put(t, c, new("photos"), "small", "text")
	put(t, c, new("photos"), "empty", "")
	put(t, c, new("photos"), "large", string(randomBytes(3<<20)))
	uploadInParts(t, c, "video", 9, 8<<20)
	f.photos = contents(t, c, "photos")
}

func (f *fire) deleteAndRestorePhotos(t *testing.T) {
	t.Helper()
	for key := range f.photos {
		f.mustRequest(t, http.MethodDelete, "photos/"+key, "")
	}
	f.wantOutput(t, "restored 4 objects", "backup", "restore", "photos", "--path", "/", "--id", f.newestBackup(t, "photos"))
	f.wantContents(t, "photos", f.photos)
}

func (f *fire) restoreSuspended(t *testing.T) {
	f.fillPhotos(t, "--versions")
	f.must(t, "backup", "run", "photos")
	f.mustRequest(t, http.MethodPut, "photos?versioning=", "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>")
	f.deleteAndRestorePhotos(t)
	f.wantOutput(t, "4 more existed", "backup", "restore", "photos", "--path", "/")
}

func (f *fire) restoreDespitePolicy(t *testing.T) {
	f.fillPhotos(t)
	f.mustRequest(t, http.MethodPut, "photos?lifecycle=", `<LifecycleConfiguration><Rule><ID>old</ID><Prefix>tmp/</Prefix>`+
		`<Status>Enabled</Status><Expiration><Days>30</Days></Expiration></Rule></LifecycleConfiguration>`)
	f.mustRequest(t, http.MethodPut, "photos?policy=", `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*","Action":`+
		`["s3:PutObject","s3:PutLifecycleConfiguration","s3:ListBucketMultipartUploads"],`+
		`"Resource":["arn:aws:s3:::photos","arn:aws:s3:::photos/*"]}]}`)
	f.must(t, "backup", "run", "photos")
	f.deleteAndRestorePhotos(t)
	for name, flags := range map[string][]string{"at-once": {"--bucket-rules"}, "later": nil} {
		restore := []string{"backup", "restore", "photos", "--id", f.newestBackup(t, "photos"), "--as", name}
		f.must(t, append(restore, flags...)...)
		f.must(t, append(restore, "--bucket-rules")...)
		f.wantSetting(t, name+"?lifecycle=", "<Days>30<", true)
		if status, _ := f.request(t, http.MethodPut, name+"/new", "text"); status != http.StatusForbidden {
			t.Errorf("the policy of %s does not deny a write: %d", name, status)
		}
	}
}

func (f *fire) restoreProtections(t *testing.T) {
	f.must(t, "bucket", "create", "records", "--object-lock")
	put(t, f.user.client(), new("records"), "a", "text")
	f.mustRequest(t, http.MethodPut, "records?object-lock=", `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>`+
		`<DefaultRetention><Mode>GOVERNANCE</Mode><Days>7</Days></DefaultRetention></Rule></ObjectLockConfiguration>`)
	f.mustRequest(t, http.MethodPut, "records?policy=", strings.ReplaceAll(publicPolicy, "photos", "records"))
	f.mustRequest(t, http.MethodPut, "records?publicAccessBlock=", `<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls>`+
		`<BlockPublicPolicy>true</BlockPublicPolicy></PublicAccessBlockConfiguration>`)
	block := f.mustRequest(t, http.MethodGet, "records?publicAccessBlock=", "")
	f.must(t, "backup", "run", "records")
	f.wantOutput(t, "a default retention", "backup", "restore", "records", "--as", "second")
	f.wantSetting(t, "second?publicAccessBlock=", block, true)
	f.wantSetting(t, "second?object-lock=", "<Days>", false)
	f.must(t, "backup", "restore", "records", "--as", "second", "--bucket-rules")
	f.wantSetting(t, "second?publicAccessBlock=", block, true)
	f.wantSetting(t, "second?object-lock=", "<Days>7<", true)
	f.wantSetting(t, "second?policy=", "second/*", true)
}

func (f *fire) uploads(t *testing.T, bucket string) (list []string, hasParts bool) {
	t.Helper()
	c := f.user.client()
	found, err := c.ListMultipartUploads(t.Context(), &s3.ListMultipartUploadsInput{Bucket: &bucket})
	if err != nil { // the bucket does not exist yet
		return nil, false
	}
	for _, u := range found.Uploads {
		parts, err := c.ListParts(t.Context(), &s3.ListPartsInput{Bucket: &bucket, Key: u.Key, UploadId: u.UploadId})
		list, hasParts = append(list, *u.UploadId), hasParts || err == nil && len(parts.Parts) > 0
	}
	return list, hasParts
}

func (f *fire) killUpload(t *testing.T) {
	f.fillPhotos(t)
	c := f.user.client()
	uploadInParts(t, c, "film 1&2", 25, 8<<20)
	f.must(t, "backup", "run", "photos")
	restore := []string{"backup", "restore", "photos", "--id", f.newestBackup(t, "photos"), "--as", "killed"}
	f.killWhen(t, func() bool { _, hasParts := f.uploads(t, "killed"); return hasParts }, restore...)
	if _, hasParts := f.uploads(t, "killed"); !hasParts {
		t.Fatal("the kill has left no upload, so the test proves nothing")
	}
	foreign, err := c.CreateMultipartUpload(t.Context(), &s3.CreateMultipartUploadInput{Bucket: new("killed"), Key: new("film 1&2")})
	must(t, err)
	f.must(t, restore...)
	f.wantContents(t, "killed", contents(t, c, "photos"))
	if left, _ := f.uploads(t, "killed"); !slices.Equal(left, []string{*foreign.UploadId}) {
		t.Errorf("the uploads are %q, want only %s", left, *foreign.UploadId)
	}
}

func (f *fire) loseIndex(t *testing.T) {
	f.must(t, "bucket", "create", "letters")
	put(t, f.user.client(), new("letters"), "a", "text")
	f.must(t, "bucket", "protect", "letters", "--backups", "yearly=3")
	f.must(t, "backup", "run", "letters")
	_, token, _ := strings.Cut(f.must(t, "bucket", "delete", "letters", "--dry-run"), "--token ")
	id := strings.Fields(token)[0]
	changeShard := func(verb string) {
		cmd := exec.CommandContext(t.Context(), "rados", "-c", filepath.Join(f.dir, "ceph.conf"), "-p", "default.rgw.buckets.index", verb,
			".dir."+id+".3")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	changeShard("rm")
	f.wantOutput(t, `"damaged": true`, "bucket", "list", "-o", "json")
	f.wantOutput(t, "damaged", "bucket", "list", "--user", "family")
	f.awaitStatus(t, "HF-BUCKET-DAMAGED", true)
	f.wantOutput(t, id, "status")
	f.refused(t, "HF-BUCKET-DAMAGED", "backup", "run", "letters")
	f.refused(t, "HF-BUCKET-DAMAGED", "backup", "restore", "letters")
	f.wantOutput(t, "yearly=3", "backup", "status")
	f.must(t, "backup", "restore", "letters", "--as", "rescued")
	f.wantSetting(t, "rescued/a", "text", true)
	f.refused(t, "HF-BUCKET-DAMAGED", "bucket", "delete", "letters")
	changeShard("create")
	f.must(t, "bucket", "delete", "letters", "--token", id)
	f.awaitStatus(t, "HF-BUCKET-DAMAGED", false)
}
