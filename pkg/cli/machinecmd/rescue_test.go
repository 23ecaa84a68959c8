package machinecmd

import (
	"path/filepath"
	"slices"
	"testing"
)

func TestRescuePassesTheKeyFileByItsAbsolutePath(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	cmd := RescueCommand()
	if err := cmd.Flags().Set("keys", "holdfast.keys"); err != nil {
		t.Fatal(err)
	}
	if args := rescueArgs(cmd, "/data"); !slices.Contains(args, filepath.Join(dir, "holdfast.keys")) {
		t.Errorf("got %q", args)
	}
}
