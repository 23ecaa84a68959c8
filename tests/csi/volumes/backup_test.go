package volumes

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
)

func (b *bed) hasNoSnapshots(t *testing.T, v csiclient.Volume) bool {
	t.Helper()
	return strings.TrimSpace(b.Tool(t, "rbd", "snap", "ls", "--format", "json", "rbd/"+imageOf(t, b, v))) == "[]"
}

func TestTheDocumentedBackupComesBack(t *testing.T) {
	b := newBed(t)
	for fs, other := range map[string]string{"xfs": "ext4", "ext4": "xfs"} {
		t.Run(fs, func(t *testing.T) {
			original := b.volume(t, "--fs", fs, "--size", "320MiB")
			at := b.mount(t, original)
			file := filepath.Join(t.TempDir(), "backup.vmdk")
			note := filepath.Join(filepath.Dir(file), ".backup.vmdk.partial.json")
			begun := func() bool { data, _ := os.ReadFile(note); return bytes.Contains(data, []byte(`"begun"`)) }
			if output, killed := killedAt(t, b.imageCommand("export", original.Name, file), begun); !killed {
				t.Fatalf("ended before it was killed:\n%s", output)
			}
			until(t, nil, func() bool { return b.hasNoSnapshots(t, original) })

			if err := os.WriteFile(filepath.Join(at, "letter"), []byte("not synced"), 0o600); err != nil {
				t.Fatal(err)
			}
			b.image(t, "export", original.Name, file)
			if !b.hasNoSnapshots(t, original) {
				t.Error("the export has left its snapshot")
			}

			b.refused(t, []string{"--fs " + fs}, "create", "wrong", "--from-image", file, "--fs", other)
			restored := b.volume(t, "--from-image", file, "--fs", fs, "--size", "400MiB")
			if got, err := os.ReadFile(filepath.Join(b.mount(t, restored), "letter")); err != nil || string(got) != "not synced" {
				t.Errorf("%q, %v", got, err)
			}
			raw := b.volume(t, "--from-image", file)
			b.refused(t, []string{"raw block"}, "mount", raw.Name, filepath.Join(t.TempDir(), "raw"))
		})
	}
}

func TestABackupThatCouldNotComeBackIsRefused(t *testing.T) {
	b := newBed(t)
	file := filepath.Join(t.TempDir(), "disk.img")
	b.refusesImage(t, "cephfs volume", "export", b.volume(t, "--type", "cephfs").Name, file)
	b.refusesImage(t, "encrypted", "export", b.volume(t, "--parameter", "encrypted=true").Name, file)

	write(t, file, make([]byte, 16<<20))
	b.refused(t, []string{"never formats"}, "create", "no-backup", "--from-image", file, "--fs", "ext4")
	if out, err := exec.Command("mkfs.ext4", "-q", file).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if err := os.Truncate(file, 8<<20); err != nil {
		t.Fatal(err)
	}
	b.refused(t, []string{"is truncated"}, "create", "no-backup", "--from-image", file, "--fs", "ext4")
	if out := b.run(t, "list"); strings.Contains(out, "no-backup") {
		t.Errorf("left:\n%s", out)
	}

	// Create the state that a restore leaves behind if it is killed before its first write.
	half := b.volume(t, "--fs", "ext4", "--size", "16MiB")
	b.Tool(t, "rbd", "image-meta", "set", "rbd/"+imageOf(t, b, half), "holdfast.import", `{"source":"disk.img","size":16777216}`)
	b.refused(t, []string{"only part of"}, "mount", half.Name, filepath.Join(t.TempDir(), "half"))
	b.refusesImage(t, "only part of", "export", half.Name, file+".vmdk")
}
