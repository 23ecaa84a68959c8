package vdisk_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
)

// TestACopyThatTheReleasedVersionBeganIsGoneOnWith uses the state file that the released version left after an interrupted copy. Never edit
// that file.
func TestACopyThatTheReleasedVersionBeganIsGoneOnWith(t *testing.T) {
	note, err := os.ReadFile("testdata/released/partial.json")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "disk.img")
	disk := filepath.Join(filepath.Dir(path), ".disk.img.partial")
	want := append(bytes.Repeat([]byte("x"), 4096), make([]byte, partialSize-4096)...)
	for name, data := range map[string][]byte{disk: want, disk + ".json": note} {
		if err := os.WriteFile(name, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if left := vdisk.Left(path); left != "rbd:p/i" {
		t.Errorf("a copy of %q is left", left)
	}
	p := openPartial(t, path)
	defer closePartial(t, p)
	if !p.Begun() || p.Tag() != "tag" || p.Size() != partialSize || p.Mark().UpTo != partialSize || p.Mark().Digest != "d" {
		t.Errorf("what is left: %v %q %d %+v", p.Begun(), p.Tag(), p.Size(), p.Mark())
	}
	if err := p.Start(partialSize, "1"); err != nil {
		t.Error(err)
	}
	if err := p.Become(t.Context(), vdisk.Target{Path: path, Format: vdisk.Raw}, nil); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the file holds something else: %v", err)
	}
}
