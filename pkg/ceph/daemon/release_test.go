package daemon

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

func TestAStoreIsNotOpenedByAnOlderOrMuchNewerRelease(t *testing.T) {
	p, mon, osd := config.Paths{Dir: t.TempDir()}, config.MonRef(0), config.OSDRef(3)
	agreed := filepath.Join(p.Data(mon), "min_mon_release")
	if err := errors.Join(os.Mkdir(p.Data(mon), 0o700), os.WriteFile(agreed, []byte("pacific\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		daemon  config.Ref
		release int
		want    error
	}{
		{mon, 20, fault.Precondition}, {mon, 16, nil}, {mon, 18, nil},
		{mon, 16, fault.Precondition}, {mon, 20, fault.Precondition}, {mon, 18, nil},
		{osd, 18, nil}, {osd, 20, nil}, {osd, 18, fault.Precondition}, {osd, 20, nil},
	} {
		if err := admitRelease(config.Version{Major: step.release}, p, step.daemon); !errors.Is(err, step.want) {
			t.Errorf("%+v: %v", step, err)
		}
	}
}
