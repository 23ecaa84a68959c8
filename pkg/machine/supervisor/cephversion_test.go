package supervisor

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

func TestClusterOfNewerReleaseIsRefused(t *testing.T) {
	s := supervisorOf(t.TempDir(), &installation.State{})
	mon := config.Ref{Kind: config.Mon, ID: "a"}
	s.in.Config.Monitors = []config.Monitor{{Ref: mon}}
	if err := os.MkdirAll(s.in.Paths.Data(mon), 0o750); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		installed, last int
		release         string
		refused         bool
	}{{20, 18, "reef\n", false}, {20, 0, "", false}, {20, 0, "umbrella\n", true}, {21, 0, "umbrella\n", false}} {
		if err := os.WriteFile(filepath.Join(s.in.Paths.Data(mon), "min_mon_release"), []byte(test.release), 0o600); err != nil {
			t.Fatal(err)
		}
		s.in.Config.Ceph = config.Version{Major: test.installed}
		if last, err := s.in.LastRelease(); last != test.last || errors.Is(err, fault.Precondition) != test.refused {
			t.Errorf("%q with Ceph %d: %d, %v", test.release, test.installed, last, err)
		}
	}
}
