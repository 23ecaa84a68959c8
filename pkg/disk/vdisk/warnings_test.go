package vdisk_test

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
)

func TestAnImageThatQEMUWritesToIsReportedAndNotReplaced(t *testing.T) {
	t.Chdir(t.TempDir())
	source := rawDisk(t, ".", mib, 1)
	overlay(t, "vm.qcow2", "raw.img")
	qemu := exec.CommandContext(t.Context(), "qemu-io", "vm.qcow2")
	commands, err := qemu.StdinPipe()
	must(t, err)
	output, err := qemu.StdoutPipe()
	must(t, errors.Join(err, qemu.Start()))
	_, err = bufio.NewReader(output).ReadString('>') // the prompt follows the locks
	must(t, err)
	// The backing file is locked too, but only for reading.
	if got := open(t, "vm.qcow2").Warnings(); len(got) != 1 || !strings.HasPrefix(got[0], "vm.qcow2 is open for writing") {
		t.Errorf("the warnings are %q", got)
	}
	target := vdisk.Target{Path: "vm.qcow2", Format: vdisk.QCOW2, Overwrite: true}
	if err := vdisk.Convert(t.Context(), open(t, source), target, nil); !errors.Is(err, fault.Busy) {
		t.Errorf("while QEMU runs: %v", err)
	}
	must(t, errors.Join(commands.Close(), qemu.Wait()))
	must(t, vdisk.Convert(t.Context(), open(t, source), target, nil))
}

func TestAQCOW2ThatIsCutInItsLastClusterIsReported(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, test := range []struct{ size, cut, missing int64 }{
		{mib, 0, 0}, {mib, 1, 1}, {mib, 60000, 60000}, {mib + 512, 65536 - 512, 0}, {mib + 512, 65536 - 500, 12},
	} {
		must(t, os.WriteFile("raw.img", []byte(strings.Repeat("x", int(test.size))), 0o600))
		tool(t, "qemu-img", "convert", "-f", "raw", "-O", "qcow2", "raw.img", "cut.qcow2")
		info, err := os.Stat("cut.qcow2")
		must(t, err)
		must(t, os.Truncate("cut.qcow2", (info.Size()+65535)&^65535-test.cut))
		i := open(t, "cut.qcow2")
		damage, _, err := i.Check(1)
		must(t, err)
		if err := i.CheckCurrent(); (err != nil) != (test.missing > 0) {
			t.Errorf("%+v: as the source of a copy: %v", test, err)
		}
		for _, got := range []string{strings.Join(i.Warnings(), ""), strings.Join(damage, "")} {
			if (got != "") != (test.missing > 0) || got != "" && !strings.Contains(got, fmt.Sprintf("lacks %d bytes", test.missing)) {
				t.Errorf("%+v: %q", test, got)
			}
		}
	}
}
