package supervisor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/membership"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// handleDown makes Run stop everything, and streams the progress to the client. It refuses while volumes are mounted.
func (s *Supervisor) handleDown(w http.ResponseWriter, r *http.Request) {
	request, err := jsonrpc.ReadRequest[supervisorapi.DownRequest](w, r)
	if err != nil {
		jsonrpc.Respond(w, nil, err)
		return
	}
	send := sender(w)
	warnings, err := s.processes.CheckStrayFiles(request)
	sendWarnings(send, append(warnings, s.attachments.UnitWarnings(r.Context())...))
	if err == nil {
		err = s.checkMountsForStop(r.Context(), request)
	}
	if err == nil && s.in.IsMember() {
		err = s.prepareMemberDown(r.Context(), request, send)
	}
	if err != nil {
		_ = send(supervisorapi.Event{State: supervisorapi.EventFail, Text: err.Error()})
		return
	}
	s.life.RequestStop(request)
	_ = s.Follow(r.Context(), send)
}

// Stop stops a cluster that has no running supervisor. s must have been opened only for this.
func (s *Supervisor) Stop(ctx context.Context, request supervisorapi.DownRequest, report func(supervisorapi.Event) error) error {
	warnings, refusal := s.processes.CheckStrayFiles(request)
	if refusal != nil {
		return fmt.Errorf("the supervisor is not running, so start it with `%s`; %w", datadir.Command(s.in.Dir, "up"), refusal)
	}
	sendWarnings(report, warnings)
	if err := s.attachments.CheckMounts(request); err != nil {
		return err
	}
	if s.in.IsMember() {
		if err := s.checkMayWipe(request); err != nil {
			return err
		}
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { _ = s.Follow(ctx, report) }) // returns after the last event
	return s.stopAll(ctx, request)
}

// stopAll stops the children: Holdfast's services first, then Ceph. The OSDs stop concurrently, and before the monitors, so that the
// monitors record them as down.
func (s *Supervisor) stopAll(ctx context.Context, request supervisorapi.DownRequest) (err error) {
	ctx = context.WithoutCancel(ctx) // never leave the cluster half stopped
	s.warnOfDuty(datadir.EndDuty(s.in.Dir))
	defer func() {
		end := supervisorapi.Event{State: supervisorapi.EventReady}
		if err != nil {
			end = supervisorapi.Event{State: supervisorapi.EventFail, Text: err.Error()}
		}
		s.life.Hub().Publish(end)
	}()
	if err := s.shares.Pause(ctx); err != nil {
		return fmt.Errorf("stop the shares: %w", err)
	}
	for _, group := range s.processes.StopOrder() {
		if s.in.IsMember() && !request.All && !s.in.WasRemoved() && membership.IsMonitor(group[0].Name) {
			s.follower.AwaitTakeover(ctx)
		}
		for _, c := range group {
			s.life.Publish(supervisorapi.Event{Step: "stop " + c.Name, State: supervisorapi.EventStart})
		}
		errs := make([]error, len(group))
		var wg sync.WaitGroup
		started := time.Now()
		for i, c := range group {
			wg.Go(func() { errs[i] = s.children.Terminate(ctx, c.Name, c.Cmd, s.watchDeparture(ctx, c.Name)) })
		}
		wg.Wait()
		if err := errors.Join(errs...); err != nil {
			return fmt.Errorf("stop daemons: %w", err)
		}
		for _, c := range group {
			s.life.Publish(supervisorapi.Event{Step: "stop " + c.Name, State: supervisorapi.EventDone, Took: time.Since(started).Seconds()})
		}
		if group[0].Name == child.Attach {
			// Do this while Ceph is still running, so that unmounting can write back data.
			if err := s.attachments.Release(ctx, request); err != nil {
				return fmt.Errorf("unmount and detach the volumes (Ceph keeps running; `holdfast up` restarts the CSI services): %w", err)
			}
		}
	}
	if s.in.IsMember() { // daemons that the roster has just dropped
		if err := s.processes.StopUnlisted(ctx, &roster.Roster{}, s.in.Self()); err != nil {
			return fmt.Errorf("stop daemons: %w", err)
		}
	}
	if request.Wipe {
		return s.wiper.wipe()
	}
	if err := datadir.Forget(s.in.Dir); err != nil { // the cluster has stopped all the same, for example on a read-only file system
		s.in.Tools.Log.Warn("cannot remove the recorded name of the data directory", logging.KeyError, err)
	}
	return nil
}

// watchDeparture returns a test of whether the monitors know that a metadata server has stopped, so that a standby takes over at once.
// The server then only waits. The result is nil for other children, and if the monitors do not list the server now.
func (s *Supervisor) watchDeparture(ctx context.Context, name string) func(context.Context) bool {
	id, isServer := strings.CutPrefix(name, string(config.MDS)+".")
	if !isServer {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	c, err := s.access.Connect(ctx)
	if err != nil {
		return nil
	}
	if names, _ := commands.MetadataServers(ctx, c); !slices.Contains(names, id) {
		return nil
	}
	return func(ctx context.Context) bool {
		names, err := commands.MetadataServers(ctx, c)
		return err == nil && !slices.Contains(names, id)
	}
}

func sendWarnings(send func(supervisorapi.Event) error, warnings []string) {
	for _, warning := range warnings {
		_ = send(supervisorapi.Event{State: supervisorapi.EventNote, Text: "warning: " + warning}) // the client may have disconnected
	}
}
