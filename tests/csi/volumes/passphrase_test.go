package volumes

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

// TestThePassphraseIsChangedByOneCommand has its own cluster, because other tests rely on the shared cluster's passphrase.
func TestThePassphraseIsChangedByOneCommand(t *testing.T) {
	b := &bed{realceph.Own(t, scratch.Dir(t, "pass"), "--osds", "1", "--osd-size", "4GiB"), realceph.Binary(t, "holdfast")}
	at, file := filepath.Join(t.TempDir(), "at"), filepath.Join(t.TempDir(), "new")
	b.run(t, "create", "secret", "--size", "320MiB", "--parameter", "encrypted=true")
	b.run(t, "mount", "secret", at)
	t.Cleanup(func() { _, _, _ = b.try("umount", "secret") })
	write(t, filepath.Join(at, "kept"), []byte("before"))
	b.run(t, "snapshot", "create", "secret", "then")
	opens := func(volume string) {
		t.Helper()
		b.run(t, "mount", volume, at)
		if data, err := os.ReadFile(filepath.Join(at, "kept")); string(data) != "before" {
			t.Errorf("%s has %q, %v", volume, data, err)
		}
		b.run(t, "umount", volume)
	}
	const typed = "0123 my house is #12 on elm street"
	write(t, file, []byte("encryptionPassphrase: "+typed+"\n"))
	b.refused(t, []string{"YAML parsing would alter", "change-passphrase"}, "rewrap", "--all", "--secrets-file", file)

	write(t, file, []byte("while it is mounted\n"))
	b.run(t, "change-passphrase", "--passphrase-file", file)
	b.run(t, "umount", "secret")
	for keys := range 2 {
		b.killChange(t, fmt.Sprint("interrupted ", keys), keys+1)
		opens("secret")
	}
	write(t, file, []byte(typed))
	if got := read[struct{ Opened []struct{ Name string } }](t, b, "change-passphrase", "--passphrase-file", file); len(got.Opened) != 2 {
		t.Errorf("opened %+v, want the volume and its snapshot", got.Opened)
	}
	stored := filepath.Join(b.Dir, "keys", "encryption.passphrase")
	if data, err := os.ReadFile(stored); string(data) != typed {
		t.Errorf("stored %q, %v", data, err)
	}

	// The user has saved only the new passphrase.
	if err := os.Remove(stored + ".old"); err != nil {
		t.Fatal(err)
	}
	for _, verb := range []string{"down", "up"} {
		if out, err := exec.CommandContext(t.Context(), b.program, "--data-dir", b.Dir, verb).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", verb, err, out)
		}
	}
	opens("secret")
	b.run(t, "clone", "--from-snapshot", "then", "restored")
	opens("restored")

	// The verification reads the image itself.
	zeros := filepath.Join(t.TempDir(), "zeros")
	write(t, zeros, make([]byte, 64<<10))
	image := strings.Fields(b.Tool(t, "rbd", "ls", "rbd"))[0]
	_, rest, _ := strings.Cut(b.Tool(t, "rbd", "info", "rbd/"+image), "block_name_prefix: ")
	b.Tool(t, "rados", "--pool", "rbd", "put", strings.Fields(rest)[0]+".0000000000000000", zeros, "--offset", "32768")
	b.refused(t, []string{"cannot unlock the image with the volume's key"}, "change-passphrase", "--dry-run")
}

// killChange sends SIGKILL to a passphrase change when the command starts to rewrap its nth key.
func (b *bed) killChange(t *testing.T, passphrase string, n int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), b.program, "--data-dir", b.Dir, "volume", "change-passphrase")
	cmd.Stdin = strings.NewReader(passphrase)
	progress, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(progress); n > 0 && lines.Scan(); n-- {
		if !strings.HasPrefix(lines.Text(), "rewrapping") {
			t.Errorf("the change says %q", lines.Text())
		}
	}
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
}
