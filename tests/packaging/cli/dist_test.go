// Package cli tests the archives of `make dist`, and runs their Windows program under wine.
package cli

import (
	"debug/elf"
	"debug/macho"
	"debug/pe"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

const version = "v0.0.0-test"

// sh runs a script in dir and returns its output. $repo is the repository.
func sh(t *testing.T, dir, script string) string {
	t.Helper()
	repo, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "repo="+repo)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

// Windows lacks the most system calls, so one build finds nearly every use of Linux in a portable file.
func TestTheCommandLineBuildsForWindows(t *testing.T) {
	sh(t, "../../..", "GOOS=windows GOARCH=amd64 CGO_ENABLED=0 go build -trimpath -o /dev/null ./cmd/holdfast")
}

func TestTheArchivesHaveWorkingPrograms(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	sh(t, dir, `make -C "$repo" dist DIST="$PWD" VERSION=`+version)
	machines := map[string]any{
		"linux-amd64": elf.EM_X86_64, "linux-arm64": elf.EM_AARCH64, "darwin-amd64": macho.CpuAmd64, "darwin-arm64": macho.CpuArm64,
		"windows-amd64": uint16(pe.IMAGE_FILE_MACHINE_AMD64),
	}
	if out := sh(t, dir, "sha256sum --check --strict SHA256SUMS"); strings.Count(out, ": OK\n") != len(machines) {
		t.Errorf("SHA256SUMS does not list %d archives:\n%s", len(machines), out)
	}
	programs := map[string]string{}
	for system, want := range machines {
		name := "holdfast-" + version + "-" + system
		unpack, program := "tar -xzf "+name+".tar.gz; test -x "+name+"/holdfast", "holdfast"
		if system == "windows-amd64" {
			unpack, program = "unzip -q "+name+".zip", "holdfast.exe"
		}
		sh(t, dir, unpack+`; cmp "$repo/LICENSE" `+name+"/LICENSE")
		programs[system] = filepath.Join(dir, name, program)
		if got := machineOf(programs[system]); got != want {
			t.Errorf("%s: the machine type is %v, want %v", system, got, want)
		}
	}
	t.Run("wine", func(t *testing.T) {
		if runtime.GOARCH != "amd64" {
			t.Skip("wine needs an amd64 machine for this program")
		}
		testUnderWine(t, programs["windows-amd64"], programs["linux-amd64"])
	})
}

// machineOf returns a program's machine type, in the Go type of its file format, or nil.
func machineOf(path string) any {
	if f, err := elf.Open(path); err == nil {
		defer f.Close()
		return f.Machine
	}
	if f, err := macho.Open(path); err == nil {
		defer f.Close()
		return f.Cpu
	}
	if f, err := pe.Open(path); err == nil {
		defer f.Close()
		return f.Machine
	}
	return nil
}

// inputs creates a disk with ext4 and, behind it, swap, in several formats.
const inputs = `
cp "$repo"/pkg/cli/testdata/placement/* "$repo"/pkg/placement/crush/testdata/small.bin .
truncate -s 32M in.img; printf 'label: gpt\n2048,32768\n36864,18432,S\n' | sfdisk -q in.img
mkfs.ext4 -q -b 4096 -E offset=1048576,nodiscard in.img 16M
head -c 9M /dev/urandom | dd of=in.img bs=1M seek=18 conv=notrunc iflag=fullblock status=none
for format in vmdk vdi vhdx; do qemu-img convert -O $format in.img in.$format; done
qemu-img convert -O vmdk -o subformat=monolithicFlat in.img flat.vmdk
qemu-img convert -c -O qcow2 in.img in.qcow2; gzip -k in.qcow2
mkdir folder; qemu-img create -q -f qcow2 -b in.qcow2 -F qcow2 overlay.qcow2
for file in in.img in.vmdk in.vdi; do cp $file "grow.${file#in.}"; done
`

// step is a command line of the Windows program.
type step struct {
	line  string
	fails bool
	says  string // if empty, the output must equal that of the Linux program
	check string // a script that runs after all steps
}

// steps returns the commands to test. linux is the Linux program, which provides the tokens and the expected disk.
func steps(t *testing.T, dir, linux string) []step {
	const (
		grow  = " --size 64MiB --grow-partition 1"
		dumps = " --osdmap osd.json --crush crush.txt --pgs pg.json"
		next  = "next: in the virtual machine, run: resize2fs /dev/sdX1"
	)
	sh(t, dir, linux+" image convert in.img grown.img"+grow)
	same := func(want, file string) string {
		return fmt.Sprintf("qemu-img compare %s %[2]s; qemu-img check %[2]s || [ $? = 63 ]", want, file) // 63: raw has no check
	}
	list := []step{
		{line: "--version"},
		{line: "image info in.vmdk"},
		{line: "image check in.qcow2"},
		{line: "layout plan --disks 2x4TB,8TB"},
		{line: "placement balance" + dumps},
		{line: "crush map --crush small.bin --rule 0 --num-rep 3 --max-x 100"},
		{line: "image convert in.vmdk out.vdi", says: "created", check: same("in.img", "out.vdi")},
		{line: "image convert in.vmdk out.vdi", fails: true, says: "already exists"},
		{line: "image convert in.vhdx out.vdi --overwrite", says: "created"},
		{line: `image convert in.qcow2.gz 'folder\디스크 1.vmdk'`, says: "created", check: same("in.img", "'folder/디스크 1.vmdk'")},
		{line: "image convert overlay.qcow2 out.img", says: "created", check: "cmp in.img out.img"},
		{line: "image convert in.vdi esx.vmdk --subformat monolithicFlat", says: "esx-flat.vmdk", check: same("in.img", "esx.vmdk")},
		{line: "image convert in.vdi out.qcow2 --grow-fs" + grow, says: next, check: same("grown.img", "out.qcow2")},
		{line: "image grow esx.vmdk --size 40MiB", says: "grew from 32 MiB to 40 MiB"},
		{line: `image convert in.vdi '\\.\NUL'`, fails: true, says: "needs Linux"},
		{line: "volume create data --size 1GiB", fails: true, says: "`holdfast volume` needs Linux"},
		{line: "image import in.vdi rbd/disk", fails: true, says: "`holdfast image import` needs Linux"},
		{line: "help volume create", says: "Needs Linux"},
	}
	for _, file := range []string{"grow.img", "grow.vmdk", "grow.vdi", "flat.vmdk"} {
		line := "image grow " + file + grow + " --grow-fs"
		token := sh(t, dir, linux+" "+line+` --dry-run | grep -o -- ' --token \w*'`)
		list = append(list, step{
			line: line + strings.TrimSuffix(token, "\n"), says: next, check: same("grown.img", file) + "; test ! -e " + file + ".holdfast-journal",
		})
	}
	return list
}

// testUnderWine runs all steps in one session of wine, because starting one takes seconds.
func testUnderWine(t *testing.T, windows, linux string) {
	dir := t.TempDir()
	sh(t, dir, inputs)
	list := steps(t, dir, linux)
	script := "export WINEPREFIX=" + t.TempDir() + " WINEDEBUG=-all LC_ALL=C.UTF-8\nwineserver -p; wine wineboot --init\n"
	for n, s := range list {
		script += fmt.Sprintf("wine %s %s > %d.out 2>&1 || touch %[3]d.failed\n", windows, s.line, n)
	}
	if err := os.WriteFile(filepath.Join(dir, "steps.sh"), []byte(script+"wineserver -k; wineserver -w\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	sh(t, dir, `root=$repo/tests/harness/realceph/release/root.sh; "$root" make wine; "$root" enter wine bash steps.sh`)
	for n, s := range list {
		out := sh(t, dir, fmt.Sprintf("cat %d.out", n))
		if _, err := os.Stat(fmt.Sprintf("%s/%d.failed", dir, n)); (err == nil) != s.fails || !strings.Contains(out, s.says) {
			t.Errorf("%s: want failure: %v, and %q in\n%s", s.line, s.fails, s.says, out)
			continue
		}
		if s.says == "" {
			if want := sh(t, dir, linux+" "+s.line); out != want {
				t.Errorf("%s prints\n%sbut on Linux\n%s", s.line, out, want)
			}
		}
		sh(t, dir, s.check)
	}
	if left := sh(t, dir, "find . -name '.*' -not -name ."); left != "" {
		t.Errorf("temporary files are left:\n%s", left)
	}
}
