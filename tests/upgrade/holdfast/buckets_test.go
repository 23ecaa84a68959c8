package holdfast

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/fields"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// s3User is what `bucket user create` prints.
type s3User struct {
	AccessKey string `json:"access_key"`
	SecretKey string `json:"secret_key"`
	Endpoint  string `json:"endpoint"`
}

// TestBucketsOfTheReleasedVersionAreKept replaces only the supervisor, so the current supervisor also has to handle the running released
// gateway.
func TestBucketsOfTheReleasedVersionAreKept(t *testing.T) {
	tier.Long(t)
	for _, commit := range []string{released.Second, released.Third, released.Latest} {
		t.Run(commit[:7], func(t *testing.T) { testBuckets(t, newCluster(t, commit)) })
	}
}

func testBuckets(t *testing.T, c *cluster) {
	c.up(c.released, "--s3", "--no-csi")
	user := read[s3User](c, c.released, "bucket", "user", "create", "ann", "--quota", "1GiB")
	c.holdfast(c.released, "bucket", "create", "letters", "--versions", "--quota", "100MiB")
	c.holdfast(c.released, "bucket", "create", "contracts", "--object-lock")
	first, film := "the first version", strings.Repeat(rand.Text(), 1<<20)
	user.rclone(t, first, "rcat", ":s3:letters/편지 1")
	user.rclone(t, "the second version", "rcat", ":s3:letters/편지 1")
	user.rclone(t, film, "rcat", ":s3:letters/film") // a multipart upload
	commands, before := []string{"bucket list", "bucket user list", "bucket show letters", "bucket show contracts"}, map[string]string{}
	for _, command := range commands {
		before[command] = c.holdfast(c.released, strings.Fields(command+" -o json")...)
	}

	c.killSupervisor()
	c.holdfast(c.today, "up")
	for _, command := range commands {
		fields.Keep(t, command, []byte(before[command]), []byte(c.holdfast(c.today, strings.Fields(command+" -o json")...)))
	}
	if user.rclone(t, "", "cat", ":s3:letters/film") != film {
		t.Error("the large object has another content")
	}
	if all := user.rclone(t, "", "cat", "--s3-versions", "--include", "편지*", ":s3:letters"); !strings.Contains(all, first) {
		t.Errorf("the versions of an object are %q", all)
	}
	user.rclone(t, "new", "rcat", ":s3:letters/new")
	options := ""
	for _, d := range read[statusapi.Status](c, c.today, "status").Daemons {
		if running, err := process.Identify(d.PID); err == nil && d.Name == "rgw.a" {
			options = strings.Join(running.Args, " ")
		}
	}
	if !strings.Contains(options, strings.Join(config.GatewayOptions(), " ")) {
		t.Errorf("the gateway still runs with the released settings: %q", options)
	}
}

// killSupervisor leaves the daemons running.
func (c *cluster) killSupervisor() {
	c.t.Helper()
	monitor := read[statusapi.Status](c, c.released, "status").Daemons[0].PID
	status, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(monitor), "status"))
	_, rest, _ := strings.Cut(string(status), "PPid:")
	pid := 0
	_, _ = fmt.Sscan(rest, &pid)
	if err != nil || pid <= 1 {
		c.t.Fatalf("find the supervisor: %d, %v", pid, err)
	}
	if err := errors.Join(syscall.Kill(pid, syscall.SIGKILL), supervisorapi.AwaitEnd(c.t.Context(), c.dir)); err != nil {
		c.t.Fatal(err)
	}
}

func (u s3User) rclone(t *testing.T, input string, args ...string) string {
	t.Helper()
	args = append(args, "--s3-provider", "Ceph", "--s3-env-auth", "--s3-no-check-bucket", "--s3-endpoint", u.Endpoint)
	cmd := exec.CommandContext(t.Context(), "rclone", args...)
	cmd.Env = []string{
		"HOME=" + t.TempDir(), "AWS_ACCESS_KEY_ID=" + u.AccessKey, "AWS_SECRET_ACCESS_KEY=" + u.SecretKey, "AWS_EC2_METADATA_DISABLED=true",
	}
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("rclone %q: %v", args, err)
	}
	return string(out)
}
