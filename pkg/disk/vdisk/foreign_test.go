package vdisk_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
)

// A file with another format's signature or file name extension would become a disk full of garbage if it were read as raw.
func TestOtherFormatsAreNoRawDisks(t *testing.T) {
	sector := func(begin string) []byte { return append([]byte(begin), make([]byte, mib-len(begin))...) }
	for name, data := range map[string][]byte{
		"VHDX of disk.vhdx":             sector(""),
		"QED of disk":                   sector("QED\x00"),
		"Parallels of disk.raw":         sector("WithouFreSpacExt"),
		"ZIP of disk.img":               sector("PK\x03\x04"),
		"VDI of disk.VDI":               sector(""),
		"VMDK of vm-f001.vmdk":          sector(""),
		"qcow2 of 한국어.qcow2":            sector(""),
		"Apple disk image of image.dmg": sector(""),
	} {
		format, file, _ := strings.Cut(name, " of ")
		path := filepath.Join(t.TempDir(), file)
		must(t, os.WriteFile(path, data, 0o600))
		if _, err := vdisk.Open(path, vdisk.Options{}); !errors.Is(err, fault.Unsupported) || !strings.Contains(err.Error(), format) ||
			!strings.Contains(err.Error(), "--from raw") {
			t.Errorf("%s: %v", name, err)
		}
		i, err := vdisk.Open(path, vdisk.Options{Format: vdisk.Raw})
		must(t, err)
		if i.Size() != mib {
			t.Errorf("%s: as a raw disk it has %d bytes", name, i.Size())
		}
		must(t, i.Close())
	}
	for _, name := range []string{"disk", "disk.img", "disk.raw", "vm-flat.vmdk", "image.iso"} {
		path := filepath.Join(t.TempDir(), name)
		must(t, os.WriteFile(path, sector("\xeb\x63\x90"), 0o600))
		if i := open(t, path); i.Format != vdisk.Raw {
			t.Errorf("%s is taken for %s", name, i.Format)
		}
	}
}

func TestAnEmptyFileIsNoDisk(t *testing.T) {
	for _, name := range []string{"disk.img", "disk.vmdk"} {
		path := filepath.Join(t.TempDir(), name)
		must(t, os.WriteFile(path, nil, 0o600))
		if _, err := vdisk.Open(path, vdisk.Options{}); !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "empty") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

const uuids = "ddb.uuid.image=\"%d1111111-0000-4000-8000-00000000000a\"\n" +
	"ddb.uuid.modification=\"%[1]d2222222-0000-4000-8000-00000000000a\"\n"

// virtualBox creates a disk and a snapshot as VirtualBox describes them: only the snapshot's UUIDs identify the parent.
func virtualBox(t *testing.T) (base, snapshot string) {
	t.Helper()
	folder := t.TempDir()
	must(t, os.Mkdir(filepath.Join(folder, "Snapshots"), 0o700))
	base, snapshot = filepath.Join(folder, "box.vmdk"), filepath.Join(folder, "Snapshots", "{3}.vmdk")
	for path, text := range map[string]string{
		base: fmt.Sprintf(uuids, 1),
		snapshot: fmt.Sprintf(uuids, 3) +
			"ddb.uuid.parent=\"11111111-0000-4000-8000-00000000000a\"\nddb.uuid.parentmodification=\"12222222-0000-4000-8000-00000000000a\"\n",
	} {
		tool(t, "qemu-img", "create", "-q", "-f", "vmdk", path, "4M")
		letter := map[string]string{base: "write -P 7 0 128k", snapshot: "write -P 9 64k 64k"}[path]
		tool(t, "qemu-io", "-f", "vmdk", "-c", letter, path)
		data, err := os.ReadFile(path)
		must(t, err)
		at := bytes.Index(data, []byte("ddb.virtualHWVersion"))
		end := at + bytes.IndexByte(data[at:], 0)
		copy(data[end:], "\n"+text)
		must(t, os.WriteFile(path, data, 0o600))
	}
	return base, snapshot
}

func TestASnapshotOfVirtualBoxShowsItsParent(t *testing.T) {
	base, snapshot := virtualBox(t)
	if _, err := vdisk.Open(snapshot, vdisk.Options{}); !errors.Is(err, fault.NotFound) {
		t.Errorf("without its parent: %v", err)
	}
	i, err := vdisk.Open(snapshot, vdisk.Options{ParentDirs: []string{filepath.Dir(base)}})
	must(t, err)
	defer i.Close()
	got := make([]byte, 2)
	for off, want := range map[int64]byte{0: 7, 64 << 10: 9, 128 << 10: 0} {
		if _, err := i.ReadAt(got, off); err != nil || got[0] != want {
			t.Errorf("at byte %d is %d (%v), want %d", off, got[0], err, want)
		}
	}
}

func TestADiskWithSnapshotsDoesNotGrow(t *testing.T) {
	base, snapshot := virtualBox(t)
	folder := t.TempDir()
	vmware := filepath.Join(folder, "vm.vmdk")
	convert(t, rawDisk(t, folder, 12*mib, 1), vmware, targets["vmdk monolithicSparse"])
	tool(t, "qemu-img", "create", "-q", "-f", "vmdk", "-b", vmware, "-F", "vmdk", filepath.Join(folder, "vm-000001.vmdk"))
	for disk, child := range map[string]string{base: snapshot, vmware: filepath.Join(folder, "vm-000001.vmdk")} {
		if err := vdisk.Grow(disk, vdisk.Options{}, 20*mib); !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), child) {
			t.Errorf("%s: %v", disk, err)
		}
		must(t, os.Remove(child))
		must(t, vdisk.Grow(disk, vdisk.Options{}, 20*mib))
	}
}

func TestTheCheckSeesWhatWasCutOffAndDamagedParents(t *testing.T) {
	folder := t.TempDir()
	source := rawDisk(t, folder, 12*mib, 1)
	for _, options := range []string{"", "-o cluster_size=512", "-c", "-o extended_l2=on,cluster_size=64k"} {
		path := filepath.Join(t.TempDir(), "disk.qcow2")
		tool(t, append(append([]string{"qemu-img", "convert", "-f", "raw", "-O", "qcow2"}, strings.Fields(options)...), source, path)...)
		if damage, _, err := open(t, path).Check(10); err != nil || len(damage) > 0 {
			t.Errorf("qcow2 %s, whole: %q, %v", options, damage, err)
		}
		info, err := os.Stat(path)
		must(t, err)
		must(t, os.Truncate(path, info.Size()/2))
		if damage, _, err := open(t, path).Check(10); err != nil || len(damage) == 0 {
			t.Errorf("qcow2 %s, cut off: %q, %v", options, damage, err)
		}
	}

	base := filepath.Join(folder, "base.vmdk")
	convert(t, source, base, targets["vmdk monolithicSparse"])
	tool(t, "qemu-img", "create", "-q", "-f", "vmdk", "-b", base, "-F", "vmdk", filepath.Join(folder, "snap.vmdk"))
	change(firstTable(t, base), uint32(1<<31))(t, base)
	if damage, _, err := open(t, filepath.Join(folder, "snap.vmdk")).Check(10); err != nil || len(damage) == 0 ||
		!strings.Contains(damage[0], base) {
		t.Errorf("a snapshot of a damaged disk: %q, %v", damage, err)
	}
}
