package installation

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
)

func TestStoppedClusterIsNotResumed(t *testing.T) {
	o := Options{DataDir: t.TempDir(), Resume: true}
	if err := errors.Join(os.Mkdir(filepath.Join(o.DataDir, "run"), 0o755), datadir.RecordDuty(o.DataDir, false), o.CheckResumable(),
		datadir.EndDuty(o.DataDir)); err != nil {
		t.Fatal(err)
	}
	if err := o.CheckResumable(); !errors.Is(err, fault.Precondition) {
		t.Error(err)
	}
}
