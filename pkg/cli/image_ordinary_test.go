package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// ordinaryImages is a script that creates disks in the current directory as their vendors' tools do.
const ordinaryImages = `
set -eu
disk() { truncate -s 32M "$1"; printf "$2" | sfdisk -q "$1"; }
ext4() { mkfs.ext4 -q -F -b 4096 -E offset=$((1 << 20)),nodiscard "$1" 8192k; }
poke() { printf "$3" | dd of="$1" bs=1 seek="$2" conv=notrunc status=none; }
disk reused.img 'label: gpt\n2048,8192\n'; disk head 'label: dos\n2048,16384,83\n'
dd if=head of=reused.img bs=1M count=1 conv=notrunc status=none; ext4 reused.img
truncate -s 32M large.img; ext4 large.img
poke large.img 446 '\0\376\377\377\203\376\377\377\0\1\0\0\0\10\0\0'; poke large.img 510 '\125\252'
disk gap.img 'label: dos\n2048,16384,83\n22528,8192,82\n'; ext4 gap.img
disk windows.img 'label: gpt\n,2048,U\n,16384,EBD0A0A2-B9E5-4433-87C0-68B6B72699C7\n,4096,DE94BBA4-06D1-4D40-A16A-BFD50179D6AC\n'
disk unknown.img 'label: gpt\n2048,8192\n'; poke unknown.img $((1 << 20)) 'not known'
disk router.img 'label: dos\n512,2048,83\n4096,50000,83\n'; truncate -s 3000001 router.img
head -c 1M gap.img > start.img
mkfs.ext4 -q -O orphan_file orphan.img 100M; head -c 12M orphan.img > whole.img
truncate -s 1M backup; poke backup 0 'VMA\0\0\0\0\1'

yes text | head -c 1M > data.raw
qemu-img convert -c -O qcow2 data.raw damaged.qcow2; cp damaged.qcow2 marked.qcow2; cp damaged.qcow2 base.qcow2
poke damaged.qcow2 $((5 << 16)) XXXXXXXXXXXXXXXX; poke marked.qcow2 79 '\2'
qemu-img create -q -f qcow2 -b base.qcow2 -F qcow2 overlay.qcow2
cp marked.qcow2 below.qcow2; qemu-img create -q -f qcow2 -u -b below.qcow2 -F qcow2 above.qcow2 1M
cp data.raw cloud.img; qemu-img create -q -f qcow2 -b cloud.img -F raw instance.img
qemu-img convert -O vmdk data.raw vm.vmdk
qemu-img create -q -f vmdk -b vm.vmdk -F vmdk vm-000002.vmdk; qemu-img create -q -f vmdk -b vm-000002.vmdk -F vmdk vm-000001.vmdk
for name in esxi flat; do qemu-img convert -O vmdk -o subformat=monolithicFlat data.raw $name.vmdk; done
printf '\357\273\277# Disk DescriptorFile\r\nversion=9\r\nCID=1\r\nparent%s\r\ncreateType="seSparse"\r\n' "$(grep -a ^CID esxi.vmdk)" > esxi-000001.vmdk
printf 'parentFileNameHint="C:\\VMs\\ESXI.vmdk"\r\nRW 2048 SESPARSE "missing.vmdk"\r\n' >> esxi-000001.vmdk
`

func TestOrdinaryImagesAreNotMisread(t *testing.T) {
	t.Chdir(t.TempDir())
	if out, err := exec.CommandContext(t.Context(), "sh", "-c", ordinaryImages).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	const grow = " --size 64MiB --grow-partition last --grow-fs"
	for _, c := range []struct {
		line  string
		fails bool
		says  string
	}{
		{"image convert reused.img reused.raw" + grow, false, "63 MiB     at 1 MiB      ext4"},
		{"image convert large.img large.raw" + grow, false, "sectors of 4096 bytes"},
		{"image convert gap.img gap.raw --size 1GiB --grow-partition 1 --grow-fs", false, "move: partition 2 from 11 MiB to 1020 MiB"},
		{"image convert windows.img windows.raw --size 64MiB --grow-partition last", false, "recovery partition; " +
			"you probably meant partition 2"},
		{"image convert unknown.img unknown.raw" + grow, false, "not grown: partition 1 contains no file system that Holdfast recognizes"},
		{"image convert router.img router.qcow2 --as-is", false, "padded with 319 bytes of zeros"},
		{"image convert router.img router.vdi", true, "a partition extends past the end of the disk"},
		{"image convert router.img router.vdi --size 16MiB", true, "a partition extends past the end of the disk"},
		{"image convert router.img router.vdi --size 32MiB", false, "created"},
		{"image grow router.img --size 32MiB --dry-run", false, "before the growth, a partition extends past the end of the disk"},
		{"image import router.img rbd:rbd/vm", true, "a partition extends past the end of the disk"},
		{"image check start.img", true, "a partition extends past the end of the disk"},
		{"image convert whole.img whole.vdi", true, "the ext4 file system extends past the end of the disk"},
		{"image convert orphan.img orphan.raw --size 40GiB --grow-fs", false, "ext4 fills the disk"},
		{"image check router.img", true, "a partition extends past the end of the disk"},
		{"image convert gap.img gap.vdi", false, "created"},
		{"image grow gap.vdi --size 64TiB --grow-partition 2 --dry-run", true, "blocks are supported"},
		{"image convert gap.img gap.vmdk --size 3TiB --dry-run", false, "at most 2 TiB of data"},
		{"image convert router.img router.raw --size 64MiB --grow-partition last", false, "62 MiB     at 2 MiB"},
		{"image convert overlay.qcow2 esx.vmdk --subformat monolithicFlat", false, "together with the data in esx-flat.vmdk"},
		{"image convert esx.vmdk esx.vmdk --subformat vmfs --overwrite", true, "one of the source files"},
		{"image convert data.raw new.vhdx", true, "writes only VDI, VMDK, qcow2 and raw"},
		{"image convert data.raw new.vhdx --format vhdx", true, "want vdi, vmdk, qcow2 or raw"},
		{"image info cloud.img", false, "newer data is in instance.img"},
		{"image info instance.img", false, "parent       cloud.img"},
		{"image grow cloud.img --size 1GiB", true, "instance.img"},
		{"image convert backup backup.raw", true, "`vma extract`"},
		{"image convert vm.vmdk vm.raw", true, "use the newest file, vm-000001.vmdk. To use this file anyway, add --as-is"},
		{"image convert vm-000002.vmdk vm.raw --dry-run", true, "use the newest file, vm-000001.vmdk."},
		{"image convert esxi-flat.vmdk vm.raw", true, "use the newest file, esxi-000001.vmdk."},
		{"image import vm.vmdk rbd:rbd/vm", true, "use the newest file, vm-000001.vmdk."},
		{"image convert vm-000001.vmdk newest.raw", false, "created"},
		{"image convert vm.vmdk vm.raw --as-is", false, "newer data is in vm-000002.vmdk, then in vm-000001.vmdk"},
		{"image info vm-000002.vmdk", false, "newer data is in vm-000001.vmdk"},
		{"image info esxi-flat.vmdk", false, "newer data is in esxi-000001.vmdk"},
		{"image info base.qcow2", false, "newer data is in overlay.qcow2"},
		{"image grow esxi.vmdk --size 1GiB", true, "esxi-000001.vmdk is a snapshot"},
		{"image grow flat-flat.vmdk --size 1GiB", true, "holdfast image grow flat.vmdk"},
		{"image grow flat.vmdk --size +1GiB", false, "(1074790400 bytes)"},
		{"image convert data.raw more.raw --size +1MiB", false, "virtual size 2 MiB (was 1 MiB)"},
		{"image check base.qcow2", false, "nothing wrong"},
		{"image check damaged.qcow2", true, "cannot be decompressed"},
		{"image check marked.qcow2", true, "marked the image as corrupt"},
		{"image convert marked.qcow2 marked.raw", true, "marked marked.qcow2 as corrupt"},
		{"image convert above.qcow2 marked.raw", true, "marked below.qcow2 as corrupt"},
		{"image convert marked.qcow2 marked.raw --as-is", false, "its content may be wrong"},
		{"layout grow --disks 4TB --step add:4TB --rate 150", true, "--rate: 150 has no unit"},
		{"layout grow --disks 4TB --step grow:disk1=+5TB", true, "cannot be relative"},
	} {
		out, err := runLine(t, c.line)
		if err != nil {
			out += err.Error()
		}
		if (err != nil) != c.fails || !strings.Contains(out, c.says) {
			t.Errorf("%s: %v, want %q in\n%s", c.line, err, c.says, out)
		}
	}
	for file, sector := range map[string]int64{"reused.raw": 512, "large.raw": 4096} {
		fileSystemFillsPartition(t, file, sector)
	}
}

// fileSystemFillsPartition checks a 64 MiB disk with sfdisk and e2fsck.
func fileSystemFillsPartition(t *testing.T, file string, sector int64) {
	t.Helper()
	var dump struct {
		Table struct{ Partitions []struct{ Start, Size int64 } } `json:"partitiontable"`
	}
	table, err := exec.CommandContext(t.Context(), "sfdisk", "--json", file).Output()
	data, readErr := os.ReadFile(file)
	if err := errors.Join(err, readErr, json.Unmarshal(table, &dump)); err != nil {
		t.Fatal(err)
	}
	p := dump.Table.Partitions[0]
	if p.Start*sector != 1<<20 || p.Size*sector != 63<<20 {
		t.Fatalf("%s: %+v", file, p)
	}
	if err := os.WriteFile("partition", data[1<<20:], 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), "e2fsck", "-fn", "partition").CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("/16128 blocks")) {
		t.Errorf("%s: %v\n%s", file, err, out)
	}
}
