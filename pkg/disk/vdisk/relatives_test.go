package vdisk_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
)

func overlay(t *testing.T, path, backing string) {
	t.Helper()
	tool(t, "qemu-img", "create", "-q", "-f", "qcow2", "-u", "-b", backing, "-F", "raw", path, "1M")
}

func TestADiskWithAnOverlayDoesNotGrowUnderAnyName(t *testing.T) {
	for name, test := range map[string]struct{ overlay, backing, grown string }{
		"a link in another folder":     {"vms/top.qcow2", "raw.img", "link.img"},
		"an overlay next to that link": {"top.qcow2", "link.img", "link.img"},
		"an overlay of a link":         {"vms/top.qcow2", "current.img", "vms/raw.img"},
		"a snapshot of libvirt":        {"vms/raw.before-upgrade", "raw.img", "vms/raw.img"},
		"an overlay without extension": {"vms/disk", "raw.img", "vms/raw.img"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			must(t, errors.Join(os.Mkdir("vms", 0o700), os.Symlink("vms/raw.img", "link.img"), os.Symlink("raw.img", "vms/current.img")))
			rawDisk(t, "vms", mib, 1)
			must(t, vdisk.Growable(test.grown, vdisk.Options{}, 2*mib))
			overlay(t, test.overlay, test.backing)
			if err := vdisk.Grow(test.grown, vdisk.Options{}, 2*mib); !errors.Is(err, fault.Precondition) {
				t.Errorf("Grow: %v", err)
			}
			if list, err := open(t, test.grown).Snapshots(); err != nil || len(list) != 1 || !vdisk.SameFile(list[0], test.overlay) {
				t.Errorf("the snapshots are %q: %v", list, err)
			}
		})
	}
}

func TestTheRecordedBackingFileWinsOverOneOfTheSameName(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, errors.Join(os.Mkdir("vm", 0o700), os.Mkdir("templates", 0o700)))
	template, unrelated := rawDisk(t, "templates", mib, 1), rawDisk(t, "vm", mib, 2)
	absolute, err := filepath.Abs(template)
	must(t, err)
	for _, recorded := range []string{absolute, "../templates/raw.img"} {
		overlay(t, "vm/top.qcow2", recorded)
		i, err := vdisk.Open("vm/top.qcow2", vdisk.Options{ParentDirs: []string{"templates"}})
		must(t, err)
		if digest(t, i) != digest(t, open(t, template)) || len(i.Warnings()) > 0 {
			t.Errorf("%s: the parents are %q: %q", recorded, i.Parents, i.Warnings())
		}
		must(t, i.Close())
		if got := open(t, "vm/top.qcow2").Warnings(); len(got) != 1 || !strings.HasPrefix(got[0], unrelated+" is used as the backing file") {
			t.Errorf("%s, without the folder: %q", recorded, got)
		}
	}
	overlay(t, "vm/top.qcow2", "raw.img")
	if got := open(t, "vm/top.qcow2").Warnings(); len(got) > 0 {
		t.Errorf("a backing file at its recorded path: %q", got)
	}
}

func TestAFlatVMDKGrowsThroughALinkAndKeepsItsOwner(t *testing.T) {
	t.Chdir(t.TempDir())
	convert(t, rawDisk(t, ".", mib, 1), "vm.vmdk", vdisk.Target{Format: vdisk.VMDK, Subformat: "monolithicFlat"})
	owner := os.Geteuid()
	if owner == 0 {
		owner = 1234
	}
	must(t, errors.Join(os.Symlink("vm.vmdk", "current.vmdk"), os.Chown("vm.vmdk", owner, -1)))
	size := int64(mib)
	for name, grow := range map[string]func() error{
		"Grow": func() error { return vdisk.Grow("current.vmdk", vdisk.Options{}, size) },
		"Edit": func() error {
			return vdisk.Edit("current.vmdk", vdisk.Options{}, func(e *vdisk.Editor) error { return e.Grow(size) })
		},
	} {
		size += mib
		must(t, grow())
		i, err := vdisk.Open("vm.vmdk", vdisk.Options{})
		must(t, err)
		info, err := os.Stat("vm.vmdk")
		must(t, errors.Join(err, i.Close()))
		if uid := info.Sys().(*syscall.Stat_t).Uid; i.Size() != size || int(uid) != owner || !vdisk.SameFile("current.vmdk", "vm.vmdk") {
			t.Errorf("%s: %d bytes and owner %d, or the link was replaced", name, i.Size(), uid)
		}
	}
}

func TestALinkedDescriptorOfAnotherDiskIsNotChanged(t *testing.T) {
	t.Chdir(t.TempDir())
	source := rawDisk(t, ".", mib, 1)
	for _, folder := range []string{"template", "clone"} {
		must(t, os.Mkdir(folder, 0o700))
		convert(t, source, folder+"/vm.vmdk", vdisk.Target{Format: vdisk.VMDK, Subformat: "monolithicFlat"})
	}
	must(t, errors.Join(os.Remove("clone/vm.vmdk"), os.Symlink("../template/vm.vmdk", "clone/vm.vmdk")))
	if err := vdisk.Grow("clone/vm.vmdk", vdisk.Options{}, 2*mib); !errors.Is(err, fault.Precondition) {
		t.Errorf("Grow: %v", err)
	}
	if size := open(t, "template/vm.vmdk").Size(); size != mib {
		t.Errorf("the template has %d bytes", size)
	}
}
