//go:build linux

package cli

import (
	"os/exec"
	"strings"
	"testing"
)

func TestInfoAndConvertNameWhatIsNotConverted(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct{ file, script, want string }{
		{"a.raw", `truncate -s 16M a.raw; printf 'g\nn\n1\n\n\nw\n' | fdisk -b 4096 a.raw`, "sectors of 4096 bytes"},
		{"b.qcow2", "qemu-img create -f qcow2 b.qcow2 1M; qemu-img snapshot -c before b.qcow2", "1 internal snapshot"},
		{"c.qcow2", "qemu-img create -f qcow2 c.qcow2 1M; qemu-img bitmap --add c.qcow2 backup", "dirty bitmaps"},
		{"d.qcow2", "qemu-img create -f qcow2 -b c.qcow2 -F qcow2 d.qcow2", "parents, which are merged"},
		{"e.vmdk", "qemu-img create -f vmdk -o adapter_type=ide e.vmdk 1M", `adapter type "ide"`},
		{"f.vhdx", "qemu-img create -f vhdx f.vhdx 1M", "another serial number"},
	} {
		if out, err := exec.CommandContext(t.Context(), "sh", "-ec", c.script).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", c.script, err, out)
		}
		for _, line := range []string{"image info " + c.file, "image convert " + c.file + " " + c.file + ".vdi"} {
			if out, err := runLine(t, line); err != nil || !strings.Contains(out, c.want) {
				t.Errorf("%q: want %q, got %v:\n%s", line, c.want, err, out)
			}
		}
	}
}
