package members

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/hardware"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// world is a cluster of three healthy machines, seen from m1. It is the Machine, the Cluster and the Coordinators of a Member.
type world struct {
	ceph.Cluster

	member   *Member
	stored   coordinatorapi.Roster
	quorum   []string
	mapped   map[string]string // the address of each monitor in Ceph's map
	commands []string          // those that change Ceph
}

func newWorld(t *testing.T) *world {
	t.Helper()
	w, log := &world{mapped: map[string]string{}}, slog.New(slog.DiscardHandler)
	r := &roster.Roster{Format: roster.Format, Version: roster.Version{Revision: 1}, Ceph: daemon.Cluster{FSID: "f", Formed: true, Last: "c"}}
	w.member = New(Config{Dir: t.TempDir(), FSID: "f", Name: "m1", Log: log, Upkeep: &rollout.Upkeep{Log: log}}, w, w)
	for i, id := range []string{"a", "b", "c"} {
		m := roster.Machine{
			Name: fmt.Sprint("m", i+1), Address: fmt.Sprint("192.0.2.", i+1), Key: strings.Repeat(id, 64),
			Ports: roster.Ports{MonitorV2: 3300, MonitorV1: 3301, Coordinator: 3302, Supervisor: 3303, Low: 3310, High: 3399},
		}
		r.Machines, w.quorum, w.mapped[id] = append(r.Machines, m), append(w.quorum, id), m.Address
		r.Ceph.Monitors = append(r.Ceph.Monitors, daemon.Monitor{ID: id, Node: m.Name, Address: m.Address, V2: 3300, V1: 3301})
		w.member.Record(m, w.Describe(t.Context(), false), nil)
	}
	r.FollowMonitors()
	w.member.Use(r)
	return w
}

func (*world) Address() string                             { return "192.0.2.1" }
func (*world) Describe(context.Context, bool) Report       { return Report{Phase: statusapi.StateUp} }
func (*world) Restart(context.Context, []config.Ref) error { return fault.Unsupported }
func (*world) CheckInstalled(context.Context) (config.Version, error) {
	return config.Version{}, fault.Unsupported
}
func (*world) RecordRemoval() error                            { return fault.Unsupported }
func (w *world) Connect(context.Context) (ceph.Cluster, error) { return w, nil }
func (*world) CheckQuorum(context.Context) error               { return nil }
func (*world) EnsureUsers(context.Context) error               { return nil }
func (w *world) DialCoordinators() (Coordinators, error)       { return fakeCoordinators{w: w}, nil }

func (*world) Observe(context.Context, bool) (s admin.Snapshot, err error) {
	s.OSDMap.RequireOSDRelease = "reef"
	return s, nil
}

func (w *world) Mon(_ context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	switch prefix := fmt.Sprint(cmd["prefix"]); prefix {
	case "quorum_status":
		var monitors []string
		for _, id := range slices.Sorted(maps.Keys(w.mapped)) {
			monitors = append(monitors, fmt.Sprintf(`{"name": %q, "public_addrs": {"addrvec": [{"addr": "%s:3300"}]}}`, id, w.mapped[id]))
		}
		quorum, err := json.Marshal(w.quorum)
		return fmt.Appendf(nil, `{"quorum_names": %s, "monmap": {"mons": [%s]}}`, quorum, strings.Join(monitors, ",")), err
	case "osd dump", "osd tree", "osd crush dump", "config-key dump":
		return []byte("{}"), nil
	case "config-key get":
		return nil, fault.NotFound
	case "mon ok-to-stop":
		if ids, _ := cmd["ids"].([]string); len(w.quorum)-len(ids) <= len(w.mapped)/2 {
			return nil, fault.Busy
		}
	default:
		w.commands = append(w.commands, prefix)
	}
	return nil, nil
}

type fakeCoordinators struct {
	hardware.Coordinators

	w *world
}

func (fakeCoordinators) Plans(context.Context, bool) ([]*coordinatorv1.Plan, error) { return nil, nil }

func (c fakeCoordinators) Roster(context.Context) (coordinatorapi.Roster, error) {
	return c.w.stored, nil
}
func (fakeCoordinators) RemoveVoter(context.Context, string) error { return nil }
func (fakeCoordinators) Close()                                    {}

func (fakeCoordinators) RaiseVersion(context.Context) (clusterversion.State, error) {
	return clusterversion.State{Version: clusterversion.Current}, nil
}

func (fakeCoordinators) Follow(context.Context, []decide.Monitor, func(string) string) error {
	return nil
}

func (c fakeCoordinators) SetRoster(_ context.Context, revision uint64, r coordinatorapi.Roster, _ string) error {
	if revision != c.w.stored.Revision {
		return fault.Aborted
	}
	c.w.stored = r
	return nil
}

func (w *world) pass(t *testing.T) string {
	t.Helper()
	return strings.Join(w.member.leadOnce(t.Context(), 0), "; ")
}

func TestAPassPlacesTheStandbysAndThenChangesNothing(t *testing.T) {
	w := newWorld(t)
	if work := w.pass(t); work != "" {
		t.Fatal(work)
	}
	stored, err := ReadRoster(w.member.Dir)
	if err != nil || len(stored.Managers) != 2 || len(stored.MetadataServers) != 2 || stored.Release != 18 {
		t.Fatalf("the stored roster is %+v, %v", stored, err)
	}
	w.commands = nil
	if work := w.pass(t); work != "" || w.stored.Revision != stored.Revision || len(w.commands) > 0 {
		t.Errorf("the second pass has the work %q, the revision %d and the commands %q", work, w.stored.Revision, w.commands)
	}
}

func TestAPassLetsOneMachineStopAndOnlyWithAFullQuorum(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"m2", "m3"} {
		if _, err := w.member.Maintain(t.Context(), machineapi.MaintainRequest{Machine: name}); err != nil {
			t.Fatal(err)
		}
	}
	paused := func() (names string) {
		for _, m := range w.member.Roster().Machines {
			if m.Paused() {
				names += m.Name
			}
		}
		return names
	}
	w.quorum = []string{"b", "c"}
	if work := w.pass(t); paused() != "" || !strings.Contains(work, "would break the quorum") {
		t.Errorf("without mon.a, %q may stop: %s", paused(), work)
	}
	w.quorum = []string{"a", "b", "c"}
	w.pass(t)
	if work := w.pass(t); paused() != "m2" || !strings.Contains(work, "the maintenance of m3 waits: m2 is in maintenance") {
		t.Errorf("with all monitors, %q may stop: %s", paused(), work)
	}
}

func TestTheLeaderOfASecondClusterDoesNotChangeTheRescuedRoster(t *testing.T) {
	w := newWorld(t)
	rescued := w.member.Roster().Clone()
	rescued.Rescues, rescued.Rescued = 1, 100
	w.member.Use(rescued)
	p := &pass{Member: w.member}
	_, entered := machineMonitors{pass: p}.Rewrite(t.Context(), func(c *daemon.Cluster) { c.Monitors = c.Monitors[:1] })
	changed := p.ChangeMachine(t.Context(), "m1", "", func(*roster.Roster, *roster.Machine) error { return nil })
	want := p.requireHistory(rescued)
	for _, got := range []string{fmt.Sprint(entered), fmt.Sprint(changed), w.pass(t)} {
		if !errors.Is(want, fault.Precondition) || got != want.Error() || w.stored.Revision != 0 {
			t.Errorf("got %s, want %v", got, want)
		}
	}
}
