package runner

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

func TestWhoStartsAnOSD(t *testing.T) {
	const ours, theirs = "11111111-2222-4333-8444-555555555555", "99999999-2222-4333-8444-555555555555"
	for name, c := range map[string]struct {
		placed        osd.Placed
		state, keeper string
	}{
		"one that the agent made":        {osd.Placed{ID: 5, Known: true, Up: true, Label: storage.OSD{FSID: ours}}, "up", "agent"},
		"one that has died":              {osd.Placed{ID: 5, Known: true, Label: storage.OSD{FSID: ours}}, "down", "agent"},
		"one of the supervisor":          {osd.Placed{ID: 1, Known: true, Up: true, Label: storage.OSD{FSID: ours}}, "up", "supervisor"},
		"one that the cluster has not":   {osd.Placed{ID: 5, Label: storage.OSD{FSID: ours, UUID: theirs}}, "removed", ""},
		"one that Rook has encrypted":    {osd.Placed{ID: -1, Label: storage.OSD{FSID: ours, Encrypted: true}}, "foreign", ""},
		"one of another cluster":         {osd.Placed{ID: 5, Label: storage.OSD{FSID: theirs}}, "foreign", ""},
		"one that does not say of which": {osd.Placed{ID: -1}, "foreign", ""},
	} {
		if s, k := state(c.placed, ours), managerOf(c.placed, ours, []int{0, 1, 2}); s != c.state || k != c.keeper {
			t.Errorf("%s: %q started by %q, want %q by %q", name, s, k, c.state, c.keeper)
		}
	}
}

func osdsIn(dir string) *OSDs {
	return &OSDs{Paths: config.Paths{Dir: dir}, Supervisor: supervisorapi.NewClient(dir)}
}

func TestOSDsAreNotStartedBesideASupervisorThatIsGone(t *testing.T) {
	o := osdsIn(t.TempDir())
	if o.Supervisor.HasStopped(t.Context()) {
		t.Error("there is no supervisor")
	}
	if err := os.WriteFile(config.StateFile(o.Paths.Dir), []byte(`{"kind": "`+config.IdentityKind+`", "osds": [{"id": 0}, {"id": 4}]}`),
		0o600); err != nil {
		t.Fatal(err)
	}
	if !o.Supervisor.HasStopped(t.Context()) {
		t.Error("the cluster is down because somebody wants it so")
	}
	if ids, err := o.Supervisor.OwnOSDs(); err != nil || len(ids) != 2 || ids[1] != 4 {
		t.Error(ids, err)
	}
	if started, err := o.Activate(t.Context(), func(storage.DiskID) bool { return false }); err != nil || len(started) > 0 {
		t.Error(started, err)
	}
}

func TestWithoutAClusterThereAreNoOSDs(t *testing.T) {
	o := osdsIn(t.TempDir())
	if _, err := o.Plan(t.Context(), agentapi.OSDRequest{Do: "prepare", Disk: "D1"}); !errors.Is(err, fault.NotFound) {
		t.Error(err)
	}
	if _, err := o.List(t.Context()); !errors.Is(err, fault.NotFound) {
		t.Error(err)
	}
}

func TestADiskThatWasMovedHereIsAdoptedByAPersonAlone(t *testing.T) {
	o := osdsIn(t.TempDir())
	if err := o.start(t.Context(), nil, osd.Placed{ID: 5}); !errors.Is(err, fault.Precondition) ||
		!strings.Contains(err.Error(), "holdfast osd adopt") {
		t.Error(err)
	}
}
