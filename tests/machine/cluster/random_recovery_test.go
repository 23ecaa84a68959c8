package cluster

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/machine/model"
)

const (
	// recoveryLimit is how long a recovery may make no progress. Its whole time depends on how much data the run has written.
	recoveryLimit = 8 * time.Minute
	// totalRecoveryLimit ends a recovery that only seems to progress, because PGs become clean and degraded in turn.
	totalRecoveryLimit = 20 * time.Minute
	// advicePatience is how long the status must print a next step before the test follows it. Most faults clear without help.
	advicePatience = 10 * time.Second
)

var (
	// advicePattern matches the machine and the first command of a next step.
	advicePattern = regexp.MustCompile("(?s)^(?:on (m\\d): )?(?:(holdfast [^`]+)$|.*?`(holdfast [^`]+)`)")
	placeholder   = regexp.MustCompile(`\b[A-Z]{2,}( |$)`)
	// destructive matches the commands that the faults of this test never need.
	destructive = regexp.MustCompile(` (rescue|remove|delete|wipe|--wipe|down|leave)( |$)`)
	// endless matches the command that runs until the user interrupts it.
	endless      = regexp.MustCompile(` status (-w|--watch)( |$)`)
	needsConsent = regexp.MustCompile(` (pool raise|plan approve \S+)$`)
	mountAdvice  = regexp.MustCompile(` volume (u?mount) (\S+)`)
)

// recover waits for the end of the fault, and then for a healthy cluster. It helps only with the commands that the status prints.
// Then it checks the content of each mount.
func (r *randomRun) recover() {
	if r.fault != nil {
		r.join(r.fault.done)
	}
	r.fault = nil
	start, since := r.now(), map[string]time.Duration{}
	progressed, lastClean := start, 0
	for {
		var problems []string
		for _, m := range r.all() {
			s, ok := r.status(m)
			if ok && r.isHealthy(m, s) {
				continue
			}
			if clean := cleanPGsOfDegradedCluster(s); clean > 0 {
				if clean > lastClean { // a plan makes one pool after another degraded, so the number also falls
					progressed = r.now()
				}
				lastClean = clean
			}
			problems = append(problems, fmt.Sprintf("%s: %s; do now: %s", m.name, describeChecks(s), s.Verdict.Next))
			next := m.name + s.Verdict.Next
			stillApplies := func() bool { now, _ := r.status(m); return now.Verdict.Next == s.Verdict.Next }
			if first, seen := since[next]; !seen {
				since[next] = r.now()
			} else if r.now() > first+advicePatience && r.follow(m, s.Verdict.Next, stillApplies) {
				clear(since)
			}
		}
		if len(problems) == 0 {
			problems = r.tryWrites()
		}
		if len(problems) == 0 || r.now() > min(progressed+recoveryLimit, start+totalRecoveryLimit) {
			r.record(model.Event{Kind: model.Recovery, Start: start, OK: len(problems) == 0, Text: strings.Join(problems, "\n")})
			r.check()
			break
		}
		r.sleep(2 * time.Second)
	}
	for _, p := range slices.Clone(r.mounts) {
		r.read(p)
	}
	r.checkShare(r.m(1))
}

func cleanPGsOfDegradedCluster(s statusapi.Status) int {
	for _, f := range s.Verdict.Findings {
		if f.Key == health.DataDegraded {
			return f.Args.PGs
		}
	}
	return 0
}

// tryWrites writes to each mount, and returns the failures.
func (r *randomRun) tryWrites() (problems []string) {
	for _, p := range slices.Clone(r.mounts) {
		if _, err := r.attempt(r.load(p, r.newName("w"), patternWrite, 1)); err != nil {
			problems = append(problems, fmt.Sprintf("%s: the status is healthy, but a write to %s fails: %v", p.on.name, p.volume, err))
		}
	}
	return problems
}

// isHealthy also requires that the machine's mounts of taken volumes are gone, so the status has to report each of them.
func (r *randomRun) isHealthy(m *machine, s statusapi.Status) bool {
	counts := func(c health.Check) bool {
		isPastCrashLoop := c.Code == string(codes.DaemonCrashloop) && c.SelfClearing && r.now() < r.crashLoopsUntil
		return isProblem(c, r.now() < r.slowHeartbeatsUntil) && !isPastCrashLoop
	}
	writesWork := slices.ContainsFunc(s.Verdict.Findings, func(f health.Finding) bool { return f.Key == health.WritesWork })
	hasTaken := slices.ContainsFunc(r.mounts, func(p *mountPoint) bool { return p.on == m && p.isTaken })
	if s.State != statusapi.StateUp || !writesWork || slices.ContainsFunc(s.Checks, counts) || hasTaken {
		return false
	}
	isComplete := len(r.machines) == 1 || s.Machines != nil && s.Machines.MayFail == 1 && len(s.Machines.Work) == 0
	return isComplete && len(s.Verdict.Jobs) == 0 && !needsConsent.MatchString(commandOf(s.Verdict.Next))
}

// commandOf returns the first command in a next step, or "".
func commandOf(advice string) string {
	if found := advicePattern.FindStringSubmatch(advice); found != nil {
		return found[2] + found[3]
	}
	return ""
}

// follow runs the first command of a next step as a shell would, and reports whether there was one to run. The command may be refused
// only if the advice no longer applies, or a fault is in the way.
func (r *randomRun) follow(m *machine, advice string, stillApplies func() bool) bool {
	line, start := commandOf(advice), r.now()
	if line == "" || placeholder.MatchString(line) || destructive.MatchString(line) || endless.MatchString(line) {
		return false
	}
	if name := advicePattern.FindStringSubmatch(advice)[1]; name != "" {
		m = r.m(int(name[1] - '0'))
	}
	if needsConsent.MatchString(line) {
		line += " --yes"
	}
	if strings.Contains(line, " --take") {
		line += " --dry-run"
	}
	r.note("  # following the advice: %s# %s", m.name, line)
	var removed *mountPoint
	if found := mountAdvice.FindStringSubmatch(line); found != nil && found[1] == "umount" {
		if removed = r.mountOn(m, found[2]); removed != nil {
			r.forget(removed)
		}
	}
	_, _, err := r.exec(m, commandLimit, "", "sh", "-c", line)
	if err != nil && removed != nil {
		r.mounts = append(r.mounts, removed)
	}
	// A plan takes as long as its data needs, and continues without the command. recover checks its progress.
	isRunning := errors.Is(err, errKilled) && needsConsent.MatchString(commandOf(advice)) && strings.Contains(err.Error(), "running: step")
	accepted := err == nil || isRunning || !stillApplies()
	r.record(model.Event{Kind: model.Advice, Start: start, OK: accepted, Text: fmt.Sprintf("%q: %s# %s: %v", advice, m.name, line, err)})
	r.check()
	return true
}

// leftoverScript prints what is left of volumes on a machine. Its argument is the machine's directory.
const leftoverScript = `
grep -F " $0/" /proc/mounts | grep -vF " $0/usb "
grep -hF "$0/" /sys/block/loop*/loop/backing_file 2> /dev/null
ps -e -o args= | grep -E '^[^ ]*(fuse|rbd-nbd|qemu-storage-daemon|restic|smbd|ganesha)'
holdfast volume list -o name 2>&1 | grep -v '^[Nn]o '
true`

// imageScript prints the RBD images and CephFS subvolumes of the cluster.
const imageScript = `set -e
holdfast rbd -- ls rbd
holdfast rbd -- trash ls --all rbd
list=$(holdfast ceph -- fs volume ls)
for fs in $(echo "$list" | grep -oP '"name": "\K[^"]+'); do
	list=$(holdfast ceph -- fs subvolumegroup ls "$fs")
	for group in $(echo "$list" | grep -oP '"name": "\K[^_][^"]+'); do
		list=$(holdfast ceph -- fs subvolume ls "$fs" "$group")
		echo "$list" | grep name || true
	done
done`

// deleteEverything checks the backups, checks and deletes all volumes and snapshots, stops the cluster, and searches for leftovers.
func (r *randomRun) deleteEverything() {
	first := r.m(1)
	r.deleteShare(first)
	for _, s := range slices.Concat(r.snapshots, r.backups) {
		r.checkCopy(s, first)
	}
	for _, v := range slices.Clone(r.volumes) {
		r.deleteVolume(v, first, 0)
	}
	for name := range strings.FieldsSeq(r.do(holdfastOn(first, "volume", "snapshot", "list", "-o", "name"))) {
		if !strings.HasPrefix(name, "holdfast-backup-") { // these must go with their volumes
			r.do(holdfastOn(first, "volume", "snapshot", "delete", name).confirmed())
		}
	}
	r.searchLeftovers(first, imageScript)
	for _, m := range r.all() {
		r.searchLeftovers(m, leftoverScript)
	}
	if len(r.machines) == 1 {
		r.do(holdfastOn(first, "down"))
	} else {
		r.do(holdfastOn(first, "down", "--all"))
	}
	for _, m := range r.all() {
		r.searchLeftovers(m, `ps -e -o args= | grep -E '^[^ ]*(ceph-|holdfastd)' | grep -v -e --min-size; true`) // not the test's own agent
	}
}

// searchLeftovers waits until a script prints nothing. Holdfast frees some things in the background.
func (r *randomRun) searchLeftovers(m *machine, script string) {
	for start := r.now(); ; r.sleep(2 * time.Second) {
		left, _, err := r.exec(m, commandLimit, "", "sh", "-c", script, m.home)
		if ok := err == nil && left == ""; ok || r.now() > start+repeatLimit {
			r.record(model.Event{Kind: model.Cleanup, Start: start, OK: ok, Text: fmt.Sprintf("%s has %q (error: %v)", m.name, left, err)})
			r.check()
			return
		}
	}
}
