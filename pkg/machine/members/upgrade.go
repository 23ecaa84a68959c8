package members

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
)

// consentTimeout is how long an upgrade waits for Ceph's consent to a restart.
const consentTimeout = 30 * time.Second

// Upgrade takes the next step of an upgrade. If the new release has a new type of keys, a second round of restarts renews them.
func (s *Member) Upgrade(ctx context.Context, request machineapi.UpgradeRequest) (result machineapi.UpgradeStep, err error) {
	installed, err := s.commonCeph(ctx)
	if err != nil {
		return result, err
	}
	result.Ceph = installed.String()
	r, deadOSDs, err := s.observeForUpgrade(ctx, installed)
	if err != nil {
		result.Waits = "the monitors do not respond: " + err.Error()
		return result, nil //nolint:nilerr // a restarted monitor causes an election
	}
	r.AllowPause = request.Pause
	result.Pending, result.Skipped = describeDaemons(rollout.InRestartOrder(r.Pending)), describeDaemons(deadOSDs)
	if request.DryRun {
		return previewUpgrade(ctx, r, result)
	}
	step, err := awaitConsent(ctx, r, consentTimeout)
	if errors.Is(err, rollout.ErrNoVolumesModule) {
		err = fmt.Errorf("%w. On each machine with a manager in turn, check Ceph's packages, and run `holdfast down` and `holdfast up`. "+
			"Then run `holdfast upgrade`", err)
	}
	switch {
	case err != nil:
	case step.Kind == rollout.Restart:
		result.Restarted, err = s.restartForUpgrade(ctx, r.Ceph, step.Daemons)
	case step.Kind == rollout.Done:
		var renews bool
		renews, err = hasOutdatedKey(ctx, r.Ceph, r.All) // the leader may have finalized the upgrade since the keys were read
		result.Done = err == nil && !renews
	default:
		var note string
		if note, err = r.Execute(ctx, step); note != "" {
			s.Log.Info("finalized the upgrade", "text", note)
		}
		result.Waits = explainWait(step)
	}
	return result, err
}

// awaitConsent returns the next step. While that is a restart to which Ceph objects, as it does for a moment after a manager has started,
// it waits up to a limit.
func awaitConsent(ctx context.Context, r rollout.Rollout, limit time.Duration) (step rollout.Step, err error) {
	isBlocked := func() bool { return step.Kind == rollout.Wait && step.Need.Reason != "" }
	waited := wait.Within(ctx, limit, "", "", func(ctx context.Context) (bool, error) {
		if now, failed := r.Next(ctx); !isBlocked() || ctx.Err() == nil { // the end of the wait must not replace Ceph's reason
			step, err = now, failed
		}
		return !isBlocked(), nil
	})
	switch {
	case !isBlocked():
		return step, cmp.Or(err, waited)
	case r.AllowPause: // Ceph has not responded yet. A manager without a standby can need minutes to start
		return step, ctx.Err()
	case step.Need.Refused:
		return step, fault.New(fault.Precondition, "%s. Add --allow-pause to let volumes wait during the restarts", step.Reason)
	default:
		return step, fault.New(fault.Precondition, "%s. Check `holdfast status`, and then try again", step.Reason)
	}
}

// previewUpgrade adds the steps that follow the pending restarts.
func previewUpgrade(ctx context.Context, r rollout.Rollout, result machineapi.UpgradeStep) (machineapi.UpgradeStep, error) {
	asking, cancel := context.WithTimeout(ctx, cephTimeout)
	defer cancel()
	preview, err := admin.PreviewUpgrade(asking, r.Ceph, r.Target)
	if err != nil {
		return result, err
	}
	reduced, err := admin.ReducedRanks(asking, r.Ceph)
	if err != nil {
		return result, err
	}
	keepsKey := func(d decide.Daemon) bool { return !NeedsNewKey(refOf(d), preview.OldKeys) }
	renewed := rollout.InRestartOrder(slices.DeleteFunc(slices.Clone(r.All), keepsKey))
	result.Finalizes, result.NewKeys = preview.Finalizes, describeDaemons(renewed)
	result.RestoresRanks = slices.Sorted(maps.Keys(reduced))
	if obstacle, waits := r.Obstacle(); waits {
		result.Obstacle = explainWait(obstacle)
	} else if need := whyRestartsPause(ctx, r.Ceph, slices.Concat(r.Pending, renewed)); need.Refused {
		result.Pause = need.Reason
	} else {
		result.Obstacle = need.Reason
	}
	result.Done = len(result.Pending)+len(reduced) == 0 && !result.Finalizes && result.Obstacle == ""
	return result, nil
}

// whyRestartsPause returns Ceph's first objection to restarting the daemons one by one.
func whyRestartsPause(ctx context.Context, c commands.Conn, daemons []decide.Daemon) rollout.Need {
	for one := range slices.Chunk(rollout.InRestartOrder(daemons), 1) {
		asking, cancel := context.WithTimeout(ctx, cephTimeout)
		need := rollout.WhyDaemonsNeeded(asking, c, one)
		cancel()
		if need.Reason != "" {
			return need
		}
	}
	return rollout.Need{}
}

// describeDaemons returns "NAME on MACHINE" for each daemon. The result is never nil, so it is a list in JSON.
func describeDaemons(daemons []decide.Daemon) []string {
	names := []string{}
	for _, d := range daemons {
		names = append(names, d.Name+" on "+d.Host)
	}
	return names
}

func hasOutdatedKey(ctx context.Context, c commands.Conn, daemons []decide.Daemon) (bool, error) {
	keys, _, err := admin.OutdatedKeys(ctx, c)
	return slices.ContainsFunc(daemons, func(d decide.Daemon) bool { return NeedsNewKey(refOf(d), keys) }), err
}

// explainWait proposes a restart of a failed daemon's machine, which also fetches a key that was renewed but not stored.
func explainWait(step rollout.Step) string {
	if step.Failed.Name == "" {
		return step.Reason
	}
	return fmt.Sprintf("%s is not working. If it does not return, check `holdfast status` on %s, "+
		"and run `holdfast down` and `holdfast up` there", step.Failed.Name, step.Failed.Host)
}

// restartForUpgrade restarts daemons of one kind on one machine.
func (s *Member) restartForUpgrade(ctx context.Context, c commands.Conn, daemons []decide.Daemon) ([]string, error) {
	renews, err := hasOutdatedKey(ctx, c, daemons)
	if err == nil {
		err = s.restartOn(ctx, daemons)
	}
	if err != nil {
		return nil, err
	}
	names := describeDaemons(daemons)
	if renews {
		if renews, err = hasOutdatedKey(ctx, c, daemons); renews { // the next call would restart them again
			err = fault.New(fault.Precondition, "%s restarted without a new key: install this version of Holdfast there, and repeat the command",
				strings.Join(names, ", "))
		}
	}
	return names, err
}

// restartOn restarts daemons of one machine, and waits until they work again.
func (s *Member) restartOn(ctx context.Context, daemons []decide.Daemon) (err error) {
	var refs []config.Ref
	var names []string
	for _, d := range daemons {
		refs, names = append(refs, refOf(d)), append(names, d.Name)
	}
	host := daemons[0].Host
	switch m := s.Roster().Machine(host); {
	case m == nil:
		err = UnknownMachine(host)
	case m.Name == s.Name:
		err = s.machine.Restart(ctx, refs)
	default:
		_, err = callRestart.Call(ctx, s.ClientOf(*m), refs)
	}
	if err != nil {
		return fmt.Errorf("restart %s on %s: %w", strings.Join(names, ", "), host, err)
	}
	return nil
}

// NeedsNewKey reports whether a member's daemon has one of the outdated keys to itself. Monitors and gateways share theirs.
func NeedsNewKey(r config.Ref, outdated []string) bool {
	return r.Kind != config.Mon && r.Kind != config.RGW && slices.Contains(outdated, r.Entity())
}
