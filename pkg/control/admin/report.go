package admin

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/metrics"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

//holdfast:checks one-machine members kubernetes

// Evidence holds everything that a service knows about a cluster's health.
type Evidence struct {
	// Snapshot is the last successful snapshot. Err is the error from the last attempt to take a snapshot.
	Snapshot Snapshot
	Err      error
	Probe    health.Probe
	// Starting is set while the service starts or stops the OSDs. Stalled writes are then a warning, not an error.
	Starting bool
	// Client is set on a machine that only uses the cluster. It does not know the disks, so it never calls the data safe.
	Client bool
	// Absent lists the hosts that do not respond or were stopped, which the service may know before Ceph does.
	Absent []string
	// Stalls says which writes may wait although the test write has completed, or is "".
	Stalls string
	// Maintenance replaces the warnings that a planned stop causes by the service's own check.
	Maintenance Maintenance
	// Causes and Effects hold the service's own health checks. Causes, such as a dead disk, can explain Ceph's checks. Effects, such as a
	// volume that is down, can be explained by Ceph's checks. If several checks are equally severe, the first one determines the suggested
	// next step.
	Causes, Effects []health.Check
	// Action returns the suggested next step for a code, if that step depends on how the daemons are run. It returns "" to use the general
	// advice. Action may be nil.
	Action func(codes.Code) string
}

// Report is a cluster's health, in the form that all status displays use.
type Report struct {
	Health  health.Level
	Checks  []health.Check
	Verdict health.Summary
}

// Report evaluates the cluster's health. The overall health is never better than the worst check, and never HEALTH_OK while the verdict is
// unknown.
func (e Evidence) Report() Report {
	if e.Snapshot.Stale() {
		e.Snapshot.Jobs = nil
	}
	if len(e.Snapshot.Jobs) > 0 { // the advice could repeat or undo their work
		e.Snapshot.Copies.Raises = nil
	}
	causes := 0 // of silent monitors, too
	for causes < len(e.Causes) && e.Causes[causes].Code == string(codes.HostFull) {
		causes++
	}
	checks := slices.Concat(e.Causes[:causes], e.staleChecks(), e.Causes[causes:], e.cephChecks())
	facts := e.facts(checks)
	verdict := health.Of(facts)
	checks = slices.DeleteFunc(checks, func(c health.Check) bool { return e.Maintenance.explains(e.Snapshot, c) })
	checks = slices.DeleteFunc(checks, e.Snapshot.isCausedByJob)
	checks = slices.Concat(checks, e.verdictChecks(verdict), e.sharedNodeChecks(), e.Effects)
	verdict = withoutAbsentHosts(verdict, facts.OSDs, e.Absent)
	if e.Stalls != "" && verdict.Writes.Key == health.WritesWork {
		verdict.Writes = health.Finding{Key: health.WritesUnknown, Text: "unknown: " + e.Stalls}
	}
	if e.Client {
		verdict = verdict.ForClient()
	}
	r := Report{Health: health.OK, Checks: append([]health.Check{}, slices.Concat(checks, infoChecks(verdict))...)}
	for _, c := range r.Checks {
		r.Health = health.Worse(r.Health, c.Severity)
	}
	next := nextStep(r.Checks)
	if next == "" && verdict.Raise != nil {
		next = verdict.Raise.Command
	}
	for _, j := range e.Snapshot.Jobs {
		next = cmp.Or(next, j.Command)
	}
	r.Verdict = health.Summarize(verdict, next)
	r.Verdict.Jobs = e.Snapshot.Jobs
	return r
}

// nextStep returns the action of the first of the most severe checks. A self-clearing check comes after the others of its severity.
func nextStep(checks []health.Check) string {
	next := health.Check{Severity: health.OK}
	for _, c := range checks {
		worst := next.Severity
		isWorse := health.Worse(worst, c.Severity) != worst
		if c.Action != "" && (isWorse || next.SelfClearing && !c.SelfClearing && c.Severity == next.Severity) {
			next = c
		}
	}
	return next.Action
}

// withoutAbsentHosts drops the statements that still count on the OSDs of an absent host. Ceph needs some seconds to mark those OSDs as
// down, and some more to update the states of their PGs.
func withoutAbsentHosts(v health.Verdict, osds []health.OSD, absent []string) health.Verdict {
	for _, osd := range osds {
		if !osd.In || osd.Weightless || !slices.Contains(absent, osd.Host) {
			continue
		}
		if v.Data.Key == health.DataSafe {
			v.Data = health.Finding{Key: health.DataUnknown, Text: "unknown: Ceph reports no missing copies, but " + osd.Host + " is unavailable"}
		}
		if osd.Up && (v.Writes.Key == health.WritesWork || v.Writes.Key == health.WritesRBDOnly) {
			v.Writes = health.Finding{Key: health.WritesUnknown, Text: "unknown: they may wait for " + osd.Host}
		}
		if osd.Up && v.Spare.Key == health.SpareOSDs {
			v.Spare = health.Finding{Key: health.SpareUnknown, Text: "unknown"}
		}
	}
	return v
}

func (e Evidence) staleChecks() []health.Check {
	if !e.Snapshot.Stale() {
		return nil
	}
	message := "the monitors do not respond"
	if errors.Is(e.Err, fault.Denied) {
		message = "the monitors refuse the key"
	}
	if e.Err != nil {
		message += ": " + e.Err.Error()
	}
	return []health.Check{{
		Code: string(codes.MonUnreachable), Severity: health.Unknown, Message: message, Action: e.action(codes.MonUnreachable),
	}}
}

// cephChecks gives Ceph's checks their Holdfast codes, and keeps Ceph's text.
func (e Evidence) cephChecks() (list []health.Check) {
	checks := e.Snapshot.Status.Health.Checks
	names := slices.Sorted(maps.Keys(checks))
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(adviceRank(a), adviceRank(b)) })
	for _, name := range names {
		code := codes.OfCeph(name)
		severity := survey.Check(checks[name]).Weight(name)
		if code == codes.DataUnavailable && severity == health.Warn && e.hasUnavailableData() {
			severity = health.Err
		}
		c := health.Check{
			Code: string(code), Ceph: name, Severity: severity, Message: checks[name].Summary.Message, Action: e.action(code),
		}
		if codes.CountsSubjects(name) {
			c.Count = checks[name].Summary.Count
		}
		if strings.HasPrefix(name, "OSD_SLOW_PING_TIME") {
			c.Action, c.SelfClearing = slowHeartbeatAction, true
		}
		if name == "OSD_UPGRADE_FINISHED" {
			c.Action, c.SelfClearing = upgradeFinishedAction, true
		}
		list = append(list, c)
	}
	if _, reported := checks["PG_AVAILABILITY"]; !reported && e.hasUnavailableData() { // Ceph waits a minute before it reports that
		list = append(list, health.Check{
			Code: string(codes.DataUnavailable), Severity: health.Err, Action: e.action(codes.DataUnavailable),
			Message: "some data can be neither read nor written, because too few of its copies are up",
		})
	}
	if e.Snapshot.Status.HasSilentMDS() {
		list = append(list, health.Check{
			Code: string(codes.MDSDown), Severity: health.Warn, Action: e.action(codes.MDSDown),
			Message: "a metadata server does not respond, and no standby has taken over its part of CephFS",
		})
	}
	return list
}

// Daemons of Ceph 16 set a feature bit that Ceph 18 reads as its own, so the warning can appear while old OSDs still run.
const upgradeFinishedAction = "do not run `ceph osd require-osd-release` yourself: Ceph can report this while old OSDs still run. " +
	"Holdfast finalizes the upgrade when all daemons run the new release and the cluster is healthy"

// Ceph averages the round-trip times of heartbeats over up to 15 minutes, so its warning outlasts the cause.
const slowHeartbeatAction = "if the network was interrupted or a machine was overloaded, this warning clears within 15 minutes; " +
	"otherwise check the network between the OSDs that `ceph health detail` lists"

// hasUnavailableData reports whether PGs serve no requests until an OSD that is down returns. PGs that are only peering do not count.
func (e Evidence) hasUnavailableData() bool {
	failed := slices.ContainsFunc(e.Snapshot.OSDMap.OSDs, func(o commands.OSD) bool { return o.Up == 0 && o.UpFrom > 0 })
	_, stuck := e.Snapshot.Status.Health.Checks["PG_AVAILABILITY"] // any stop of a primary makes its PGs stale for a moment
	blocked := func(s pgstate.State) bool { return s.Down() || s.BelowMinSize() || s.Stale() && stuck }
	return !e.Starting && !e.Snapshot.Stale() && failed && e.Snapshot.Status.PGMap.Count(blocked) > 0
}

// adviceRank orders Ceph's checks so that neither a symptom nor a warning that can last for months hides the advice for a failure.
func adviceRank(check string) int {
	const cause, outage, other, symptom, lasting = 0, 1, 2, 3, 4
	if check == "MON_DISK_LOW" {
		return lasting
	}
	switch codes.OfCeph(check) {
	case codes.MonDown, codes.MgrDown, codes.OSDDown:
		return cause
	case codes.MDSDown, codes.DataUnavailable:
		return outage
	case codes.OpsSlow:
		return symptom
	default:
		return other
	}
}

func (e Evidence) action(code codes.Code) string {
	own, general := "", "holdfast explain "+shell.Quote(string(code))
	if e.Action != nil {
		own = e.Action(code)
	}
	switch code {
	case codes.DataDegraded:
		if len(e.Absent) == 0 && !e.Starting { // otherwise the missing OSDs are expected back
			own = cmp.Or(e.Snapshot.whyNoRecovery(), own)
		}
	case codes.DataUnavailable:
		general = "restart the OSDs that are down"
	case codes.PoolNearFull:
		general = "delete unneeded data, or add capacity"
	case codes.WritesStalled:
		general = "check for hung OSDs or disks: `" + general + "`"
	default:
	}
	return cmp.Or(own, general)
}

// whyNoRecovery returns an explanation if recovery is turned off or Ceph has no OSDs on which to recover the missing copies, the command
// that starts to use new OSDs if recovery needs them, and "" otherwise.
func (s Snapshot) whyNoRecovery() string {
	mayReturn := slices.ContainsFunc(s.OSDMap.OSDs, commands.OSD.Missing)
	if len(s.Copies.Raises) > 0 && len(s.Copies.Weightless) > 0 && !mayReturn {
		return health.RaiseCommand
	}
	needed := 0
	for _, p := range s.OSDMap.Pools {
		needed = max(needed, p.Size)
	}
	const stopped = "Ceph finds no OSD for the missing copies; "
	const remedy = "bring back any missing OSD, add a disk to a host that has lost one, or add a host"
	if i := slices.IndexFunc(s.Jobs, func(j health.Job) bool { return j.Phase == plan.Proposed }); i >= 0 && !mayReturn {
		return s.Jobs[i].Command // the new OSDs may be the only place for the copies
	}
	switch {
	case s.UpOSDs() < needed:
		return fmt.Sprintf(
			"Ceph cannot restore the missing copies: %d copies need %d OSDs, but only %d are up; %s", needed, needed, s.UpOSDs(), remedy)
	case mayReturn, !s.hasStoppedRecovering(), s.hasOSDsForAllCopies():
		return s.whyRecoveryIsTurnedOff()
	case len(s.Copies.Weightless) > 0:
		return stopped + "an OSD has no CRUSH weight: if it is new, `holdfast plan list` shows the plan that gives it one. Otherwise " + remedy
	default:
		return stopped + remedy
	}
}

// hasOSDsForAllCopies reports whether the maps give every PG its full number of OSDs. The PGs' states lag behind the maps after a start.
func (s Snapshot) hasOSDsForAllCopies() bool {
	return !slices.ContainsFunc(s.OSDMap.Pools, func(p commands.Pool) bool { return s.Copies.HostSpares[p.ID].Copies < p.Size })
}

// whyRecoveryIsTurnedOff names the flag that a PG with missing copies waits for, or returns "".
func (s Snapshot) whyRecoveryIsTurnedOff() string {
	for _, p := range s.Status.PGMap.ByState {
		for _, flag := range p.State.StoppedBy() {
			if !p.State.Complete() && slices.Contains(s.OSDMap.Flags, flag) {
				return fmt.Sprintf("the flag %s keeps Ceph from restoring the missing copies; when it is no longer needed, run `ceph osd unset %s`",
					flag, shell.Quote(flag))
			}
		}
	}
	return ""
}

// hasStoppedRecovering reports whether copies are missing although no PG is being copied or waits for that.
func (s Snapshot) hasStoppedRecovering() (stopped bool) {
	for _, p := range s.Status.PGMap.ByState {
		if !p.State.Idle() {
			return false
		}
		stopped = stopped || !p.State.Complete()
	}
	return stopped
}

// verdictChecks returns the checks that prevent the health level from being better than the verdict.
func (e Evidence) verdictChecks(v health.Verdict) []health.Check {
	switch {
	case e.Snapshot.Stale():
	case v.Writes.Key == health.WritesStalled:
		severity := health.Err
		if e.Starting {
			severity = health.Warn
		}
		return []health.Check{{
			Code: string(codes.WritesStalled), Severity: severity, Action: e.action(codes.WritesStalled),
			Message: "a test write does not complete, and Ceph reports no cause",
		}}
	case v.Data.Key == health.DataUnknown:
		return []health.Check{
			{Code: string(codes.DataUnknown), Severity: health.Warn, Message: "the state of the data is " + v.Data.Text},
		}
	case !e.Starting && e.Snapshot.hasOnlyNewOSDs():
		return []health.Check{{
			Code: string(codes.OSDDown), Severity: health.Warn, Action: e.action(codes.OSDDown), Message: "no OSD has started yet",
		}}
	}
	return nil
}

// hasOnlyNewOSDs reports whether there are OSDs, and none has ever run. Ceph does not report such OSDs as down.
func (s Snapshot) hasOnlyNewOSDs() bool {
	return len(s.OSDMap.OSDs) > 0 && !slices.ContainsFunc(s.OSDMap.OSDs, func(o commands.OSD) bool { return !o.NeverStarted() })
}

// infoChecks returns the informational checks, which do not affect the health level.
func infoChecks(v health.Verdict) (list []health.Check) {
	if v.Data.Key == health.DataOneCopy {
		message := "the data is " + v.Data.Text
		if len(v.Data.Args.Disks) > 0 {
			message += "; to move the cluster to dedicated disks, see `holdfast explain " + string(codes.NoRedundancy) + "`"
		}
		list = append(list, health.Check{Code: string(codes.NoRedundancy), Severity: health.Info, Message: message})
	}
	if v.Raise != nil {
		list = append(list, health.Check{
			Code: string(codes.CopiesFew), Severity: health.Info, Message: v.Raise.Text, Action: v.Raise.Command,
		})
	}
	return list
}

func (e Evidence) facts(checks []health.Check) health.Facts {
	f := e.Snapshot.Facts(e.Probe)
	for _, c := range checks {
		if c.Ceph != "MDS_UP_LESS_THAN_MAX" || !e.Snapshot.Status.HasActiveMDS() { // the existing ranks serve all files
			f.Codes = append(f.Codes, codes.Code(c.Code))
		}
	}
	return f
}

// Facts returns the input for package health. It does not fill in the Codes field.
func (s Snapshot) Facts(probe health.Probe) health.Facts {
	f := health.Facts{Known: !s.Stale(), Raises: s.Copies.Raises, Probe: probe, NoManager: !s.Status.MgrMap.Available}
	f.NoPlacement = s.Copies.Err != nil && (s.Copies.OnHost == nil || s.Copies.portable)
	f.Portable, f.SharedNodes = s.Copies.portable, s.Copies.SharedNodes
	for _, osd := range s.OSDMap.OSDs {
		disks, inspected := s.OSDDisks[osd.ID]
		f.OSDs = append(f.OSDs, health.OSD{
			ID: osd.ID, Host: s.Copies.Hosts[osd.ID], Up: osd.Up == 1, In: osd.In == 1, Disk: s.Disks[osd.ID],
			Weightless: slices.Contains(s.Copies.Weightless, osd.ID), DiskUnknown: inspected && len(disks) == 0 && osd.UpFrom > 0,
			NeverStarted: osd.NeverStarted(),
		})
	}
	if len(s.OSDMap.Pools) > 0 && !slices.ContainsFunc(s.OSDMap.Pools, isUserPool) {
		return f // a new cluster: the manager's own pool holds no user data
	}
	for _, p := range s.OSDMap.Pools {
		f.Pools = append(f.Pools, health.Pool{
			Name: p.Name, Size: p.Size, MinSize: p.MinSize, Data: osdmap.DataShards(p.Type, p.Size, s.OSDMap.Profiles[p.Profile]),
			OnHost: s.Copies.OnHost[p.ID], OnDisk: s.maxCopiesOnDisk(p.ID, p.Size), HostSpare: s.Copies.HostSpares[p.ID],
		})
	}
	for _, p := range s.Status.PGMap.ByState {
		f.PGs = append(f.PGs, health.PGs{State: string(p.State), Count: p.Count})
	}
	return f
}

func isUserPool(p commands.Pool) bool { return !placement.OfManager(p.Name) }

// Figures returns the metrics for the snapshot and its report. The caller adds the cluster's names.
func (s Snapshot) Figures(r Report) metrics.Cluster {
	look := survey.LookOf(s.Status, s.OSDMap, s.Pools, s.Usage)
	c := look.Figures()
	c.Health, c.Age, c.Checks = r.Health, time.Since(s.At).Seconds(), nil
	if s.At.IsZero() {
		c.Age = -1
	}
	c.Checks = r.Checks
	return c
}
