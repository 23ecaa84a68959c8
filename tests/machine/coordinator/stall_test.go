package coordinator_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// stallingDisk is an ext4 file system that can be frozen. Writes then block until it is thawed, as on a hung disk.
type stallingDisk struct{ dir string }

func newStallingDisk(t *testing.T) *stallingDisk {
	t.Helper()
	tier.NeedRoot(t)
	base := t.TempDir()
	file, dir := filepath.Join(base, "file"), filepath.Join(base, "mnt")
	run(t, "truncate", "-s", "256M", file)
	run(t, "mkfs.ext4", "-q", file)
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	run(t, "mount", "-o", "loop", file, dir)
	d := &stallingDisk{dir}
	t.Cleanup(func() {
		_ = exec.Command("fsfreeze", "-u", dir).Run()
		_ = exec.Command("umount", dir).Run()
	})
	return d
}

func run(t testing.TB, name string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v: %s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

func (d *stallingDisk) hang(t testing.TB) {
	t.Helper()
	run(t, "fsfreeze", "-f", d.dir)
}

func (d *stallingDisk) goOn(t testing.TB) {
	t.Helper()
	run(t, "fsfreeze", "-u", d.dir)
}

// TestALeaderWhoseDiskHangsIsReplaced checks that the leader's heartbeats stop, another member takes over, no acknowledged write is lost,
// and the process exits on its own.
func TestALeaderWhoseDiskHangsIsReplaced(t *testing.T) {
	disk := newStallingDisk(t)
	c := start(t, 3, map[string]string{"c1": filepath.Join(disk.dir, "c1")})
	// thaw before the processes stop, as one may be blocked on the disk
	t.Cleanup(func() { _ = exec.Command("fsfreeze", "-u", disk.dir).Run() })
	admin := c.client(c.open("admin"))
	for c.leader(admin) != "c1" {
		c.holdfast("coordinator", "transfer", "c1", "--certs", c.certs("admin"))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for i := 1; i <= 20; i++ {
		if err := set(ctx, admin, "before", i); err != nil {
			t.Fatal(err)
		}
	}
	if got := c.leader(admin); got != "c1" {
		t.Fatalf("%s leads, and c1 was to", got)
	}
	first := c.running["c1"]
	first.leave()
	disk.hang(t)
	since := time.Now()
	if err := set(ctx, admin, "after", 1); err != nil { // waits for the hung leader first, then for the next leader
		t.Fatalf("%v\n%s", err, c.logs())
	}
	t.Logf("next commit %v after the disk began to hang, by %s", time.Since(since).Round(time.Millisecond), c.leader(admin, "c1"))
	values, err := get(ctx, admin)
	if err != nil || values["before"] != 20 || values["after"] != 1 {
		t.Errorf("%v, %v", values, err)
	}
	// The process exits when a write has taken 3 s, but it checks for that only periodically.
	time.Sleep(time.Until(since.Add(6 * time.Second)))
	disk.goOn(t)
	select {
	case <-first.life().ended:
	case <-time.After(time.Minute):
		t.Fatalf("the process with the hung disk does not end\n%s", c.logs())
	}
	if got := first.life().ProcessState.ExitCode(); got != hung {
		t.Errorf("the process with the hung disk ended with %d", got)
	}
	c.run("c1")
	if err := set(ctx, admin, "again", 1); err != nil {
		t.Fatal(err)
	}
}
