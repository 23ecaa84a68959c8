package volumes

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// Neither mounting nor unmounting hides or removes anything that another program put at the mount point.
func TestMountsHideAndRemoveNothing(t *testing.T) {
	b := newBed(t)
	v := b.volume(t, "--size", "64MiB")
	at := filepath.Join(t.TempDir(), "at")
	if err := os.Mkdir(at, 0o711); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("none", at, "tmpfs", 0, "size=1M"); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Unmount(at, unix.MNT_DETACH) }()
	write(t, filepath.Join(at, "precious"), []byte("mine"))
	b.refused(t, []string{at, "tmpfs", "unmount it first"}, "mount", v.ID, at)
	if data, err := os.ReadFile(filepath.Join(at, "precious")); string(data) != "mine" {
		t.Fatalf("the file on the other file system: %q, %v", data, err)
	}
	if err := unix.Unmount(at, 0); err != nil {
		t.Fatal(err)
	}

	write(t, filepath.Join(at, "readme"), []byte("mine"))
	b.refused(t, []string{at, "readme", "empty directory"}, "mount", v.ID, at)
	b.refused(t, []string{"not empty"}, "mount", b.volume(t, "--block", "--size", "8MiB").ID, filepath.Join(at, "readme"), "--block")
	if err := os.Remove(filepath.Join(at, "readme")); err != nil {
		t.Fatal(err)
	}
	b.run(t, "mount", v.ID, at)
	b.run(t, "mount", v.ID, at) // again
	b.run(t, "umount", v.ID)
	if info, err := os.Stat(at); err != nil || info.Mode().Perm() != 0o711 {
		t.Errorf("the mount point, which was there before: %v, %v", info, err)
	}
}

func TestSetuidWorksOnlyOnRequest(t *testing.T) {
	b := newBed(t)
	for _, kind := range []string{"rbd", "cephfs"} {
		v, at := b.volume(t, "--type", kind, "--size", "64MiB"), filepath.Join(t.TempDir(), "at")
		for flag, want := range map[string]int64{"--allow-setuid=false": unix.ST_NOSUID | unix.ST_NODEV, "--allow-setuid": 0} {
			b.run(t, "mount", v.ID, at, flag)
			var stat unix.Statfs_t
			if err := unix.Statfs(at, &stat); err != nil || stat.Flags&(unix.ST_NOSUID|unix.ST_NODEV) != want {
				t.Errorf("%s with %s has the flags %#x: %v", kind, flag, stat.Flags, err)
			}
			b.run(t, "umount", v.ID)
		}
	}
}

// A clone contains recently written data, whether or not the data was fsynced, and whether the clone is mounted read-only or writable.
func TestACopyHasWhatWasJustWritten(t *testing.T) {
	for _, fs := range []string{"xfs", "ext4"} {
		t.Run(fs, func(t *testing.T) {
			b := newBed(t)
			v := b.volume(t, "--size", "320MiB", "--fs", fs)
			at := b.mount(t, v)
			if err := os.WriteFile(filepath.Join(at, "written"), []byte("just now"), 0o600); err != nil {
				t.Fatal(err)
			}
			write(t, filepath.Join(at, "fsynced"), []byte("row"))
			copied := filepath.Base(at) + "-" + v.Name
			b.run(t, "clone", v.ID, copied)
			t.Cleanup(func() { b.drop(t, copied) })
			for _, how := range [][]string{{"--read-only"}, nil} {
				shown := filepath.Join(t.TempDir(), "copy")
				b.run(t, append([]string{"mount", copied, shown}, how...)...)
				for name, want := range map[string]string{"written": "just now", "fsynced": "row"} {
					if data, err := os.ReadFile(filepath.Join(shown, name)); string(data) != want {
						t.Errorf("%s, mounted %v: %q, %v", name, how, data, err)
					}
				}
				if how != nil {
					if out, err := exec.CommandContext(t.Context(), "touch", filepath.Join(shown, "x")).CombinedOutput(); err == nil {
						t.Errorf("the read-only copy was written: %s", out)
					}
				}
				b.run(t, "umount", copied)
			}
		})
	}
}

func TestWhatIsThereIsNotMadeAgain(t *testing.T) {
	b := newBed(t)
	v := b.volume(t, "--size", "64MiB")
	b.run(t, "create", v.Name)
	b.run(t, "create", v.Name, "--size", "64MiB")
	b.refused(t, []string{"not 128 MiB", "expand"}, "create", v.Name, "--size", "128MiB")
	snapshot := v.Name + "-s"
	b.run(t, "snapshot", "create", v.ID, snapshot)
	t.Cleanup(func() { b.run(t, "snapshot", "delete", snapshot, "--yes") })
	b.refused(t, []string{snapshot, "a moment ago"}, "snapshot", "create", v.ID, snapshot)
}
