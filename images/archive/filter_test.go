package archive

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestAFilteredLayerEqualsOneThatNeverHadTheFiles(t *testing.T) {
	root, out := t.TempDir(), t.TempDir()
	must(t, os.MkdirAll(filepath.Join(root, "gone/below"), 0o755))
	for _, name := range []string{"a", "gone/below/b", "gone-not"} {
		must(t, os.WriteFile(filepath.Join(root, name), []byte(name), 0o644))
	}
	must(t, os.Link(filepath.Join(root, "a"), filepath.Join(root, "link")))
	skip := func(name string) bool { return name == "gone" }
	full, err := LayerFromDir(filepath.Join(out, "full"), root, nil)
	must(t, err)
	want, err := LayerFromDir(filepath.Join(out, "want"), root, skip)
	must(t, err)
	got, err := full.Without(filepath.Join(out, "got"), skip, nil)
	must(t, err)
	if got.Digest != want.Digest {
		t.Error("the layers differ")
	}
	if data, err := got.ReadFile("gone-not"); string(data) != "gone-not" || err != nil {
		t.Errorf("a remaining file: %q, %v", data, err)
	}
	if _, err := got.ReadFile("gone/below/b"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("an omitted file: %v", err)
	}
	if _, err := full.Without(filepath.Join(out, "broken"), func(name string) bool { return name == "a" }, nil); err == nil {
		t.Error("a hard link to an omitted file was accepted")
	}
}
