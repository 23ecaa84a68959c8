package installation

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

func TestUpdateSavesOrUndoesAChange(t *testing.T) {
	in := &Installation{Dir: filepath.Join(t.TempDir(), "missing"), State: &State{OSDs: []OSDState{{}}}}
	handOver := func(s *State) error { s.OSDs[0].HandedOver, s.Listen = true, ":1"; return nil }
	if err := in.Update(func(*State) error { return nil }); err != nil {
		t.Errorf("an unchanged state was written: %v", err)
	}
	if err := in.Update(handOver); err == nil || in.Load().OSDs[0].HandedOver || in.Load().Listen != "" {
		t.Errorf("a change that cannot be saved: %v, %+v", err, in.Load())
	}
	in.Dir = t.TempDir()
	err := in.Update(handOver)
	stored, _ := os.ReadFile(config.StateFile(in.Dir))
	if err != nil || !bytes.Contains(stored, []byte(`"handed_over": true`)) || bytes.Contains(stored, []byte("Replaced")) {
		t.Errorf("%v: %s", err, stored)
	}
}

func TestLogsAreClosedToOtherAccounts(t *testing.T) {
	dir := scratch.Dir(t, "log")
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	logs := filepath.Join(dir, "log")
	for _, when := range []string{"a new directory", "the directory of an earlier version"} {
		lock, err := Claim(t.Context(), dir)
		if err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(logs)
		if err := errors.Join(err, lock.Close(), os.Chmod(logs, 0o755)); err != nil {
			t.Fatal(err)
		}
		if info.Mode()&0o007 != 0 {
			t.Errorf("%s has the mode %v", when, info.Mode())
		}
	}
}
