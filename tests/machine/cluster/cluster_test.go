package cluster

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

const (
	// settleLimit is how long the cluster may take to spread its daemons or restore its copies on a busy machine.
	settleLimit = 4 * time.Minute
	// rbdPause and cephfsPause are the aims for how long writes wait after a power cut. The tests log the pauses; they fail only if writes do
	// not continue at all, because other tests share the processors.
	rbdPause, cephfsPause = 30 * time.Second, 45 * time.Second
	writeLimit            = 2 * time.Minute
)

func (m *machine) up(args ...string) {
	m.lab.t.Helper()
	m.holdfast(append([]string{"up"}, args...)...)
}

func (m *machine) invite(args ...string) string {
	m.lab.t.Helper()
	var invitation struct {
		Token string `json:"token"`
	}
	m.lab.must(json.Unmarshal([]byte(m.holdfast(append([]string{"invite", "--yes", "-o", "json"}, args...)...)), &invitation))
	return invitation.Token
}

func (m *machine) join(token string, args ...string) {
	m.lab.t.Helper()
	if stdout, stderr, err := m.runInput(token+"\n", append([]string{"holdfast", "join"}, args...)...); err != nil {
		m.lab.t.Fatalf("%s: join: %v\n%s%s", m.name, err, stdout, stderr)
	}
}

func (m *machine) joinRefused(want, token string, args ...string) {
	m.lab.t.Helper()
	if _, stderr, err := m.runInput(token, append([]string{"holdfast", "join"}, args...)...); err == nil || !strings.Contains(stderr, want) {
		m.lab.t.Fatalf("%s: the join was not refused with %q: %v\n%s", m.name, want, err, stderr)
	}
}

// confirmed runs a command that needs a token, with the token of its dry run. It returns the dry run's output.
func (m *machine) confirmed(args ...string) string {
	m.lab.t.Helper()
	plan := m.holdfast(slices.Concat(args, []string{"--dry-run", "-o", "json"})...)
	var change struct {
		Token string `json:"token"`
	}
	m.lab.must(json.Unmarshal([]byte(plan), &change))
	m.holdfast(slices.Concat(args, []string{"--token", change.Token})...)
	return plan
}

// wipe deletes the machine's files.
func (m *machine) wipe(args ...string) {
	m.lab.t.Helper()
	_, stderr, _ := m.run(slices.Concat([]string{"holdfast", "down", "--wipe", "--dry-run"}, args)...)
	found := regexp.MustCompile(`--token (\S+)`).FindStringSubmatch(stderr)
	if found == nil {
		m.lab.t.Fatalf("%s: no token in %s", m.name, stderr)
	}
	m.holdfast(slices.Concat([]string{"down", "--wipe", "--token", found[1]}, args)...)
}

// mount creates a volume unless kind is "", and mounts it at /mnt/NAME.
func (m *machine) mount(name, kind string, args ...string) string {
	m.lab.t.Helper()
	if kind != "" {
		m.holdfast("volume", "create", name, "--type", kind, "--size", "64MiB")
	}
	m.holdfast(append([]string{"volume", "mount", name, "/mnt/" + name}, args...)...)
	return "/mnt/" + name
}

// await waits until the machine's status satisfies a condition.
func (m *machine) await(what string, holds func(statusapi.Status) bool) {
	m.lab.t.Helper()
	started := time.Now()
	m.lab.eventually(settleLimit, m.name+" reports that "+what, func() (bool, string) {
		s := m.status()
		if s.Machines != nil && holds(s) {
			return true, ""
		}
		text, _ := json.Marshal([]any{s.State, s.Verdict.Data, s.Verdict.Writes, s.Verdict.Next, s.Checks, s.Machines})
		return false, string(text)
	})
	m.lab.t.Logf("%s: %s after %s", m.name, what, time.Since(started).Round(time.Second))
}

// roles counts the daemons of a kind, such as "mon", on machines that are up.
func roles(s statusapi.Status, kind string) (n int) {
	for _, m := range s.Machines.List {
		for _, role := range m.Roles {
			if m.State == statusapi.MachineUp && strings.HasPrefix(role, kind+".") {
				n++
			}
		}
	}
	return n
}

// isProblem reports whether a check keeps a cluster from counting as healthy. The machines share their clocks, but a busy host delays the
// monitors' comparison. Ceph reports heartbeats that a fault has delayed for 15 minutes, because it averages them over that time.
func isProblem(c health.Check, wereHeartbeatsDelayed bool) bool {
	isEcho := wereHeartbeatsDelayed && strings.HasPrefix(c.Ceph, "OSD_SLOW_PING_TIME")
	return c.Severity != health.Info && c.Ceph != "MON_CLOCK_SKEW" && !isEcho
}

// isCausedCrashLoop reports whether a check is about the daemon that the test has made crash.
func (l *lab) isCausedCrashLoop(c health.Check) bool {
	return l.looped != "" && c.Code == string(codes.DaemonCrashloop) && strings.Contains(c.Message, l.looped)
}

// awaitSettled waits for a healthy cluster of this many machines and monitors, in which nothing is changing.
func (m *machine) awaitSettled(machines, monitors, mayFail int) {
	m.lab.t.Helper()
	m.await(fmt.Sprintf("%d machines have %d monitors, and %d may fail", machines, monitors, mayFail), func(s statusapi.Status) bool {
		notUp := func(one statusapi.Machine) bool { return one.State != statusapi.MachineUp }
		fault := func(c health.Check) bool {
			lasting := c.Code == string(codes.NoRedundancy) || m.lab.wasCut && c.Code == string(codes.VolumeEvicted) // until a user acts
			return isProblem(c, m.lab.wasCut) && !lasting && !m.lab.isCausedCrashLoop(c)
		}
		all := s.Machines
		return len(all.List) == machines && !slices.ContainsFunc(all.List, notUp) && roles(s, "mon") == monitors && all.MayFail == mayFail &&
			!strings.Contains(s.Verdict.Next, "pool raise") && len(all.Work)+len(s.Verdict.Jobs) == 0 &&
			!slices.ContainsFunc(s.Checks, fault) && m.voters() == monitors
	})
}

// voters returns the number of coordinators, or 0 if none leads.
func (m *machine) voters() int {
	stdout, _, _ := m.run("holdfast", "coordinator", "status", "-o", "json", "--timeout", "5s")
	var status struct {
		Members []json.RawMessage `json:"members"`
	}
	_ = json.Unmarshal([]byte(stdout), &status) // no output means no members
	return len(status.Members)
}

// awaitStandbys waits until a manager and an MDS could take over.
func (m *machine) awaitStandbys() {
	m.lab.t.Helper()
	m.lab.eventually(settleLimit, "a manager and an MDS stand by", func() (bool, string) {
		var status struct {
			FS struct {
				Standbys int `json:"up:standby"`
			} `json:"fsmap"`
			Mgr struct {
				Standbys int `json:"num_standbys"`
			} `json:"mgrmap"`
		}
		err := json.Unmarshal([]byte(m.ceph("status", "-f", "json")), &status)
		return status.FS.Standbys > 0 && status.Mgr.Standbys > 0, fmt.Sprint(status, err)
	})
}

// raise waits for the copies as a script for the released version does, which also works with that version.
func (m *machine) raise() {
	m.lab.t.Helper()
	m.holdfast("pool", "raise", "--yes")
}

// grow creates a cluster on the first n machines, each with one disk, and with as many copies as they allow.
func (l *lab) grow(n int) {
	l.t.Helper()
	l.growWith(n, "2GiB")
}

func (l *lab) growWith(n int, diskSize string, upFlags ...string) {
	l.t.Helper()
	first := l.m(1)
	first.up(append([]string{"--disk", first.disk(diskSize), "--ceph-addr", first.address}, upFlags...)...)
	for _, m := range l.all()[1:n] {
		m.join(first.invite(), "--disk", m.disk(diskSize))
	}
	first.raise()
	first.awaitSettled(n, min(n, 3), min(n-2, 1))
}

// continues checks that writes go on after a failure, and logs how long they have waited.
func (l *lab) continues(what string, w *writer, aim time.Duration) {
	l.t.Helper()
	w.awaitProgress(writeLimit)
	l.must(w.err())
	l.t.Logf("%s: writes paused for %s (aim: %s)", what, w.longestPause().Round(100*time.Millisecond), aim)
	w.resetPause()
}

func hasCheck(s statusapi.Status, code codes.Code) bool {
	return slices.ContainsFunc(s.Checks, func(c health.Check) bool { return c.Code == string(code) })
}
