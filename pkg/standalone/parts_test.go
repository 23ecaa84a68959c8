package standalone

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/preflight"
	"github.com/holdfast-storage/holdfast/pkg/process"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
	"github.com/holdfast-storage/holdfast/tests/scratch"
)

func TestPortsStayWithinTheirWindow(t *testing.T) {
	for _, o := range []Options{{DataDir: "/a"}, {DataDir: "/a", OSDs: 32, Mons: 5}} {
		s, err := newClusterState(o)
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

func TestATakenPortNamesItsHolder(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	err = checkPort("127.0.0.1", l.Addr().(*net.TCPAddr).Port)
	if !errors.Is(err, fault.Busy) || !strings.Contains(err.Error(), "pid ") {
		t.Errorf("got %v", err)
	}
}

func TestAnUnfinishedFirstUpLeavesAFreeDirectory(t *testing.T) {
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
	lock, err := claim(t.Context(), dir)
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
	if err := checkDir(other); !errors.Is(err, fault.Precondition) {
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
	err := runSteps(t.Context(), []step{
		{name: "a", check: done(true), do: note("a"), verify: note("verify a")},
		{name: "b", check: done(false), do: note("b")},
		{name: "apart", check: done(false), do: func(context.Context) error { return aside }, independent: true},
		{name: "c", check: done(false), do: func(context.Context) error { return boom }},
		{name: "d", check: done(false), do: note("d")},
	}, func(e localapi.Event) { events = append(events, e.Step+" "+e.State) })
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

func TestAProcessIsFoundByRecordAndByCommandLine(t *testing.T) {
	cmd := command.Cmd{Name: "sleep", Args: []string{"61.0417"}}
	record := filepath.Join(t.TempDir(), "pid")
	proc, err := command.Start(cmd, nil)
	if err != nil {
		t.Fatal(err)
	}
	p, err := identifyStarted(t.Context(), proc.Pid, []string{"sleep", "61.0417"})
	if err != nil {
		t.Fatal(err)
	}
	if found, err := process.Find(record, cmd); err != nil || !found.Same(p) {
		t.Errorf("by command line: %+v, %v", found, err)
	}
	if err := p.Record(record); err != nil {
		t.Fatal(err)
	}
	renamed := command.Cmd{Name: "sleep", Args: []string{"other"}} // as after an upgrade
	if found, err := process.Find(record, renamed); err != nil || !found.Same(p) {
		t.Errorf("by record: %+v, %v", found, err)
	}
	recycled := p
	recycled.Start++
	if _, err := process.Open(recycled); !errors.Is(err, fault.NotFound) {
		t.Errorf("a recycled pid was taken for the process: %v", err)
	}
	h, err := process.Open(p)
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	short, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if err := h.Wait(short); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("wait for a living process: %v", err)
	}
	if err := h.Signal(unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if err := h.Wait(t.Context()); err != nil {
		t.Errorf("wait for its end: %v", err)
	}
	if _, err := process.Find(record, cmd); !errors.Is(err, fault.NotFound) {
		t.Errorf("a zombie was found: %v", err)
	}
	if _, err := proc.Wait(); err != nil {
		t.Error(err)
	}
}

func TestEveryFollowerSeesAllEvents(t *testing.T) {
	h := newHub()
	h.publish(localapi.Event{Step: "early", State: localapi.EventDone})
	seen := make(chan string, 8)
	go func() {
		defer close(seen)
		_ = h.follow(t.Context(), func(e localapi.Event) error { seen <- e.Step + e.State; return nil })
	}()
	h.publish(localapi.Event{State: localapi.EventReady})
	var got []string
	for s := range seen {
		got = append(got, s)
	}
	if strings.Join(got, ",") != "earlydone,ready" {
		t.Errorf("saw %v", got)
	}
}

func TestADaemonThatIsStoppedWhileItStartsIsStillIdentified(t *testing.T) {
	proc, err := command.Start(command.Cmd{Name: "sleep", Args: []string{"61.0418"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = proc.Kill(); _, _ = proc.Wait() }()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 20 {
		if p, err := identifyStarted(ctx, proc.Pid, []string{"sleep", "61.0418"}); err != nil || p.PID != proc.Pid {
			t.Fatalf("got %+v, %v", p, err)
		}
	}
}
