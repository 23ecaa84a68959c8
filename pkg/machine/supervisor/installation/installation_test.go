package installation

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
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
