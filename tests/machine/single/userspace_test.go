package single

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// mountNew creates a volume, and mounts it until the test ends.
func (c *cluster) mountNew(t *testing.T, name string, flags ...string) string {
	t.Helper()
	at := t.TempDir()
	c.must(append([]string{"volume", "create", name}, flags...)...)
	c.must("volume", "mount", name, at)
	t.Cleanup(func() { _, _ = c.run("volume", "umount", name) })
	return at
}

func TestVolumesInUserSpaceWaitForALongOutage(t *testing.T) {
	tier.Long(t)
	const outage = 140 * time.Second
	c := newCluster(t)
	c.must("up", "--osds", "1", "--osd-size", "2GiB")
	points := []string{
		c.mountNew(t, "block", "--size", "400MiB", "--parameter", "mounter=fuse-loop"),
		c.mountNew(t, "files", "--size", "64MiB", "--type", "cephfs", "--parameter", "mounter=fuse"),
	}
	var files []*os.File
	for _, at := range points {
		file, err := os.Create(filepath.Join(at, "file"))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		files = append(files, file)
	}
	osd, results := daemonNamed(c.status(), "osd.0").PID, make(chan error, len(files))
	if err := unix.Kill(osd, unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		go func() {
			_, err := file.WriteString("during the outage")
			results <- errors.Join(err, file.Sync())
		}()
	}
	pending := len(files)
	select {
	case err := <-results:
		pending--
		t.Errorf("a write did not wait for the cluster: %v", err)
	case <-time.After(outage):
	}
	_ = unix.Kill(osd, unix.SIGCONT) // the supervisor may have restarted it
	for range pending {
		if err := <-results; err != nil {
			t.Errorf("after the outage: %v", err)
		}
	}
}

// The state files of an earlier version lack the field "current".
func TestStatusNamesMountsOfAnEarlierVersionAndABrokenKMSConfig(t *testing.T) {
	c := newCluster(t)
	c.must("up", "--osds", "1", "--osd-size", "2GiB")
	points := map[string]string{
		"block": c.mountNew(t, "block", "--size", "64MiB", "--parameter", "mounter=fuse-loop"),
		"files": c.mountNew(t, "files", "--size", "64MiB", "--type", "cephfs", "--parameter", "mounter=fuse"),
	}
	outdated := func(want int) func(*statusapi.Status) bool {
		return func(st *statusapi.Status) bool {
			text, _ := json.Marshal(st.Checks)
			return strings.Count(string(text), `"code":"`+string(codes.VolumeOutdated)) == want
		}
	}
	c.forgetCurrent(t)
	c.await("both mounts are named", outdated(2))
	for name, at := range points {
		c.must("volume", "umount", name)
		c.must("volume", "mount", name, at)
	}
	c.await("no mount is named", outdated(0))

	config := filepath.Join(c.dir, "csi", "kms.json")
	for _, text := range []string{"{", "\ufeff{}"} {
		if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		c.await("the status knows "+text, func(st *statusapi.Status) bool { return check(st, string(codes.KMSUnreadable)) == (text == "{") })
	}
}

// forgetCurrent turns the node service's state files into those of an earlier version.
func (c *cluster) forgetCurrent(t *testing.T) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(c.dir, "run", "node", "*", "*.json"))
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err == nil {
			err = os.WriteFile(file, regexp.MustCompile(`,\s*"current":\s*true`).ReplaceAll(data, nil), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
