package cli

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/tests/harness/loop"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

func TestDeviceIsOverwrittenOnlyWithItsToken(t *testing.T) {
	tier.SystemAsRoot(t)
	t.Chdir(t.TempDir())
	old, want := bytes.Repeat([]byte("old!"), 6<<20), make([]byte, 20<<20+512)
	copy(want[9<<20:], "new")
	if err := errors.Join(os.WriteFile("backing", old, 0o600), os.WriteFile("disk.img", want, 0o600)); err != nil {
		t.Fatal(err)
	}
	name, err := exec.CommandContext(t.Context(), "losetup", "--find", "--show", "backing").Output()
	if err != nil {
		t.Fatal(err)
	}
	device := strings.TrimSpace(string(name))
	t.Cleanup(func() { _ = exec.Command("losetup", "-d", device).Run() })
	run := func(flags ...string) (string, error) {
		var out strings.Builder
		cmd := New(Streams{Out: &out, Err: &out}, "test")
		cmd.SetArgs(append([]string{"image", "convert", "disk.img", device}, flags...))
		err := cmd.ExecuteContext(t.Context())
		return out.String(), err
	}
	out, err := run("--dry-run")
	_, token, _ := strings.Cut(out, "--token '")
	if token, _, _ = strings.Cut(token, "'"); err != nil || token == "" {
		t.Fatalf("%s%v", out, err)
	}
	for _, flags := range [][]string{{}, {"--overwrite"}, {"--token", "other"}, {"--token", token, "--size", "1GiB"},
		{"--token", token, "--format", "vdi"}} {
		if _, err := run(flags...); err == nil {
			t.Errorf("%q is accepted", flags)
		}
	}
	own := New(Streams{Out: io.Discard, Err: io.Discard}, "test")
	own.SetArgs([]string{"image", "convert", "backing", device, "--from", "raw", "--as-is", "--token", token})
	if err := own.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), "would overwrite the source") {
		t.Errorf("converting a loop device's own file to it: %v", err)
	}
	holder, err := os.OpenFile(device, os.O_RDONLY|syscall.O_EXCL, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := run("--token", token); err == nil {
		t.Error("a device in use is overwritten")
	}
	holder.Close()
	if got, err := os.ReadFile("backing"); err != nil || !bytes.Equal(got, old) {
		t.Fatalf("a refused command has changed the device: %v", err)
	}
	if out, err := run("--token", token); err != nil {
		t.Fatalf("%s%v", out, err)
	}
	if got, err := os.ReadFile("backing"); err != nil || !bytes.HasPrefix(got, want) {
		t.Errorf("the device contains another disk: %v", err)
	}
}

func TestDeviceIsNotCopiedWhileItIsInUse(t *testing.T) {
	tier.SystemAsRoot(t)
	t.Chdir(t.TempDir())
	device, _ := loop.Disk(t, 8<<20)
	convert := func() error {
		cmd := New(Streams{Out: io.Discard, Err: io.Discard}, "test")
		cmd.SetArgs([]string{"image", "convert", device, "copy.vdi", "--from", "raw"})
		return cmd.ExecuteContext(t.Context())
	}
	for name, flags := range map[string]int{"claimed, as by a mount": os.O_RDONLY | syscall.O_EXCL, "open for writing": os.O_RDWR} {
		user, err := os.OpenFile(device, flags, 0)
		if err != nil {
			t.Fatal(err)
		}
		if err := convert(); !errors.Is(err, fault.Precondition) {
			t.Errorf("a device that is %s: %v", name, err)
		}
		user.Close()
	}
	if err := convert(); err != nil {
		t.Fatalf("an idle device: %v", err)
	}

	source, err := vdisk.Open(device, vdisk.Options{Format: vdisk.Raw})
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	err = vdisk.Convert(t.Context(), source, vdisk.Target{Path: "mixed.vdi", Format: vdisk.VDI, Source: source}, func(_, _ int64) {
		if writer, err := os.OpenFile(device, os.O_WRONLY|os.O_SYNC, 0); err == nil {
			_, _ = writer.WriteString("new")
			writer.Close()
		}
	})
	if _, missing := os.Stat("mixed.vdi"); !errors.Is(err, fault.Precondition) || missing == nil {
		t.Errorf("a device that is written during the conversion: %v; the target: %v", err, missing)
	}
}
