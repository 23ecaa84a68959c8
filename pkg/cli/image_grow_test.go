package cli

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/inspect"
)

// growHelpers are shell functions that create and check disks. Offsets and sizes are MiB.
const growHelpers = `
disk() { truncate -s "$2"M "$1"; printf "$3" | sfdisk -q "$1"; }
fs() { to=$1 at=$2; rm -f fs; truncate -s "$3"M fs; shift 3; "$@" fs; put "$to" "$at"; }
put() { dd if=fs of="$1" bs=1M seek="$2" conv=notrunc,sparse status=none; }
get() { dd if="$1" of=fs bs=1M skip="$2" count="$3" conv=sparse status=none; }
poke() { printf "$3" | dd of="$1" bs=1 seek="$2" conv=notrunc status=none; }
ext4() { get "$@"; e2fsck -fn fs | grep "/$(($3 * 256)) blocks"; e2fsck -fn fs; }
number() { test "$(od -An -tu4 -j"$2" -N4 "$1" | tr -d ' ')" = "$3"; }
mkext4='mkfs.ext4 -q -b 4096'
debian() { disk in 32 'label: dos\n2048,32768,83,*\n36862,18434,5\n36864,18432,82\n'; fs in 1 16 $mkext4; fs in 18 9 mkswap; }
windows() {
  disk in 16 'label: gpt\n2048,8192,EBD0A0A2-B9E5-4433-87C0-68B6B72699C7\n10240,8192,DE94BBA4-06D1-4D40-A16A-BFD50179D6AC\n'
  fs in 5 4 mkntfs -FQq -p 10240; fs in 1 4 mkntfs -FQq -p 2048
  printf "$1" > h; truncate -s 8K h; for n in $(seq 30); do ntfscp fs h file$n; done; ntfscp fs h hiberfil.sys; put in 1
}
`

func growScript(t *testing.T, script string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "sh", "-ecx", growHelpers+script).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

func TestDisksAreResizedWithTheirContent(t *testing.T) {
	const (
		convert = "image convert in out.raw "
		first   = convert + "--size 64MiB --grow-partition 1 --grow-fs"
		refused = "test ! -e out.raw"
		lost    = "truncate -s 9M in; fs in 1 8 $mkext4"
		router  = `disk in 40 'label: dos\n512,8192,83\n10240,60000,83\n'; poke in 5242880 hsqs; truncate -s 6M in`
		roomy   = `disk in 64 'label: gpt\n2048,16384\n'; fs in 1 8 $mkext4`
	)
	for name, c := range map[string]struct{ create, line, says, check string }{
		"Debian": {"debian", first, "move: partition 5 from 18 MiB to 55 MiB", "ext4 out.raw 1 53; get out.raw 55 9; blkid -p fs | grep swap"},
		"Windows": {"windows wake", first, "reagentc", `get out.raw 1 58; ntfsresize -fi fs | grep 'volume size: 608'
			ntfscat -f fs file7 | cmp - h
			get out.raw 59 4; ntfsfix -n fs; number fs 28 120832; number fs $((4194304 - 484)) 120832`},
		"hibernated Windows": {"windows HIBR", first, "is hibernated", refused},
		"hibernated Linux":   {"debian; poke in $((18 * 1048576 + 4086)) S1SUSPEND", first, "hibernated Linux", refused},
		"BIOS boot": {`disk in 16 'label: gpt\n2048,8192\n,2048,21686148-6449-6E6F-744E-656564454649\n'`, first, "BIOS boot partition",
			refused},
		"FAT": {`disk in 16 'label: dos\n2048,8192\n,8192,e\n'; fs in 5 4 mkfs.vfat`, first, "move:",
			"get out.raw 60 4; fsck.vfat -n fs; number fs 28 122880"},
		"no table": {"fs in 0 8 $mkext4", convert + "--size 64MiB --grow-fs", "ext4 fills the disk", "ext4 out.raw 0 64"},
		"NTFS no table": {"fs in 0 4 mkntfs -FQq", convert + "--size 8MiB --grow-partition last --grow-fs", "ntfs fills",
			"ntfsresize -fi out.raw"},
		"NTFS boot code": {`disk in 8 'label: dos\n2048,8192,7\n'; fs in 1 4 mkntfs -FQq; poke in 1049026 'text of the boot code'`,
			"image info in", "at 1 MiB      ntfs", ""},
		"lost table":       {lost, "image info in", "ext4 starts at 1 MiB", ""},
		"lost table grown": {lost, convert + "--size 64MiB --grow-fs", "restore the table", refused},
		"LUKS": {`disk in 16 'label: gpt\n2048,8192\n'; poke in 1048576 'LUKS\272\276\0\1'`, first, "cryptsetup resize",
			"sfdisk -d out.raw | grep 126976"},
		"cut short":    {router, convert + "--size 64MiB --grow-partition last", "before the end of partition 2", "true"},
		"truncated":    {router, convert + "--size 64MiB --grow-partition last --grow-fs", "not grown", "sfdisk -d out.raw | grep 120832"},
		"shrunk":       {roomy, convert + "--size 10MiB", "left out", "ext4 out.raw 1 8; sgdisk -v out.raw | grep 'No problems'"},
		"too small":    {roomy, convert + "--size 9MiB", "cannot be smaller than 9454080 bytes", refused},
		"rounded size": {roomy, convert + "--size 100MB", "rounded up to 100000256 bytes", "test $(stat -c %s out.raw) = 100000256"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			growScript(t, c.create)
			out, err := runLine(t, c.line)
			if err != nil {
				out += err.Error()
			}
			if (err != nil) != (c.check == refused) || !strings.Contains(out, c.says) {
				t.Fatalf("%v, want %q in\n%s", err, c.says, out)
			}
			growScript(t, c.check)
		})
	}
}

func TestMovingPartitionsInPlaceNeedsTheToken(t *testing.T) {
	t.Chdir(t.TempDir())
	growScript(t, "debian; qemu-img convert -f raw -O vdi in vm.vdi; cp vm.vdi before")
	const line = "image grow vm.vdi --size 64MiB --grow-partition 1 --grow-fs"
	for _, more := range []string{"", " --token 0123"} {
		if _, err := runLine(t, line+more); err == nil {
			t.Fatalf("%q is accepted", more)
		}
	}
	out, err := runLine(t, line+" --dry-run")
	token := regexp.MustCompile(` --token \w+`).FindString(out)
	if err != nil || token == "" {
		t.Fatalf("%v\n%s", err, out)
	}
	growScript(t, "cmp vm.vdi before")
	for range 2 {
		if _, err := runLine(t, line+token); err != nil {
			t.Fatal(err)
		}
	}
	growScript(t, "qemu-img check vm.vdi; qemu-img convert vm.vdi out; ext4 out 1 53; get out 55 9; blkid -p fs | grep swap")
	growScript(t, "cmp -i 392 -n 16 vm.vdi before; if cmp -i 408 -n 16 vm.vdi before; then exit 1; fi") // the UUID; the modification UUID
	if _, err := os.Stat("vm.vdi.holdfast-journal"); err == nil {
		t.Error("the journal is left")
	}
}

func TestLinkedCloneNoticesThatItsParentGrewInPlace(t *testing.T) {
	for _, subformat := range []string{"monolithicSparse", "monolithicFlat"} {
		t.Chdir(t.TempDir())
		growScript(t, `disk in 8 'label: dos\n2048,8192\n'; mkdir base clone
			qemu-img convert -f raw -O vmdk -o subformat=`+subformat+` in base/vm.vmdk
			qemu-img create -q -f vmdk -b "$PWD/base/vm.vmdk" -F vmdk clone/clone.vmdk`)
		for _, c := range []struct {
			grow    string
			changed bool
		}{{"--size 12MiB", false}, {"--size 16MiB --grow-partition 1 --dry-run", false}, {"--size 16MiB --grow-partition 1", true}} {
			if _, err := runLine(t, "image grow base/vm.vmdk "+c.grow); err != nil {
				t.Fatal(err)
			}
			_, err := runLine(t, "image info clone/clone.vmdk --parent-dir base")
			if (err != nil) != c.changed || c.changed && !strings.Contains(err.Error(), "was changed after the snapshot") {
				t.Errorf("%s, after %s: %v", subformat, c.grow, err)
			}
		}
		growScript(t, "qemu-img check base/vm.vmdk; if qemu-img convert clone/clone.vmdk out; then exit 1; fi")
	}
}

func TestHalfGrownDiskIsReportedWithItsJournal(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("vm.img", append([]byte(inspect.UnfinishedMark), make([]byte, 1<<20)...)[:1<<20], 0o600); err != nil {
		t.Fatal(err)
	}
	expect := func(line string, fails bool, want string) {
		t.Helper()
		if out, err := runLine(t, line); (err != nil) != fails || !strings.Contains(fmt.Sprint(out, err), want) {
			t.Errorf("%s: %v, want %q in\n%s", line, err, want, out)
		}
	}
	const missing = "restored the missing journal file vm.img.holdfast-journal"
	expect("image check vm.img", true, missing)
	expect("image info vm.img", false, missing)
	expect("image grow vm.img --size 2MiB", true, missing)
	expect("image convert vm.img new.vdi --size 2MiB --grow-partition 1", true, missing)
	growScript(t, "touch vm.img.holdfast-journal")
	expect("image check vm.img", true, "keep the journal file vm.img.holdfast-journal until the command has finished")
}

func TestJournalThatIsASymbolicLinkIsRefused(t *testing.T) {
	for _, target := range []string{"other", "missing"} {
		t.Chdir(t.TempDir())
		growScript(t, `disk in 8 'label: dos\n2048,8192\n'; cp in before; touch other; ln -s `+target+" in.holdfast-journal")
		_, err := runLine(t, "image grow in --size 16MiB --grow-partition 1")
		if err == nil || !strings.Contains(err.Error(), "in.holdfast-journal is reserved for the resize journal, but is not a regular file") {
			t.Errorf("a link to %s: %v", target, err)
		}
		growScript(t, "cmp in before; test ! -s other; test ! -e missing")
	}
}
