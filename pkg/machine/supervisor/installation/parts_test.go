package installation

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/preflight"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

func TestPortsStayWithinTheirWindow(t *testing.T) {
	for _, o := range []Options{{DataDir: "/a"}, {DataDir: "/a", OSDs: 32, Mons: 5}} {
		s, err := NewClusterState(o)
		if err != nil {
			t.Fatal(err)
		}
		need := 2 * (preflight.PortsPerOSD*len(s.OSDs) + 4)
		if first := s.Mons[0].V2; first < portsFrom || s.PortHigh >= portsTo || s.PortHigh-s.PortLow+1 < need {
			t.Errorf("%d OSDs: monitors from %d, daemons %d to %d (need %d)", len(s.OSDs), first, s.PortLow, s.PortHigh, need)
		}
		if last := s.Mons[len(s.Mons)-1].V1; last >= s.PortLow {
			t.Errorf("monitor port %d lies in the daemons' window from %d", last, s.PortLow)
		}
	}
}

func TestUnfinishedFirstUpLeavesAFreeDirectory(t *testing.T) {
	dir, other := scratch.Dir(t, "free"), scratch.Dir(t, "other") // t.TempDir is too long for a data directory
	t.Cleanup(func() { os.RemoveAll(dir); os.RemoveAll(other) })
	for _, name := range []string{"run", "log", "plans", "lost+found"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	half := filepath.Join(dir, ".cluster.json.123")
	if err := os.WriteFile(half, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	lock, err := Claim(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if _, err := os.Stat(half); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("what was cut off is still there: %v", err)
	}
	if err := os.WriteFile(filepath.Join(other, "cluster.json.123"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := CheckDir(other); !errors.Is(err, fault.Precondition) {
		t.Errorf("somebody's file: %v", err)
	}
}

func TestStepsRunOnlyWhatIsNotDone(t *testing.T) {
	var did []string
	done := func(v bool) func(context.Context) (bool, error) {
		return func(context.Context) (bool, error) { return v, nil }
	}
	note := func(s string) func(context.Context) error {
		return func(context.Context) error { did = append(did, s); return nil }
	}
	boom, aside := errors.New("boom"), errors.New("aside")
	var events []string
	err := RunSteps(t.Context(), []Step{
		{Name: "a", Check: done(true), Do: note("a"), Verify: note("verify a")},
		{Name: "b", Check: done(false), Do: note("b")},
		{Name: "apart", Check: done(false), Do: func(context.Context) error { return aside }, Independent: true},
		{Name: "c", Check: done(false), Do: func(context.Context) error { return boom }},
		{Name: "d", Check: done(false), Do: note("d")},
	}, func(e supervisorapi.Event) { events = append(events, e.Step+" "+e.State) })
	if !errors.Is(err, boom) || !errors.Is(err, aside) || !strings.HasPrefix(err.Error(), "apart: ") {
		t.Errorf("got %v", err)
	}
	if got := strings.Join(did, ","); got != "verify a,b" {
		t.Errorf("did %s", got)
	}
	if got := strings.Join(events, ","); got != "a start,a skip,b start,b done,apart start,c start" {
		t.Errorf("events %s", got)
	}
}

func TestEveryFollowerSeesAllEvents(t *testing.T) {
	h := NewHub()
	h.Publish(supervisorapi.Event{Step: "early", State: supervisorapi.EventDone})
	seen := make(chan string, 8)
	go func() {
		defer close(seen)
		_ = h.Follow(t.Context(), func(e supervisorapi.Event) error { seen <- e.Step + e.State; return nil })
	}()
	h.Publish(supervisorapi.Event{State: supervisorapi.EventReady})
	var got []string
	for s := range seen {
		got = append(got, s)
	}
	if strings.Join(got, ",") != "earlydone,ready" {
		t.Errorf("saw %v", got)
	}
}
