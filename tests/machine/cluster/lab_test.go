package cluster

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/tests/harness/loop"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// lab is a set of machines on one network switch. Its namespaces have no names, so any number of labs can run concurrently.
// Methods that fail the test must be called from the goroutine of the test that created the lab.
type lab struct {
	t        testing.TB
	dir      string // contains one directory for each machine, and the files of the disks
	self     string // the test binary
	programs string // the directory of holdfast and holdfastd
	network  *holder
	machines []*machine
	mounts   []string // in the namespace of the test
	looped   string   // a daemon that the test has made crash repeatedly, which the status reports for ten more minutes
	wasCut   bool     // whether a machine has lost its network, so that Ceph may have evicted its clients

	coordinatesAgents bool // startAgent connects its agents to the coordinators
}

// newLab boots the machines m1 to mN at 10.77.0.1 to 10.77.0.N, and removes them when the test finishes.
func newLab(t testing.TB, n int) *lab {
	t.Helper()
	tier.NeedRoot(t)
	tier.NeedPrograms(t, "ip", "nsenter", "losetup", "ceph-osd")
	realceph.Binary(t, "holdfastd")
	l := &lab{t: t}
	var err error
	l.programs, err = filepath.Abs(filepath.Dir(realceph.Binary(t, "holdfast")))
	l.must(err)
	l.self, err = os.Executable()
	l.must(err)
	l.dir, err = filepath.EvalSymlinks(scratch.Dir(t, "m")) // the kernel reports resolved paths for mounts and loop devices
	l.must(err)

	// Each step has its own cleanup function, so that a step that fails does not skip the others.
	t.Cleanup(func() { l.must(os.RemoveAll(l.dir)) })
	t.Cleanup(func() {
		l.must(loop.DetachBelow(l.dir, func() {
			for _, point := range l.mounts {
				l.must(unix.Unmount(point, unix.MNT_DETACH))
			}
		}))
	})
	t.Cleanup(l.reportLogs)
	l.network = l.startHolder("switch", unix.CLONE_NEWNET)
	t.Cleanup(func() { l.must(l.network.stop()) })
	l.ip(l.network, "link add name bridge up type bridge")
	for i := 1; i <= n; i++ {
		l.machines = append(l.machines, l.newMachine(i))
	}
	for _, m := range l.machines {
		t.Cleanup(m.off)
		m.on()
	}
	return l
}

// m returns a machine by its number, which starts at 1.
func (l *lab) m(i int) *machine { return l.machines[i-1] }

func (l *lab) all() []*machine { return slices.Clone(l.machines) }

func (l *lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// eventually polls a condition. If the limit expires first, the test fails with the last reason that the condition returned.
func (l *lab) eventually(limit time.Duration, what string, condition func() (ok bool, reason string)) {
	l.t.Helper()
	var reason string
	err := pollWithin(limit, 200*time.Millisecond, func() (ok bool) {
		ok, reason = condition()
		return ok
	})
	if err != nil {
		l.t.Fatalf("waited %s until %s: %s", limit, what, reason)
	}
}

// pollWithin does not use the test's context, which is already canceled during cleanup.
func pollWithin(limit, interval time.Duration, done func() bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return wait.Until(ctx, interval, func() (bool, error) { return done(), nil })
}

// reportLogs prints the end of each supervisor's log if the test has failed, and keeps all logs of the machines.
func (l *lab) reportLogs() {
	if !l.t.Failed() {
		return
	}
	for _, m := range l.machines {
		if log, err := os.ReadFile(filepath.Join(m.dir, "log", "holdfastd.log")); err == nil {
			lines := slices.Collect(strings.Lines(string(log)))
			l.t.Logf("holdfastd.log of %s:\n%s", m.name, strings.Join(lines[max(0, len(lines)-25):], ""))
		}
	}
	kept := scratch.Failed(l.t.Name())
	if err := os.RemoveAll(kept); err != nil {
		l.t.Logf("remove the logs of an earlier failure: %v", err)
	}
	for _, m := range l.machines {
		if err := scratch.KeepLogs(filepath.Join(kept, m.name), m.dir); err != nil {
			l.t.Logf("copy the logs of %s: %v", m.name, err)
		}
	}
	l.t.Logf("the logs of the machines are in %s", kept)
}
