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
	own.SetArgs([]string{"image", "convert", "backing", device, "--from", "raw", "--token", token})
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
