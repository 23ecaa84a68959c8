package vdisk_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
)

func TestAFileThatIsOpenForWritingIsNotCopiedGrownOrReplaced(t *testing.T) {
	t.Chdir(t.TempDir())
	source := rawDisk(t, t.TempDir(), mib, 1)
	tool(t, "qemu-img", "convert", "-O", "vmdk", "-o", "subformat=monolithicFlat", source, "vm.vmdk")
	writer, err := os.OpenFile("vm-flat.vmdk", os.O_RDWR, 0) // without a lock, like VirtualBox
	must(t, err)
	i := open(t, "vm.vmdk")
	if err := i.CheckCurrent(); !errors.Is(err, fault.Precondition) {
		t.Errorf("copy: %v", err)
	}
	must(t, i.Close())
	if err := vdisk.Grow("vm.vmdk", vdisk.Options{}, 2*mib); !errors.Is(err, fault.Busy) {
		t.Errorf("grow: %v", err)
	}
	target := vdisk.Target{Path: "vm.vmdk", Format: vdisk.VMDK, Subformat: "monolithicFlat", Overwrite: true}
	if err := vdisk.Convert(t.Context(), open(t, source), target, nil); !errors.Is(err, fault.Busy) {
		t.Errorf("replace: %v", err)
	}
	must(t, writer.Close())
	must(t, open(t, "vm.vmdk").CheckCurrent())

	must(t, errors.Join(os.Mkdir("vm.vmdk.lck", 0o700), os.WriteFile("vm.vmdk.lck/M1.lck", nil, 0o600)))
	if err := open(t, "vm.vmdk").CheckCurrent(); !errors.Is(err, fault.Precondition) {
		t.Errorf("with VMware's lock: %v", err)
	}
}

func TestASourceThatChangesDuringAConversionLeavesNoTarget(t *testing.T) {
	for _, target := range []vdisk.Target{{Format: vdisk.VDI}, {Format: vdisk.VMDK, Subformat: "vmfs"}} {
		t.Chdir(t.TempDir())
		parent := rawDisk(t, ".", mib, 1)
		overlay(t, "vm.qcow2", "raw.img")
		must(t, os.Chtimes(parent, time.Time{}, time.Now().Add(-time.Hour)))
		i, folder := open(t, "vm.qcow2"), t.TempDir()
		must(t, i.CheckCurrent())
		target.Path, target.Source = filepath.Join(folder, "new"), i
		err := vdisk.Convert(t.Context(), i, target, func(_, _ int64) {
			if file, err := os.OpenFile(parent, os.O_RDWR, 0); err == nil {
				_, _ = file.WriteString("new")
				_ = file.Close()
			}
		})
		if left, _ := os.ReadDir(folder); !errors.Is(err, fault.Precondition) || len(left) > 0 {
			t.Errorf("%s: %v; left %v", target.Format, err, left)
		}
	}
}
