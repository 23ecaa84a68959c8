package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/images/archive"
)

func TestPythonUsesTheBytecodeInTheImage(t *testing.T) {
	run := func(dir, name string, args ...string) string {
		cmd := exec.CommandContext(t.Context(), name, args...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", cmd, err, out)
		}
		return string(out)
	}
	for _, mode := range []string{"timestamp", "checked-hash"} {
		root, unpacked := t.TempDir(), t.TempDir()
		if err := os.WriteFile(filepath.Join(root, "example.py"), []byte("answer = 42\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		run(root, "python3", "-m", "compileall", "--invalidation-mode", mode, "example.py")
		layer, err := archive.LayerFromDir(filepath.Join(t.TempDir(), "base.tar"), root, nil)
		if err == nil {
			layer, err = trimmed(layer, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		run(unpacked, "tar", "-xf", layer.Path)
		// With -v, Python reports each .pyc file that matches its source.
		if out := run(unpacked, "python3", "-Bv", "-c", "import example"); !strings.Contains(out, ".pyc matches "+unpacked+"/example.py") {
			t.Errorf("%s: Python compiled the module again:\n%s", mode, out[max(0, len(out)-2000):])
		}
	}
}
