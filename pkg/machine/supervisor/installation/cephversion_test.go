package installation

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// says is a fake program that prints the given string.
type says string

func (s says) Run(context.Context, command.Cmd) (command.Result, error) {
	return command.Result{Stdout: []byte(s)}, nil
}

func TestCephThatIsTooOldIsRefusedFirst(t *testing.T) {
	if _, err := RunnableCeph(t.Context(),
		says("ceph version 14.2.21 (5ef401921d7a88aea18ec7558f7f9374ebd8f5a6) nautilus (stable)")); !errors.Is(err, fault.Precondition) ||
		!strings.Contains(err.Error(), "Ceph 14.2.21 is installed, but") {
		t.Errorf("got %v", err)
	}
	if v, err := RunnableCeph(t.Context(),
		says("ceph version 16.2.15 (618f440892089921c3e944a991122ddc44e60516) pacific (stable)")); err != nil || v.Major != 16 {
		t.Errorf("got %v, %v", v, err)
	}
}

func TestUpgradesAreStepsThatCephMakes(t *testing.T) {
	for _, test := range []struct {
		installed, release int
		want               string // empty: allowed
	}{
		{20, 0, ""}, {20, 20, ""}, {20, 18, ""}, {18, 16, ""}, {17, 16, ""},
		{20, 16, "Install Ceph 18"}, {20, 17, "Install Ceph 19"}, {18, 20, "reinstall Ceph 20"},
	} {
		err := CheckReleaseGap(config.Version{Major: test.installed, Minor: 2}, test.release, "/c")
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("from %d to %d: %v", test.release, test.installed, err)
		}
	}
}
