package supervisor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// handleDown makes Run stop everything, and streams the progress to the client. It refuses while volumes are mounted.
func (s *Supervisor) handleDown(w http.ResponseWriter, r *http.Request) {
	request, err := jsonrpc.ReadRequest[supervisorapi.DownRequest](w, r)
	if err != nil {
		jsonrpc.Respond(w, nil, err)
		return
	}
	send := sender(w)
	warnings, err := s.processes.checkStrayFiles(request)
	sendWarnings(send, append(warnings, s.attachments.unitWarnings(r.Context())...))
	if err == nil {
		err = s.checkMountsForStop(r.Context(), request)
	}
	if err == nil && s.isMember() {
		err = s.prepareMemberDown(r.Context(), request, send)
	}
	if err != nil {
		_ = send(supervisorapi.Event{State: supervisorapi.EventFail, Text: err.Error()})
		return
	}
	s.life.requestStop(request)
	_ = s.Follow(r.Context(), send)
}

// Stop stops a cluster that has no running supervisor. s must have been opened only for this.
func (s *Supervisor) Stop(ctx context.Context, request supervisorapi.DownRequest, report func(supervisorapi.Event) error) error {
	warnings, refusal := s.processes.checkStrayFiles(request)
	if refusal != nil {
		return fmt.Errorf("the supervisor is not running, so start it with `%s`; %w", datadir.Command(s.dir, "up"), refusal)
	}
	sendWarnings(report, warnings)
	if err := s.attachments.checkMounts(request); err != nil {
		return err
	}
	if s.isMember() {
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
	s.warnOfDuty(datadir.EndDuty(s.dir))
	defer func() {
		end := supervisorapi.Event{State: supervisorapi.EventReady}
		if err != nil {
			end = supervisorapi.Event{State: supervisorapi.EventFail, Text: err.Error()}
		}
		s.life.hub().publish(end)
	}()
	if err := s.shares.Pause(ctx); err != nil {
		return fmt.Errorf("stop the shares: %w", err)
	}
	for _, group := range s.processes.stopOrder() {
		if s.isMember() && !request.All && !s.wasRemoved() && isMonitor(group[0].name) {
			s.follower.awaitTakeover(ctx)
		}
		for _, c := range group {
			s.life.publish(supervisorapi.Event{Step: "stop " + c.name, State: supervisorapi.EventStart})
		}
		errs := make([]error, len(group))
		var wg sync.WaitGroup
		started := time.Now()
		for i, c := range group {
			wg.Go(func() { errs[i] = s.children.Terminate(ctx, c.name, c.cmd) })
		}
		wg.Wait()
		if err := errors.Join(errs...); err != nil {
			return fmt.Errorf("stop daemons: %w", err)
		}
		for _, c := range group {
			s.life.publish(supervisorapi.Event{Step: "stop " + c.name, State: supervisorapi.EventDone, Took: time.Since(started).Seconds()})
		}
		if group[0].name == child.Attach {
			// Do this while Ceph is still running, so that unmounting can write back data.
			if err := s.attachments.release(ctx, request); err != nil {
				return fmt.Errorf("unmount and detach the volumes (Ceph keeps running; `holdfast up` restarts the CSI services): %w", err)
			}
		}
	}
	if s.isMember() { // daemons that the roster has just dropped
		if err := s.processes.stopUnlisted(ctx, &roster.Roster{}, s.self()); err != nil {
			return fmt.Errorf("stop daemons: %w", err)
		}
	}
	if request.Wipe {
		return s.wipe()
	}
	if err := datadir.Forget(s.dir); err != nil { // the cluster has stopped all the same, for example on a read-only file system
		s.tools.Log.Warn("cannot remove the recorded name of the data directory", logging.KeyError, err)
	}
	return nil
}

// program is a child's name and command.
type program struct {
	name string
	cmd  command.Cmd
}

// stopOrder returns the groups of children that stop together, in their order.
func (ps *processes) stopOrder() [][]program {
	var coordinators []program
	for _, c := range ps.coordinators() {
		coordinators = append(coordinators, program{childCoordinator(c), ps.coordinatorCommand(c)})
	}
	volumes := [][]program{{{child.CSI, ps.csiCommand()}}, {{child.Attach, ps.attachCommand()}}}
	if ps.isClient() {
		return volumes
	}
	// Stop the agent first, because it starts OSDs.
	order := append([][]program{{{child.Agent, ps.agentCommand()}}, coordinators}, volumes...)
	if ps.children.HasRecord(child.Shares) {
		order = append(order, []program{{child.Shares, ps.sharesCommand()}})
	}
	if settings, _ := model.ReadPageSettings(ps.dir); settings.Listen != "" || ps.children.HasRecord(child.UI) {
		order = append(order, []program{{child.UI, ps.pageConfig().Command(settings)}})
	}
	if last := ps.lastGateway(); last != nil { // even a disabled gateway may have left a process running
		order = append(order, []program{{gateway.Ref().Name(), gateway.Command(ps.config, *last)}})
	}
	byKind := map[config.Kind][]program{}
	for _, r := range append(ps.daemons(), ps.agentOSDs()...) {
		byKind[r.Kind] = append(byKind[r.Kind], program{r.Name(), ps.config.Command(r)})
	}
	for _, kind := range []config.Kind{config.MDS, config.OSD, config.Mgr, config.Mon} {
		order = append(order, byKind[kind])
	}
	return slices.DeleteFunc(order, func(g []program) bool { return len(g) == 0 })
}
