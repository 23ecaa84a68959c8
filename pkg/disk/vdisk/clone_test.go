package vdisk_test

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// xfs mounts a new file system of size bytes that supports reflinks, and returns its mount point.
func xfs(t *testing.T, size int64) string {
	t.Helper()
	tier.SystemAsRoot(t)
	image, at := filepath.Join(t.TempDir(), "xfs.img"), t.TempDir()
	must(t, os.WriteFile(image, nil, 0o600))
	must(t, os.Truncate(image, size))
	tool(t, "mkfs.xfs", "-q", image)
	device := strings.TrimSpace(tool(t, "losetup", "--find", "--show", image))
	t.Cleanup(func() {
		if out, err := exec.Command("losetup", "--detach", device).CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	})
	if err := unix.Mount(device, at, "xfs", 0, ""); err != nil {
		t.Skipf("this kernel mounts no XFS: %v", err)
	}
	t.Cleanup(func() { must(t, unix.Unmount(at, 0)) })
	return at
}

// There is only space for one unshared copy, and each copy is made from the previous one.
func TestACopySharesBlocksWhereItCan(t *testing.T) {
	at := xfs(t, 400*mib)
	source := filepath.Join(at, "source.img")
	data := make([]byte, 220*mib)
	for n := range data {
		data[n] = byte(n * 7)
	}
	must(t, os.WriteFile(source, data, 0o600))
	for n, target := range []vdisk.Target{
		{Format: vdisk.Raw, Size: 300 * mib}, {Format: vdisk.VDI}, {Format: vdisk.VMDK}, {Format: vdisk.VDI}, {Format: vdisk.Raw},
	} {
		target.Path = filepath.Join(at, fmt.Sprintf("made%d.%s", n, target.Format))
		i := open(t, source)
		must(t, vdisk.Convert(t.Context(), i, target, nil))
		must(t, i.Close())
		grown := open(t, target.Path)
		defer func() { must(t, grown.Close()) }()
		if grown.Size() != 300*mib {
			t.Errorf("%s: %d bytes", target.Path, grown.Size())
		}
		if got := digest(t, content.Resized(grown, int64(len(data)))); got != hex.EncodeToString(sum256(data)) {
			t.Errorf("%s: another disk", target.Path)
		}
		source = target.Path
	}
}

func sum256(data []byte) []byte {
	sum := sha256.Sum256(data)
	return sum[:]
}

// Data that cannot be shared is copied: the last block, unaligned data and compressed data. Zeros are skipped.
func TestACopyOnAFileSystemThatSharesIsTheSameDisk(t *testing.T) {
	at := xfs(t, 400*mib)
	source := rawDisk(t, at, sizes[1], 8)
	flat := filepath.Join(at, "flat.vmdk")
	shifted := append(make([]byte, 512), vdiBytes(t, source)...)
	must(t, os.WriteFile(filepath.Join(at, "flat-flat.vmdk"), shifted, 0o600))
	must(t,
		os.WriteFile(flat,
			fmt.Appendf(nil,
				"# Disk DescriptorFile\nversion=1\nCID=12345678\nparentCID=ffffffff\ncreateType=\"monolithicFlat\"\nRW %d FLAT \"flat-flat.vmdk\" 1\n",
				sizes[1]/512), 0o600))
	want := digest(t, open(t, source))
	for name, target := range targets {
		first := filepath.Join(at, strings.ReplaceAll(name, " ", "-")+"."+string(target.Format))
		convert(t, source, first, target)
		for _, from := range []string{source, flat, first} {
			for again, target := range targets {
				created := filepath.Join(at, "again."+string(target.Format))
				target.Overwrite = true
				convert(t, from, created, target)
				if digest(t, open(t, created)) != want {
					t.Errorf("%s -> %s: another disk", from, again)
				}
			}
		}
	}
}

// An in-memory change appears in the copy but not in the source.
func TestACopyOfAChangedDiskSharesWhatWasNotChanged(t *testing.T) {
	at := xfs(t, 400*mib)
	source := rawDisk(t, at, sizes[1], 9)
	before := digest(t, open(t, source))
	changed := content.NewOverlay(open(t, source))
	_, err := changed.WriteAt([]byte("changed"), 6*mib+10)
	must(t, err)
	want := digest(t, changed)
	for name, target := range targets {
		target.Path, target.Overwrite = filepath.Join(at, "made."+string(target.Format)), true
		must(t, vdisk.Convert(t.Context(), changed, target, nil))
		if digest(t, open(t, target.Path)) != want || digest(t, open(t, source)) != before {
			t.Errorf("%s: another disk", name)
		}
	}
}
