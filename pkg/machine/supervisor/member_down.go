package supervisor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// The stages. Every machine finishes one before any starts the next, because a volume cannot be flushed once other machines have stopped.
const (
	stageCheck   = "check"
	stageVolumes = "volumes"
	stageDaemons = "daemons"
	stageAbort   = "abort" // a machine could not release its volumes, so all keep running
)

// prepareMemberDown refuses to stop a machine that the others need, or stops the others too.
func (s *Supervisor) prepareMemberDown(ctx context.Context, request supervisorapi.DownRequest, send func(supervisorapi.Event) error) error {
	if err := s.checkMayWipe(request); err != nil || s.in.WasRemoved() {
		return err
	}
	_ = s.in.Member.AskPeers(ctx, false) // machines that are off are skipped
	silent := s.in.Member.SilentMachines(ctx)
	running := slices.DeleteFunc(s.in.Member.Others(), func(m roster.Machine) bool { return slices.Contains(silent, m.Name) })
	switch {
	case request.All:
		if len(silent) > 0 {
			text := "not stopped, because there is no response: " + strings.Join(silent, ", ")
			if request.Wipe {
				text += ". Their keys and data are NOT removed: run `holdfast down --wipe --force` there"
			}
			_ = send(supervisorapi.Event{State: supervisorapi.EventNote, Text: text})
		}
		return s.stopOthers(ctx, running, request, send)
	case len(running) == 0 || installation.IsAddressLost(s.in.State.Address): // no other machine reaches this one's daemons
		return nil
	case !request.Force:
		reason := s.in.Member.WhyNeeded(ctx, func(text string) { _ = send(supervisorapi.Event{State: supervisorapi.EventNote, Text: text}) })
		if ctx.Err() != nil { // an interrupted check allows nothing
			return ctx.Err()
		}
		if reason != "" {
			f := verdict.Facts{Dir: s.in.Dir}
			return fault.New(fault.Busy, "the other machines need this one: %s. Stop the whole cluster with `%s`, prepare the stop with `%s`, or "+
				"add --force: volumes on all machines then wait until this one is back", reason, f.Command("down", "--all"),
				f.Command("nodes", "maintenance", s.in.State.Member, "--stop"))
		}
	default:
		if absent := s.in.Member.AbsentMachines(ctx); len(absent) > 0 && !slices.Contains(absent, s.in.State.Member) {
			sendWarnings(send, []string{"volumes on all machines may wait until this one is back, because others are already down or in " +
				"maintenance: " + strings.Join(slices.Compact(slices.Sorted(slices.Values(absent))), ", ")})
		}
	}
	s.follower.YieldManager(ctx)
	return nil
}

// checkMayWipe refuses to delete the files of a machine that the cluster still counts on.
func (s *Supervisor) checkMayWipe(request supervisorapi.DownRequest) error {
	if !request.Wipe || request.All || request.Force || s.in.WasRemoved() {
		return nil
	}
	needed := s.in.State.Formed // if the roster is unreadable
	if len(s.in.Roster().Machines) > 0 {
		needed = s.in.Self().Stage != roster.Joining && len(s.in.Member.Others()) > 0
	}
	if !needed {
		return nil
	}
	return fault.New(fault.Precondition, "nothing was removed, because this machine is a member of a cluster: run `%s` first. To delete the "+
		"whole cluster, add --all; to delete only this machine's files anyway, add --force", datadir.Command(s.in.Dir, "leave"))
}

func (s *Supervisor) stopOthers(
	ctx context.Context, others []roster.Machine, request supervisorapi.DownRequest, send func(supervisorapi.Event) error,
) error {
	for _, stage := range []string{stageCheck, stageVolumes, stageDaemons} {
		machines := others
		if stage != stageDaemons {
			machines = append(slices.Clone(others), s.in.Self())
		}
		warnings, err := s.runStopStage(ctx, machines, services.StopRequest{DownRequest: request, Stage: stage})
		sendWarnings(send, warnings)
		if err != nil && stage == stageVolumes {
			aborting, cancel := context.WithTimeout(context.WithoutCancel(ctx), members.RosterTimeout)
			_, aborted := s.runStopStage(aborting, machines, services.StopRequest{DownRequest: request, Stage: stageAbort})
			err = errors.Join(err, aborted)
			cancel()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// runStopStage returns the warnings of the other machines. handleDown has already reported those of this one.
func (s *Supervisor) runStopStage(
	ctx context.Context, machines []roster.Machine, request services.StopRequest,
) (warnings []string, err error) {
	var mu sync.Mutex
	err = members.OnEach(machines, func(m roster.Machine) error {
		if m.Name == s.in.State.Member {
			_, err := s.stopOnRequest(ctx, request)
			return err
		}
		response, err := services.CallStop.Call(ctx, s.in.Member.ClientOf(m), request)
		mu.Lock()
		defer mu.Unlock()
		for _, warning := range response.Warnings {
			warnings = append(warnings, m.Name+": "+warning)
		}
		return err
	})
	return warnings, err
}

func (s *Supervisor) stopOnRequest(ctx context.Context, request services.StopRequest) (response services.StopResponse, err error) {
	switch request.Stage {
	case stageCheck:
		if response.Warnings, err = s.processes.CheckStrayFiles(request.DownRequest); err != nil {
			return response, err
		}
		return response, s.checkMountsForStop(ctx, request.DownRequest)
	case stageVolumes:
		s.protection.Interrupt(ctx, backupPause)
		if err := s.shares.Pause(context.WithoutCancel(ctx)); err != nil {
			return response, err
		}
		if u, err := s.attachments.MountHost().Usage(); err != nil || !u.InUse() {
			return response, err
		}
		return response, s.attachments.StopAndRelease(context.WithoutCancel(ctx), s.processes, request.DownRequest)
	case stageAbort:
		s.shares.Resume()
		if s.in.State.CSI {
			err = s.processes.StartCSI(ctx)
		}
		return response, err
	case stageDaemons:
		s.life.RequestStop(request.DownRequest)
		err = s.Follow(context.WithoutCancel(ctx), func(e supervisorapi.Event) error {
			if e.State == supervisorapi.EventFail {
				return errors.New(e.Text)
			}
			return nil
		})
		if err == nil && request.Wipe && !supervisorapi.IsWiped(s.in.Dir) {
			err = fault.New(fault.Aborted, "the machine was already stopping, so its files were not removed: "+
				"run `holdfast down --wipe --force` there")
		}
		return response, err
	}
	return response, fault.New(fault.Unsupported, "unknown stage %q: upgrade Holdfast on %s", request.Stage, s.in.State.Member)
}
