package single

import (
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// mounted is a cluster with a mounted RBD volume "data", and a CephFS volume "inner" that is mounted inside "data".
type mounted struct {
	*cluster
	data, inner string
}

// TestMountsAndStatusOnTheSecondDay breaks one cluster in several ways. The order matters, so it is one test.
func TestMountsAndStatusOnTheSecondDay(t *testing.T) {
	data, raw := filepath.Join(t.TempDir(), "my data"), filepath.Join(t.TempDir(), "raw")
	c := mounted{newCluster(t), data, filepath.Join(data, "inner")}
	c.must("up", "--osds", "1", "--osd-size", "2GiB")
	t.Run("frozen OSDs are no good news", c.testFrozen)
	c.must("volume", "create", "data", "--size", "320MiB")
	c.must("volume", "mount", "data", c.data)
	c.write(c.data, "on RBD")
	t.Run("a hung attacher is reported", c.testHungAttacher)
	t.Run("a dead volume is reported, and reattached when no process uses it", c.testDeadAttacher)
	c.must("volume", "create", "inner", "--type", "cephfs")
	c.must("volume", "mount", "inner", c.inner)
	c.write(c.inner, "on CephFS")
	t.Run("a dead CephFS mount is reattached", func(t *testing.T) {
		c.kill(func(line string) bool { return strings.Contains(line, "ceph-fuse") })
		c.awaitWithin("the file is back", 2*awaitLimit, func(*statusapi.Status) bool {
			text, _ := os.ReadFile(filepath.Join(c.inner, "file"))
			return string(text) == "on CephFS"
		})
	})
	c.must("volume", "create", "raw", "--block", "--size", "8MiB")
	c.must("volume", "mount", "raw", raw, "--block")
	t.Run("up mounts volumes again, and writes fail meanwhile", func(t *testing.T) {
		c.must("down", "--force")
		c.forgetIdentities(t)
		if err := os.WriteFile(raw, []byte("x"), 0o600); !errors.Is(err, unix.EPERM) {
			t.Errorf("a write to the path of the missing raw volume: %v", err)
		}
		if err := os.WriteFile(filepath.Join(c.data, "new"), nil, 0o600); !errors.Is(err, unix.EPERM) {
			t.Errorf("a write to the mount point of the missing volume: %v", err)
		}
		c.must("up", "--ceph-addr", "127.0.0.2") // the machine has a new address, too
		c.requireText(t, c.data, "on RBD")
		c.requireText(t, c.inner, "on CephFS")
		if info, err := os.Stat(raw); err != nil || info.Mode()&os.ModeDevice == 0 {
			t.Errorf("the raw volume: %v, %v", info, err)
		}
		requireHealthy(t, c.cluster)
	})
	c.must("volume", "umount", "inner")
	c.must("volume", "umount", "raw")
	t.Run("files that were written to the mount point are not hidden", c.testStrayFiles)
	t.Run("down --force does not wait for a cluster that hangs", func(t *testing.T) {
		tier.Long(t)
		at := filepath.Join(filepath.Dir(data), "last")
		c.must("volume", "mount", "data", at)
		err := os.WriteFile(filepath.Join(at, "unsynced"), []byte("x"), 0o600)
		if err := errors.Join(err, unix.Kill(daemonNamed(c.status(), "osd.0").PID, unix.SIGSTOP)); err != nil {
			t.Fatal(err)
		}
		if out := c.must("down", "--force"); !strings.Contains(out, "not synced is lost") {
			t.Errorf("down does not report the loss:\n%s", out)
		}
	})
}

func (c mounted) write(dir, text string) {
	c.t.Helper()
	file, err := os.OpenFile(filepath.Join(dir, "file"), os.O_CREATE|os.O_WRONLY|os.O_SYNC, 0o600)
	if err == nil {
		_, err = file.WriteString(text)
		err = errors.Join(err, file.Close())
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// forgetIdentities rewrites the mount records in the format of older versions.
func (c mounted) forgetIdentities(t *testing.T) {
	files, _ := filepath.Glob(filepath.Join(c.dir, "mounts", "*", "mounts.json"))
	for _, file := range files {
		data, err := os.ReadFile(file)
		old, _, found := strings.Cut(string(data), `,"id":`)
		if err := errors.Join(err, os.WriteFile(file, []byte(old+"}"), 0o600)); err != nil || !found {
			t.Fatalf("%s: %v", data, err)
		}
	}
}

func (c mounted) requireText(t *testing.T, dir, want string) {
	t.Helper()
	if got, err := os.ReadFile(filepath.Join(dir, "file")); err != nil || string(got) != want {
		t.Fatalf("%s has %q, %v", dir, got, err)
	}
}

func (c mounted) metrics(t *testing.T) string {
	t.Helper()
	response, err := http.Get(c.status().MetricsURL)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	page, _ := io.ReadAll(response.Body)
	return string(page)
}

func hasFinding(st *statusapi.Status, key health.Key) bool {
	return slices.ContainsFunc(st.Verdict.Findings, func(f health.Finding) bool { return f.Key == key })
}

func (c mounted) testFrozen(t *testing.T) {
	osd := daemonNamed(c.status(), "osd.0").PID
	if err := unix.Kill(osd, unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	defer unix.Kill(osd, unix.SIGCONT)
	st := c.await("writes are reported as stalled", func(st *statusapi.Status) bool { return check(st, "HF-WRITES-STALLED") })
	if st.Health != health.Err || !hasFinding(st, health.DataUnknown) || !hasFinding(st, health.SpareUnknown) {
		t.Errorf("%s: %+v", st.Health, st.Verdict)
	}
	_ = unix.Kill(osd, unix.SIGCONT)
	c.await("writes work again", func(st *statusapi.Status) bool { return healthy(st) && hasFinding(st, health.WritesWork) })
}

func (c mounted) testHungAttacher(t *testing.T) {
	signal := func(s unix.Signal) {
		for pid, line := range c.pids() {
			if strings.Contains(line, "qemu-storage-daemon") {
				_ = unix.Kill(pid, s)
			}
		}
	}
	signal(unix.SIGSTOP)
	defer signal(unix.SIGCONT)
	c.await("the status reports the volume", func(st *statusapi.Status) bool { return check(st, "HF-VOLUME-DOWN") })
	signal(unix.SIGCONT)
	c.await("the warning has cleared", healthy)
	c.requireText(t, c.data, "on RBD")
}

func (c mounted) testDeadAttacher(t *testing.T) {
	open, err := os.Open(filepath.Join(c.data, "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer open.Close()
	c.kill(func(line string) bool { return strings.Contains(line, "qemu-storage-daemon") })
	_ = os.WriteFile(filepath.Join(c.data, "lost"), nil, 0o600)
	_ = unix.Syncfs(int(open.Fd())) // XFS shuts down when it cannot write its log
	c.await("the status names the process as the obstacle", func(st *statusapi.Status) bool {
		return slices.ContainsFunc(st.Checks, func(c health.Check) bool {
			return c.Code == "HF-VOLUME-DOWN" && strings.Contains(c.Message, "a process still uses") &&
				strings.Contains(c.Action, "'"+filepath.Dir(open.Name())+"'")
		})
	})
	if want := `holdfast_volume_mounted{driver="rbd",role="standalone",volume="data"} 0`; !strings.Contains(c.metrics(t), want) {
		t.Errorf("the metrics lack %s", want)
	}
	if out := c.must("volume", "list", "-o", "json"); !strings.Contains(out, `"abnormal": true`) {
		t.Errorf("volume list: %s", out)
	}
	c.refused([]string{"a process still uses"}, "volume", "mount", "data", c.data)
	bind := t.TempDir()
	if err := unix.Mount(c.data, bind, "", unix.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	defer unix.Unmount(bind, unix.MNT_DETACH)
	open.Close()
	c.refused([]string{"a container or a bind mount", bind}, "volume", "mount", "data", c.data)
	if err := unix.Unmount(bind, 0); err != nil {
		t.Fatal(err)
	}
	c.awaitWithin("the volume is reattached", 2*awaitLimit, healthy) // Ceph remembers the dead attacher for 30 seconds
	c.requireText(t, c.data, "on RBD")
}

// testStrayFiles starts from a state that an older version could leave after a reboot: a mount point that programs have written to.
func (c mounted) testStrayFiles(t *testing.T) {
	if err := unix.Unmount(c.data, 0); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("chattr", "-i", c.data).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	c.refused([]string{"mount point of another volume", "volume umount data"}, "volume", "mount", "inner", c.data)
	c.write(c.data, "on the system disk")
	if out := c.must("volume", "list", "-o", "json"); strings.Contains(out, `"mounts"`) || !strings.Contains(out, `"missing_mounts"`) {
		t.Errorf("volume list: %s", out)
	}
	c.await("the status reports the missing mount", func(st *statusapi.Status) bool { return check(st, "HF-VOLUME-DOWN") })
	c.refused([]string{"would hide"}, "volume", "mount", "data", c.data)
	c.must("volume", "umount", "data")
	c.requireText(t, c.data, "on the system disk")
	if is, err := mountinfo.Mounted(c.data); is || err != nil {
		t.Errorf("mounted: %t, %v", is, err)
	}
	c.await("the cluster is healthy", healthy)
}

func TestADeadDiskIsNamed(t *testing.T) {
	need(t)
	args, files, devices := []string{"up", "--no-csi"}, []string{}, []string{}
	for _, name := range []string{"dead-a", "dead-b", "dead-c"} {
		link, device := loopDisk(t, name)
		file, err := os.ReadFile("/sys/block/" + filepath.Base(device) + "/loop/backing_file") // a loop device's serial number
		if err != nil {
			t.Fatal(err)
		}
		args, files, devices = append(args, "--disk", link), append(files, strings.TrimSpace(string(file))), append(devices, device)
	}
	c := newCluster(t)
	c.must(args...)
	c.must("down")
	if out, err := exec.Command("sh", "-c", `truncate -s 0 "$0" && losetup --set-capacity "$1"`, files[1], devices[1]).
		CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if out := c.must("up"); !strings.Contains(out, "osd.1 cannot start: the disk with serial number "+files[1]) ||
		strings.Contains(out, "not all OSDs came up") {
		t.Errorf("up waited for the dead disk, or does not name it:\n%s", out)
	}
	st := c.await("the dead disk is reported", func(st *statusapi.Status) bool {
		return check(st, "HF-OSD-DISK-DEAD") && st.Verdict.Writes == "work"
	})
	if next := st.Verdict.Next; !strings.Contains(next, files[1]) || !strings.Contains(next, "osd prepare") ||
		!strings.Contains(next, "osd remove 1") {
		t.Errorf("the next step is %q", next)
	}
}
