package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/machine/model"
)

const statusInterval = 5 * time.Second

// randomRun runs steps on a cluster, and records what happens in a history for the model.
//
// Its goroutines take turns: each holds mu, except while it waits in await. They can therefore use the lab and the fields without further
// locks. If one of them fails the test, all exit.
type randomRun struct {
	*lab

	history model.History
	started time.Duration

	mu         sync.Mutex
	goroutines sync.WaitGroup
	stopped    chan struct{}
	stop       func()

	steps            []model.Step
	faults, repeated int
	violations       []model.Violation

	volumes             []*volume
	snapshots, backups  []*savedCopy
	mounts              []*mountPoint
	sharedFiles         []string
	standby             *machine // the second cluster, once a step needs it
	fault               *fault
	spareDisks          map[*machine]*spareDisk
	slowHeartbeatsUntil time.Duration // until when Ceph may report the heartbeats that a fault has delayed
	crashLoopsUntil     time.Duration // until when the status may report the exits of daemons that a fault has caused
	names               int           // the number of objects and writers in the history
}

// monotonic returns the time on a clock that all machines share.
func monotonic() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // fails only for an unknown clock
	return time.Duration(now.Nano())
}

// newRandomRun creates a healthy cluster of one or three machines, with a backup disk on the first.
func newRandomRun(t *testing.T, machines int) *randomRun {
	t.Helper()
	l := newLab(t, machines)
	l.addSystemDisks()
	l.coordinatesAgents = true
	r := &randomRun{
		lab: l, history: model.History(filepath.Join(l.dir, "history")), stopped: make(chan struct{}), spareDisks: map[*machine]*spareDisk{},
	}
	r.stop = sync.OnceFunc(func() { close(r.stopped) })
	t.Cleanup(r.report)
	first := l.m(1)
	if machines == 1 {
		first.up("--disk", first.disk(randomDiskSize), "--disk", first.disk(randomDiskSize))
	} else {
		l.growWith(machines, randomDiskSize)
		first.awaitStandbys()
	}
	r.connectBackupDisk()
	first.addTarget("usb", filepath.Join(r.backupMount(), "holdfast"))
	first.holdfast("keys", "export", filepath.Join(l.dir, "keys")) // otherwise an encrypted volume is a problem
	return r
}

// run runs the steps, lets the cluster recover, and deletes everything. It stops at the first violations, and returns them.
func (r *randomRun) run(steps func()) []model.Violation {
	r.started = monotonic()
	for _, m := range r.all() {
		r.spawn(func() { r.watchStatus(m) })
	}
	r.spawn(func() {
		defer r.stop()
		steps()
		r.note("end")
		r.recover()
		r.deleteEverything()
		r.check()
	})
	r.goroutines.Wait()
	return r.violations
}

// spawn starts a goroutine of the run, and returns a channel that is closed when it has returned.
func (r *randomRun) spawn(work func()) <-chan struct{} {
	done := make(chan struct{})
	r.goroutines.Go(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		defer func() {
			if r.t.Failed() {
				r.stop()
			}
		}()
		work()
		close(done)
	})
	return done
}

// await lets the other goroutines run until done is closed or the limit has passed, and reports whether done was first. If the run stops
// meanwhile, the calling goroutine exits.
func (r *randomRun) await(done <-chan struct{}, limit time.Duration) (isDone bool) {
	r.mu.Unlock()
	select {
	case <-done:
		isDone = true
	case <-time.After(limit):
	case <-r.stopped:
	}
	r.mu.Lock()
	select {
	case <-r.stopped:
		runtime.Goexit()
	default:
	}
	return isDone
}

func (r *randomRun) sleep(d time.Duration) { r.await(nil, d) }

// join waits for a goroutine of spawn. Each of them has limits of its own.
func (r *randomRun) join(done <-chan struct{}) { r.await(done, 24*time.Hour) }

// now returns the time for an event.
func (r *randomRun) now() time.Duration { return monotonic() - r.started }

// record adds an event that finishes now to the history.
func (r *randomRun) record(e model.Event) {
	e.End = r.now()
	r.must(r.history.Append(e))
}

// newName returns a name that the history does not have yet.
func (r *randomRun) newName(prefix string) string {
	r.names++
	return fmt.Sprintf("%s#%d", prefix, r.names)
}

// check stops the run if the history has violations.
func (r *randomRun) check() {
	events, err := r.history.Events()
	if !errors.Is(err, os.ErrNotExist) {
		r.must(err)
	}
	if r.violations = model.Check(events); len(r.violations) > 0 {
		r.stop()
		runtime.Goexit()
	}
}

func (r *randomRun) note(format string, args ...any) {
	r.t.Logf("%7.1fs %s", r.now().Seconds(), fmt.Sprintf(format, args...))
}

// watchStatus records whether the machine's status promises that writes work. A warning about one of the machine's mounts
// withdraws the promise for that volume. So does the note that its files wait for another machine, if one has mounted it too.
func (r *randomRun) watchStatus(m *machine) {
	for ; ; r.sleep(statusInterval) {
		start := r.now()
		s, _ := r.status(m)
		works := slices.ContainsFunc(s.Verdict.Findings, func(f health.Finding) bool { return f.Key == health.WritesWork })
		e := model.Event{Kind: model.Status, Start: start, Machine: m.name, OK: works, Text: describeChecks(s)}
		for _, p := range r.mounts {
			isShared := slices.ContainsFunc(r.mounts, func(other *mountPoint) bool { return other.on != m && other.object == p.object })
			has := func(code codes.Code) bool {
				return p.on == m && slices.ContainsFunc(s.Checks, func(c health.Check) bool {
					return c.Machine == "" && c.Code == string(code) && strings.Contains(c.Message, strconv.Quote(p.volume))
				})
			}
			if has(codes.VolumeDown) {
				e.Warned = append(e.Warned, p.object)
			} else if isShared && has(codes.VolumeWaits) {
				e.Waiting = append(e.Waiting, p.object)
			}
		}
		r.record(e)
	}
}

// report logs the size of the run. After a failure it keeps the steps and the history.
func (r *randomRun) report() {
	r.t.Logf("%d operations and %d faults; %d commands were repeated", len(r.steps)-r.faults, r.faults, r.repeated)
	if !r.t.Failed() {
		return
	}
	var text strings.Builder
	for _, s := range r.steps {
		fmt.Fprintln(&text, s)
	}
	kept := scratch.Failed(r.t.Name())
	history, _ := os.ReadFile(string(r.history)) // missing if the cluster did not start
	r.must(errors.Join(os.WriteFile(kept+".steps", []byte(text.String()), 0o644), os.WriteFile(kept+".history", history, 0o644)))
	r.t.Logf("the history is in %s.history; to repeat the steps, also after deleting some, set %s=%[1]s.steps", kept, stepsVariable)
}
