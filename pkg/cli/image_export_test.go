package cli

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/imageio/imageiotest"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// exportBed is a data directory with services backed by the fake cluster, and a folder for the exported files.
type exportBed struct {
	images      ceph.Images
	dir, folder string
}

func newExportBed(t *testing.T, fake *cephtest.Fake, dialer ceph.Dialer) exportBed {
	t.Helper()
	dir, err := os.MkdirTemp("", "hf") // a socket path must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	imageiotest.Serve(t, dialer, volumeapi.Socket(dir))
	return exportBed{fake.Connect().Images("rbd", ""), dir, t.TempDir()}
}

const exportSize = 9 << 20

// image creates an image with a little data and returns its whole content.
func (b exportBed) image(t *testing.T, name string) []byte {
	t.Helper()
	if err := b.images.Create(t.Context(), name, ceph.ImageSpec{Size: exportSize}); err != nil {
		t.Fatal(err)
	}
	disk := make([]byte, exportSize)
	b.write(t, name, disk, name+" is here", 0, 5<<20, exportSize-4096)
	return disk
}

// write writes text at the given offsets, both to the image and to the disk buffer.
func (b exportBed) write(t *testing.T, name string, disk []byte, text string, offsets ...int) {
	t.Helper()
	open, err := b.images.Open(t.Context(), name, "")
	if err != nil {
		t.Fatal(err)
	}
	for _, at := range offsets {
		copy(disk[at:], text)
		if err := open.WriteAt(t.Context(), disk[at:at+4096], uint64(at)); err != nil {
			t.Fatal(err)
		}
	}
	if err := open.Close(); err != nil {
		t.Fatal(err)
	}
}

// file returns a path in the export folder.
func (b exportBed) file(name string) string { return filepath.Join(b.folder, name) }

// export runs the command.
func (b exportBed) export(t *testing.T, argv ...string) (output string, err error) {
	t.Helper()
	return runLine(t, strings.Join(append([]string{"image", "export", "--data-dir", b.dir}, argv...), " "))
}

// left checks the export folder's content, and that the image has no snapshot left.
func (b exportBed) left(t *testing.T, image string, want ...string) {
	t.Helper()
	entries, err := os.ReadDir(b.folder)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	if strings.Join(names, " ") != strings.Join(want, " ") {
		t.Errorf("the folder has %q, want %q", names, want)
	}
	if list, err := b.images.Snapshots(t.Context(), image); err != nil || len(list) > 0 {
		t.Errorf("snapshots %v, %v", list, err)
	}
}

// holds checks that the disk file at path has the wanted content.
func holds(t *testing.T, path string, want []byte) {
	t.Helper()
	i, err := vdisk.Open(path, vdisk.Options{})
	if err != nil {
		t.Error(err)
		return
	}
	got := make([]byte, len(want))
	if _, err := i.ReadAt(got, 0); err != nil || i.Size() != int64(len(want)) || !bytes.Equal(got, want) {
		t.Errorf("%s: another disk, of %d bytes, %v", path, i.Size(), err)
	}
	if err := i.Close(); err != nil {
		t.Error(err)
	}
}

func TestImageIsExported(t *testing.T) {
	fake := cephtest.NewFake()
	b := newExportBed(t, fake, fake.Dialer())
	disk := b.image(t, "i")
	for _, name := range []string{"i.img", "i.vdi", "i.vmdk"} {
		output, err := b.export(t, "rbd:rbd/i", b.file(name))
		if err != nil || !strings.HasPrefix(output, "exported rbd:rbd/i") {
			t.Errorf("%s: %q, %v", name, output, err)
		}
		holds(t, b.file(name), disk)
		if _, err := b.export(t, "rbd:rbd/i", b.file(name)); !errors.Is(err, fault.Exists) {
			t.Errorf("%s: once more: %v", name, err)
		}
	}
	b.left(t, "i", "i.img", "i.vdi", "i.vmdk")
}

// full is an Extents function that reports an image as fully allocated.
func full(from, to uint64, _ func(func(ceph.Extent) error) error, fn func(ceph.Extent) error) error {
	return fn(ceph.Extent{Offset: from, Length: to - from})
}

// The image takes three quarters of the free space. It fits as a raw file, but not in a format that needs an intermediate raw file.
func TestExportWithoutSpaceIsRefusedAndLeavesNothing(t *testing.T) {
	fake := cephtest.NewFake()
	b := newExportBed(t, fake, imageiotest.Telling(fake.Dialer(), full))
	var fs unix.Statfs_t
	if err := unix.Statfs(b.folder, &fs); err != nil || fs.Blocks == 0 {
		tier.Missing(t, "needs a file system that reports its free space")
	}
	size := int64(fs.Bavail) * fs.Frsize / 4 * 3 >> 20 << 20
	if size < 16<<20 || size > 8<<40 {
		tier.Missing(t, "needs a file system with 22 MiB to 10 TiB of free space")
	}
	if err := b.images.Create(t.Context(), "large", ceph.ImageSpec{Size: storage.Bytes(size)}); err != nil {
		t.Fatal(err)
	}
	_, err := b.export(t, "rbd:rbd/large", b.file("large.vmdk"), "--subformat", "streamOptimized")
	if !errors.Is(err, fault.Exhausted) {
		t.Fatal(err)
	}
	for _, part := range []string{
		"large.vmdk has ", " free", storage.Bytes(size).String() + " for the intermediate raw disk", "another directory",
		"--format raw needs ",
	} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%q is not said: %v", part, err)
		}
	}
	b.left(t, "large")
}

// cutAtEnd exports image "i" and interrupts the export once the file has its final name.
func (b exportBed) cutAtEnd(t *testing.T, fake *cephtest.Fake, path string) {
	t.Helper()
	fake.Hook(func(op string) error {
		if _, err := os.Stat(path); err == nil && strings.Contains(op, "RemoveSnapshot") {
			return errors.New("cut off")
		}
		return nil
	})
	if _, err := b.export(t, "rbd:rbd/i", path); err == nil {
		t.Fatal("it was not cut off")
	}
	fake.Hook(nil)
}

// If the file from an earlier run has been modified since, the command reports that and leaves the file unchanged.
func TestExportChangedAfterInterruption(t *testing.T) {
	fake := cephtest.NewFake()
	b := newExportBed(t, fake, fake.Dialer())
	disk, path := b.image(t, "i"), b.file("i.img")
	b.cutAtEnd(t, fake, path)
	changed := bytes.Repeat([]byte("changed!"), 64)
	if err := os.WriteFile(path, changed, 0o600); err != nil {
		t.Fatal(err)
	}
	output, err := b.export(t, "rbd:rbd/i", path)
	if err != nil || !strings.Contains(output, "has been modified since") || strings.Contains(output, "complete") {
		t.Errorf("%v: %s", err, output)
	}
	holds(t, path, changed)
	if _, err := b.export(t, "rbd:rbd/i", path, "--overwrite"); err != nil {
		t.Error(err)
	}
	holds(t, path, disk)
	b.left(t, "i", "i.img")
}

// A nightly backup must contain the current data, even if the previous run was interrupted at its end.
func TestExportIsCurrentAfterInterruptedCleanup(t *testing.T) {
	for name, since := range map[string]struct {
		does func(b exportBed, path string) error
		argv []string
	}{
		"nothing": {func(exportBed, string) error { return nil }, []string{"--overwrite"}},
		"the file was changed": {func(_ exportBed, path string) error {
			return os.WriteFile(path, []byte("changed"), 0o600)
		}, []string{"--overwrite"}},
		"the file was moved": {func(_ exportBed, path string) error { return os.Remove(path) }, nil},
		"another format":     {func(exportBed, string) error { return nil }, []string{"--overwrite", "--format", "vdi"}},
		"the snapshot is gone": {func(b exportBed, _ string) error {
			list, err := b.images.Snapshots(context.Background(), "i")
			for _, s := range list {
				err = errors.Join(err, b.images.RemoveSnapshot(context.Background(), "i", s.Name))
			}
			return err
		}, []string{"--overwrite"}},
	} {
		t.Run(name, func(t *testing.T) {
			fake := cephtest.NewFake()
			b := newExportBed(t, fake, fake.Dialer())
			now, path := b.image(t, "i"), b.file("i.img")
			b.cutAtEnd(t, fake, path)
			b.write(t, "i", now, "newer", 0)
			if err := since.does(b, path); err != nil {
				t.Fatal(err)
			}
			if output, err := b.export(t, append([]string{"rbd:rbd/i", path}, since.argv...)...); err != nil ||
				!strings.HasPrefix(output, "exported ") {
				t.Errorf("%q, %v", output, err)
			}
			holds(t, path, now)
			b.left(t, "i", "i.img")
		})
	}
}

// cut starts an export and interrupts it at the first read of the image.
func (b exportBed) cut(t *testing.T, fake *cephtest.Fake, argv ...string) {
	t.Helper()
	broken := errors.New("cut off")
	fake.Hook(func(op string) error {
		if strings.HasPrefix(op, "OpenImage.ReadAt") {
			return broken
		}
		return nil
	})
	if output, err := b.export(t, argv...); err == nil {
		t.Fatal("it was not cut off: ", output)
	}
	fake.Hook(nil)
}

func TestExportRestartRemovesInterruptedSnapshot(t *testing.T) {
	fake := cephtest.NewFake()
	b := newExportBed(t, fake, fake.Dialer())
	b.image(t, "other")
	disk := b.image(t, "i")
	b.cut(t, fake, "rbd:rbd/other", b.file("i.img"))
	if _, err := b.export(t, "rbd:rbd/i", b.file("i.img")); !errors.Is(err, fault.Precondition) ||
		!strings.Contains(err.Error(), "--restart") {
		t.Error(err)
	}
	if _, err := b.export(t, "rbd:rbd/i", b.file("i.img"), "--restart"); err != nil {
		t.Fatal(err)
	}
	holds(t, b.file("i.img"), disk)
	b.left(t, "i", "i.img")
	b.left(t, "other", "i.img")
}

func TestExportWithMissingSnapshotAdvisesRestart(t *testing.T) {
	fake := cephtest.NewFake()
	b := newExportBed(t, fake, fake.Dialer())
	disk := b.image(t, "i")
	b.cut(t, fake, "rbd:rbd/i", b.file("i.img"))
	list, err := b.images.Snapshots(t.Context(), "i")
	if err != nil || len(list) != 1 {
		t.Fatal(list, err)
	}
	if err := b.images.RemoveSnapshot(t.Context(), "i", list[0].Name); err != nil {
		t.Fatal(err)
	}
	if _, err := b.export(t, "rbd:rbd/i", b.file("i.img")); !errors.Is(err, fault.NotFound) || !strings.Contains(err.Error(), "--restart") {
		t.Error(err)
	}
	if _, err := b.export(t, "rbd:rbd/i", b.file("i.img"), "--restart"); err != nil {
		t.Fatal(err)
	}
	holds(t, b.file("i.img"), disk)
	b.left(t, "i", "i.img")
}

// exportLine names the environment variable with the command line for TestExportInAnotherProcess.
const exportLine = "HOLDFAST_TEST_EXPORT"

// This is a helper process that other tests run and kill.
func TestExportInAnotherProcess(t *testing.T) {
	line := os.Getenv(exportLine)
	if line == "" {
		t.Skip("others run it")
	}
	if _, err := runLine(t, line); err != nil {
		t.Fatal(err)
	}
}

// If an export is killed before any of its steps, the next run resumes it or finds it complete, and leaves no other files.
func TestExportResumesAfterKill(t *testing.T) {
	fake := cephtest.NewFake()
	for _, name := range []string{"i.img", "i.vmdk"} {
		t.Run(name, func(t *testing.T) {
			b := newExportBed(t, fake, fake.Dialer())
			image := strings.ReplaceAll(name, ".", "-")
			disk, path := b.image(t, image), b.file(name)
			line := "image export --data-dir " + b.dir + " rbd:rbd/" + image + " " + path
			found, step := 0, 1
			for ; ; step++ {
				cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestExportInAnotherProcess$")
				cmd.Env, cmd.Cancel = append(os.Environ(), exportLine+"="+line), nil // runKilled reaps the process, which exits with this thread
				if !runKilled(t, cmd, step) {
					break
				}
				output, err := runLine(t, line)
				if err != nil {
					t.Fatalf("step %d: %v", step, err)
				}
				if strings.Contains(output, "by an earlier run") {
					found++
				}
				holds(t, path, disk)
				b.left(t, image, name)
				if t.Failed() {
					t.Fatalf("step %d: %s", step, output)
				}
				if err := os.Remove(path); err != nil {
					t.Fatal(err)
				}
			}
			holds(t, path, disk)
			b.left(t, image, name)
			// three steps follow the rename: a folder sync and two removals
			t.Logf("%d steps; the file was whole behind %d of them", step-1, found)
			if found < 3 {
				t.Error("no run was cut off behind the file's name")
			}
		})
	}
}
