package rollout

import (
	"cmp"
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
)

// Rollout decides the next step of a restart or an upgrade. It is a description of the cluster at one time, and keeps no state.
type Rollout struct {
	Ceph ceph.Cluster
	// All lists the daemons, and Pending those that must restart. A daemon whose Image differs from Image changes its version by that.
	All, Pending []decide.Daemon
	Image        string
	State        decide.State
	// Required is the oldest release that the cluster accepts for an OSD, and Target the version that the daemons should run. If either is
	// zero, no step admits OSDs.
	Required int
	Target   config.Version
	// Kinds names the kinds of daemons whose versions, as the monitors report them, must allow the finalization. nil means all kinds.
	Kinds []string
	// AllowPause allows the restart of a daemon that Ceph cannot spare.
	AllowPause bool
	// AwaitsMoves postpones such a restart of an OSD while data moves, because Ceph may need the OSD only until that has finished.
	AwaitsMoves bool
	// RanksFromSpec is set if the caller sets the file systems' ranks itself, with ServerUpgrade.
	RanksFromSpec bool
	// NeedsConsent makes the rollout wait with the reason AwaitsConsent, instead of finalizing an upgrade.
	NeedsConsent bool
}

// StepKind is the kind of a Step.
type StepKind string

// The caller executes Restart. Rollout.Execute executes the steps that only change Ceph.
const (
	Wait         StepKind = "wait"
	Admit        StepKind = "admit"
	ReduceRanks  StepKind = "reduce ranks"
	Restart      StepKind = "restart"
	RestoreRanks StepKind = "restore ranks"
	Finalize     StepKind = "finalize"
	Done         StepKind = "done"
)

// Step is the next step of a Rollout.
type Step struct {
	Kind StepKind
	// Daemons lists the daemons whose turn it is: one daemon, or OSDs of one failure domain.
	Daemons []decide.Daemon
	// Reason describes what the rollout waits for. It is set for all kinds except Restart and Done.
	Reason string
	// Failed is a daemon that does not work and that the rollout waits for, or the zero value.
	Failed decide.Daemon
	// Need is Ceph's objection to stopping the daemons. In a Restart, it means that volumes will pause.
	Need Need
}

// Peek returns the next step as far as it is known without a query. If isFinal is false, only Next can tell.
func (r Rollout) Peek() (step Step, isFinal bool) {
	isMonitor := func(d decide.Daemon) bool { return d.Kind == decide.Mon }
	if r.Target.IsBeyondReachOf(r.Required) && !slices.ContainsFunc(r.Pending, isMonitor) { // an OSD that is down may be waiting for this
		return Step{Kind: Admit, Reason: "the cluster does not accept OSDs of Ceph " + r.Target.String() + " yet"}, false
	}
	if len(r.Pending) == 0 {
		return Step{}, false
	}
	batch := InRestartOrder(r.Pending)[:1]
	if batch[0].Kind == decide.OSD {
		batch = decide.NextOSDs(slices.DeleteFunc(slices.Clone(r.Pending), func(d decide.Daemon) bool { return d.Kind != decide.OSD }), r.All)
	}
	if reason := decide.WhyNotRestart(batch[0], r.Image, r.All, r.State); reason != "" {
		step = Step{Kind: Wait, Daemons: batch, Reason: reason}
		if i := slices.IndexFunc(r.All, batch[0].LacksStandby); i >= 0 {
			step.Failed = r.All[i]
		}
		return step, true
	}
	return Step{Kind: Restart, Daemons: batch}, !storesData(batch[0]) && !r.needsOneRank(batch[0])
}

func storesData(d decide.Daemon) bool { return d.Kind == decide.Mon || d.Kind == decide.OSD }

func (r Rollout) needsOneRank(d decide.Daemon) bool {
	return d.Kind == decide.MDS && d.Image != r.Image && !r.RanksFromSpec
}

// Next returns the next step. It changes nothing.
func (r Rollout) Next(ctx context.Context) (Step, error) {
	step, isFinal := r.Peek()
	switch {
	case isFinal || step.Kind == Admit:
		return step, nil
	case len(r.Pending) == 0:
		return r.conclude(ctx)
	case !storesData(step.Daemons[0]):
		if first, isNeeded, err := r.reduceRanks(ctx); isNeeded || err != nil {
			return first, err
		}
		return step, nil
	case step.Daemons[0].Kind == decide.OSD && step.Daemons[0].Image != r.Image: // the managers have the new version by now
		if err := checkVolumesModule(ctx, r.Ceph); err != nil {
			return Step{}, err
		}
	}
	return r.withConsent(ctx, step.Daemons)
}

// withConsent restarts the whole batch if Ceph agrees. If not, as when a pool has several copies on one host, its daemons restart one by
// one.
func (r Rollout) withConsent(ctx context.Context, batch []decide.Daemon) (Step, error) {
	need := WhyDaemonsNeeded(ctx, r.Ceph, batch)
	if need.Refused && len(batch) > 1 {
		batch = batch[:1]
		need = WhyDaemonsNeeded(ctx, r.Ceph, batch)
	}
	switch {
	case need.Reason == "":
		return Step{Kind: Restart, Daemons: batch}, nil
	case !need.Refused || !r.AllowPause:
		return Step{Kind: Wait, Daemons: batch, Reason: need.Reason, Need: need}, nil
	}
	if reason, err := r.whyNotPause(ctx, batch[0], need); reason != "" || err != nil {
		return Step{Kind: Wait, Daemons: batch, Reason: reason}, err
	}
	return Step{Kind: Restart, Daemons: batch, Need: need}, nil
}

// whyNotPause observes the cluster again, because the cause of Ceph's refusal may be a failure that State does not have yet.
func (r Rollout) whyNotPause(ctx context.Context, d decide.Daemon, need Need) (string, error) {
	now, err := admin.ObserveMonitors(ctx, r.Ceph)
	if err != nil {
		return "", err
	}
	if r.AwaitsMoves && d.Kind == decide.OSD && now.Status.PGMap.Count(pgstate.State.Copying) > 0 {
		return "data is moving, and " + need.Reason, nil
	}
	return decide.WhyNotRestart(d, r.Image, r.All, now.State()), nil
}

// WhyDaemonsNeeded is WhyNeeded for the OSDs and monitors among the daemons.
func WhyDaemonsNeeded(ctx context.Context, c commands.Conn, daemons []decide.Daemon) Need {
	ids := map[decide.Kind][]string{}
	for _, d := range daemons {
		ids[d.Kind] = append(ids[d.Kind], d.ID)
	}
	return WhyNeeded(ctx, c, ids[decide.OSD], ids[decide.Mon])
}

// InRestartOrder returns a sorted copy of the daemons. One that does not work comes before the others of its kind, which wait for it.
func InRestartOrder(daemons []decide.Daemon) []decide.Daemon {
	readiness := map[bool]int{true: 1}
	return slices.SortedStableFunc(slices.Values(daemons), func(a, b decide.Daemon) int {
		return cmp.Or(decide.Order(a.Kind, b.Kind), readiness[a.Ready]-readiness[b.Ready])
	})
}

// Execute executes a step that only changes Ceph, and ignores other steps. It returns a note for the user if the step has finalized an
// upgrade to another release, even with an error.
func (r Rollout) Execute(ctx context.Context, step Step) (note string, err error) {
	switch step.Kind {
	case Admit:
		return "", admin.AdmitRelease(ctx, r.Ceph, r.Target.Major)
	case ReduceRanks:
		return "", admin.ReduceRanks(ctx, r.Ceph)
	case RestoreRanks:
		return "", admin.RestoreRanks(ctx, r.Ceph)
	case Finalize:
		return r.finalize(ctx)
	default:
		return "", nil
	}
}
