package installation

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/fields"
)

// TestStateOfTheReleasedVersionIsRead reads files that the released version's `holdfast up` wrote: the permanent settings, and the
// process record of a daemon that outlives the supervisor. Never edit these files.
func TestStateOfTheReleasedVersionIsRead(t *testing.T) {
	const dir = "testdata/released"
	state, err := LoadState(dir)
	if err != nil {
		t.Fatal(err)
	}
	fields.KeepValue(t, "the state", read(t, dir, "cluster.json"), state)
	record := read(t, dir, "osd.0.pid")
	var p process.Process
	if err := json.Unmarshal(record, &p); err != nil {
		t.Fatal(err)
	}
	fields.KeepValue(t, "the process", record, p)
}

func read(t *testing.T, dir, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}
