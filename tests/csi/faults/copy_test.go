package faults

import (
	"bytes"
	"crypto/rand"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

// startClone runs `holdfast volume clone` until its copy has sessions with the MDS. The result waits for the command.
func (b *bed) startClone(t *testing.T, name string) func() (string, error) {
	t.Helper()
	var out bytes.Buffer
	cmd := exec.CommandContext(t.Context(), b.holdfast, "volume", "--data-dir", b.dir, "clone", "source", name)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	b.await(t, "copying", func() bool { return b.copySessions(t) == 2 })
	return func() (string, error) {
		err := cmd.Wait()
		return out.String(), err
	}
}

func (b *bed) copySessions(t *testing.T) int {
	t.Helper()
	return strings.Count(b.ceph(t, "tell", "mds.a", "session", "ls"), `"uuid": "hf-`)
}

// interruptedCopies clones a volume with a large hole, which takes some seconds to read.
func interruptedCopies(t *testing.T, b *bed) {
	dir, content := scratch.Dir(t, "copy"), []byte(rand.Text())
	defer os.Remove(dir)
	file := filepath.Join(dir, "file")
	b.run(t, "volume", "create", "source", "--type", "cephfs", "--size", "2TiB")
	b.run(t, "volume", "mount", "source", dir)
	for _, err := range []error{os.WriteFile(file, content, 0o600), os.Truncate(file, 30<<30), os.WriteFile(file+"2", content, 0o600)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	b.run(t, "volume", "umount", "source")

	killed := b.startClone(t, "killed")
	b.signal(t, b.pids(t, "csi"), syscall.SIGKILL)
	if out, err := killed(); err != nil || !strings.Contains(out, "so far") {
		t.Fatalf("the clone whose controller was killed: %v\n%s", err, out)
	}
	b.await(t, "free of copiers", func() bool { return b.copySessions(t) == 0 })
	b.run(t, "volume", "mount", "killed", dir)
	if got, err := os.ReadFile(file + "2"); err != nil || !bytes.Equal(got, content) {
		t.Errorf("the clone has %q, %v", got, err)
	}
	b.run(t, "volume", "umount", "killed")

	b.ceph(t, "osd", "pool", "set-quota", "cephfs.data", "max_objects", "1")
	b.await(t, "full", func() bool { return strings.Contains(b.ceph(t, "osd", "pool", "ls", "detail"), "full_quota") })
	out, err := exec.CommandContext(t.Context(), b.holdfast, "volume", "--data-dir", b.dir, "clone", "source", "full").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "add OSDs") {
		t.Errorf("a clone into a full pool: %v\n%s", err, out)
	}
	b.ceph(t, "osd", "pool", "set-quota", "cephfs.data", "max_objects", "0")
	b.await(t, "below its quota", func() bool { return !strings.Contains(b.ceph(t, "osd", "pool", "ls", "detail"), "full_quota") })

	b.run(t, "volume", "mount", "source", dir)
	if err := os.Truncate(file, 1<<40-1); err != nil { // this copy needs minutes
		t.Fatal(err)
	}
	b.run(t, "volume", "umount", "source")
	deleted := b.startClone(t, "deleted")
	b.run(t, "volume", "delete", "deleted", "--yes")
	if out, err := deleted(); err == nil || !strings.Contains(out, "deleted during its copy") {
		t.Errorf("the clone that was deleted: %s", out)
	}
	b.run(t, "volume", "delete", "killed", "--yes")
	b.run(t, "volume", "delete", "source", "--yes")
	if left := b.left(t); len(left) != 0 {
		t.Errorf("left %v", left)
	}
}
