package supervisor

import (
	"context"
	"errors"
	"os"
	"path/filepath"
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

func TestACephThatIsTooOldIsRefusedFirst(t *testing.T) {
	if _, err := runnableCeph(t.Context(),
		says("ceph version 14.2.21 (5ef401921d7a88aea18ec7558f7f9374ebd8f5a6) nautilus (stable)")); !errors.Is(err, fault.Precondition) ||
		!strings.Contains(err.Error(), "Ceph 14.2.21 is installed, but") {
		t.Errorf("got %v", err)
	}
	if v, err := runnableCeph(t.Context(),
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
		err := checkReleaseGap(config.Version{Major: test.installed, Minor: 2}, test.release, "/c")
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("from %d to %d: %v", test.release, test.installed, err)
		}
	}
}

func TestAClusterOfAReleaseToComeIsNotOpenedByAnOlderOne(t *testing.T) {
	s := supervisorOf(t.TempDir(), &State{})
	mon := config.Ref{Kind: config.Mon, ID: "a"}
	s.config.Monitors = []config.Monitor{{Ref: mon}}
	if err := os.MkdirAll(s.paths.Data(mon), 0o750); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		installed, last int
		release         string
		refused         bool
	}{{20, 18, "reef\n", false}, {20, 0, "", false}, {20, 0, "umbrella\n", true}, {21, 0, "umbrella\n", false}} {
		if err := os.WriteFile(filepath.Join(s.paths.Data(mon), "min_mon_release"), []byte(test.release), 0o600); err != nil {
			t.Fatal(err)
		}
		s.config.Ceph = config.Version{Major: test.installed}
		if last, err := s.lastRelease(); last != test.last || errors.Is(err, fault.Precondition) != test.refused {
			t.Errorf("%q with Ceph %d: %d, %v", test.release, test.installed, last, err)
		}
	}
}
