package runner

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
)

type fixedDaemons struct {
	osd.Daemons
	run bool
}

func (d fixedDaemons) Running(int) (bool, error) { return d.run, nil }

func TestActivateBlamesNoRunningOSDForSilentMonitors(t *testing.T) {
	paths := config.Paths{Dir: t.TempDir()}
	conf := []byte("[global]\nfsid = 6fb7c0a2-4c1f-4c0e-9c55-2f0f5f0c9a11\n")
	if err := errors.Join(os.Mkdir(paths.Data(config.OSDRef(3)), 0o700), os.WriteFile(paths.Conf(), conf, 0o600)); err != nil {
		t.Fatal(err)
	}
	for runs, want := range map[bool]error{true: nil, false: fault.Unavailable} {
		o := osdsIn(paths.Dir)
		o.Runs, o.Dial = fixedDaemons{run: runs}, func(context.Context) (osd.Cluster, error) { return nil, fault.Unavailable }
		if _, err := o.Activate(t.Context(), nil); !errors.Is(err, want) {
			t.Errorf("the OSD runs: %t; %v", runs, err)
		}
	}
}
