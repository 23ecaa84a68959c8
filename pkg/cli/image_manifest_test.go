//go:build linux

package cli

import (
	"os/exec"
	"strings"
	"testing"
)

const appliances = `
set -eu
yes text | head -c 1M > data.raw
qemu-img convert -O vmdk data.raw disk.vmdk
sum() { "sha$1sum" "$2" | cut -d' ' -f1; }
damage() { printf X | dd of="$1" bs=1 seek=200000 conv=notrunc status=none; }
split -b 700K -d -a 9 disk.vmdk disk.vmdk.
for chunk in disk.vmdk.0*; do echo "SHA512($chunk)= $(sum 512 $chunk)"; done > chunks.mf
echo "SHA256(disk.vmdk)= $(sum 256 disk.vmdk)" > vmware.mf
printf 'SHA1 (vm.ovf) = 00\r\nSHA1 (disk.vmdk) = %s\r\n' "$(sum 1 disk.vmdk)" > virtualbox.mf
echo edited > vm.ovf
for state in good bad; do
	tar cf $state-vmware.ova vmware.mf disk.vmdk
	tar cf $state-virtualbox.ova vm.ovf disk.vmdk virtualbox.mf
	tar cf $state-chunks.ova chunks.mf disk.vmdk.0*
	damage disk.vmdk; damage disk.vmdk.000000001
done
`

func TestAnOVAIsComparedWithItsManifest(t *testing.T) {
	t.Chdir(t.TempDir())
	if out, err := exec.CommandContext(t.Context(), "sh", "-c", appliances).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, kind := range []string{"vmware", "virtualbox", "chunks"} {
		for line, fails := range map[string]bool{
			"check good-KIND.ova": false, "convert good-KIND.ova good-KIND.vdi": false, "info bad-KIND.ova": false,
			"check bad-KIND.ova": true, "convert bad-KIND.ova bad-KIND.vdi": true, "import bad-KIND.ova rbd:rbd/vm": true,
			"convert bad-KIND.ova as-is-KIND.vdi --as-is": false,
		} {
			line = "image " + strings.ReplaceAll(line, "KIND", kind)
			out, err := runLine(t, line)
			if (err != nil) != fails || fails && !strings.Contains(out+err.Error(), "does not have the checksum") {
				t.Errorf("%s: %v\n%s", line, err, out)
			}
		}
	}
}
