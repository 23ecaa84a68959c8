// Package s3 tests the S3 gateway as its users see it, with third-party clients. It is a separate module because no Holdfast program needs
// those clients.
package s3

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// missing skips the test because a prerequisite is missing. In CI it fails the test instead.
func missing(t testing.TB, why string) {
	t.Helper()
	if os.Getenv("CI") == "true" {
		t.Fatal(why)
	}
	t.Skip(why)
}

// bed is the test fixture: a cluster with a gateway and an S3 user.
type bed struct {
	dir, holdfast string
	user          user
	timeout       time.Duration // of each command
}

// user is what `holdfast bucket user create -o json` prints.
type user struct {
	Name      string `json:"name"`
	AccessKey string `json:"access_key"`
	SecretKey string `json:"secret_key"`
	Endpoint  string `json:"endpoint"`
	Remote    string `json:"remote_endpoint"`
	CA        string `json:"ca"`
}

func newBed(t *testing.T, flags ...string) *bed {
	t.Helper()
	return startBed(t, append([]string{"up", "--no-csi", "--osd-size", "8GiB"}, flags...))
}

func startBed(t testing.TB, up []string) *bed {
	t.Helper()
	if os.Geteuid() != 0 {
		missing(t, "needs root")
	}
	for _, program := range []string{"ceph-osd", "radosgw", "s3cmd", "rclone"} {
		if _, err := exec.LookPath(program); err != nil {
			missing(t, "needs "+program+": run `make deps`")
		}
	}
	base := cmp.Or(os.Getenv("HOLDFAST_TEST_STATE"), "/var/tmp/hf-test") // short enough for sockets
	must(t, os.MkdirAll(base, 0o755))
	dir, err := os.MkdirTemp(base, "t.s3") // named as in tests/harness/scratch, which this module cannot import
	must(t, err)
	holdfast, err := filepath.Abs(filepath.Join(cmp.Or(os.Getenv("HOLDFAST_BIN"), "../../../bin"), "holdfast"))
	must(t, err)
	if _, err := os.Stat(holdfast); err != nil {
		missing(t, "needs "+holdfast+": run `make build`")
	}
	b := &bed{dir: dir, holdfast: holdfast, timeout: 5 * time.Minute}
	t.Cleanup(func() {
		if out, err := b.run("down", "--wipe", "--yes", "--force"); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	})
	b.must(t, up...)
	return b
}

// run runs a holdfast subcommand and returns its combined stdout and stderr.
func (b *bed) run(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), b.timeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, b.holdfast, append(args, "--data-dir", b.dir)...).CombinedOutput()
	return string(out), err
}

func (b *bed) must(t testing.TB, args ...string) string {
	t.Helper()
	out, err := b.run(args...)
	if err != nil {
		t.Fatalf("holdfast %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

// refused runs a holdfast subcommand that must fail, and whose output must contain `want`.
func (b *bed) refused(t *testing.T, want string, args ...string) string {
	t.Helper()
	out, err := b.run(args...)
	var exit *exec.ExitError
	if !errors.As(err, &exit) || !strings.Contains(out, want) {
		t.Errorf("holdfast %s: want a refusal with %q, got %v\n%s", strings.Join(args, " "), want, err, out)
	}
	return out
}

func (b *bed) newUser(t testing.TB, name string, args ...string) (u user) {
	t.Helper()
	out := b.must(t, append([]string{"bucket", "user", "create", name, "-o", "json"}, args...)...)
	if err := json.Unmarshal([]byte(out), &u); err != nil || u.SecretKey == "" {
		t.Fatalf("user %s: %v", name, err)
	}
	return u
}

// gateway is the gateway's part of `holdfast status -o json`.
type gateway struct {
	URL     string `json:"url"`
	CA      string `json:"ca"`
	Buckets int    `json:"buckets"`
	Objects int64  `json:"objects"`
	Bytes   int64  `json:"bytes"`
	Garbage int    `json:"garbage"`
	Error   string `json:"error"`
}

func (b *bed) status(t *testing.T) gateway {
	t.Helper()
	var st struct {
		S3 *gateway `json:"s3"`
	}
	if err := json.Unmarshal([]byte(b.must(t, "status", "-o", "json")), &st); err != nil || st.S3 == nil {
		t.Fatalf("the status knows no gateway: %v", err)
	}
	return *st.S3
}

// client returns an AWS SDK client with the user's credentials.
func (u user) client() *s3.Client {
	return s3.New(s3.Options{
		BaseEndpoint: &u.Endpoint, Region: "us-east-1", UsePathStyle: true, RetryMaxAttempts: 10,
		Credentials: credentials.NewStaticCredentialsProvider(u.AccessKey, u.SecretKey, ""),
		// Ceph 16 does not support trailing checksums.
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenRequired,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenRequired,
	})
}

// environment returns variables that give a program the user's credentials and nothing else from this machine.
func (u user) environment(t testing.TB) []string {
	t.Helper()
	return []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "LC_ALL=C.UTF-8", "AWS_ACCESS_KEY_ID=" + u.AccessKey,
		"AWS_SECRET_ACCESS_KEY=" + u.SecretKey,
		"AWS_EC2_METADATA_DISABLED=true", // aws would ask a cloud's metadata service for its region
	}
}

// eventually waits for a condition. Its timeout is long, because the machine may be busy.
func eventually(t *testing.T, what string, done func() (bool, string)) {
	t.Helper()
	within(t, 3*time.Minute, what, done)
}

// within polls up to 600 times before it gives up.
func within(t *testing.T, patience time.Duration, what string, done func() (bool, string)) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for {
		ok, last := done()
		if ok {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s; last seen: %s", what, last)
		}
		time.Sleep(patience / 600)
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func jsonInto(text string, into any) error { return json.Unmarshal([]byte(text), into) }
