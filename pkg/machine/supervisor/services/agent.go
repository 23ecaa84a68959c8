package services

import (
	"context"
	"errors"
	"net/http"
	"path/filepath"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// AgentCommand returns the agent's command, with the node name from its certificate.
func (ps *Processes) AgentCommand() command.Cmd {
	coordinators := strings.Join(ps.In.CoordinatorAddresses(), ",")
	if ps.In.IsMember() {
		coordinators = coordinatorapi.FilePrefix + filepath.Join(ps.In.CoordinatorDir(installation.AdminDir), coordinatorapi.EndpointsFile)
	}
	return command.Cmd{Name: ps.In.Tools.Executable, Args: []string{
		"agent", "--data-dir", ps.In.Dir, "--metrics-listen", ps.In.MetricsOf(child.Agent), "--node-id", ps.In.State.AgentName(),
		"--coordinators", coordinators, "--certs", ps.In.CoordinatorDir(installation.AgentDir),
	}}
}

// RunsAgent reports whether the agent is a child of the supervisor.
func (ps *Processes) RunsAgent() (runs bool) {
	ps.In.View(func(state *installation.State) { runs = !state.NoAgent && !ps.otherAgent })
	return runs
}

// StartAgent starts the agent, unless the user has already started an agent for this directory.
func (ps *Processes) StartAgent(ctx context.Context) error {
	if err := ps.Children.StopIfOutdated(ctx, child.Agent, ps.AgentCommand()); err != nil {
		return err
	}
	_, err := ps.Children.Find(child.Agent, ps.AgentCommand())
	other := errors.Is(err, fault.NotFound) && listen.IsListening(ctx, agentapi.Socket(ps.In.Dir))
	ps.In.View(func(*installation.State) { ps.otherAgent = other && !ps.Children.Has(child.Agent) })
	_, err = ps.Supervise(child.Agent, ps.AgentCommand())
	return err
}

// HandleYieldAgent stops the default agent so that the user can start their own. An agent requested with `up --agent` keeps running.
func (ps *Processes) HandleYieldAgent(r *http.Request) error {
	yields := false
	ps.In.View(func(state *installation.State) {
		if yields = ps.Children.Has(child.Agent) && !state.Agent; yields {
			ps.otherAgent = true
		}
	})
	if !yields {
		return fault.New(fault.Precondition, "cannot stop the agent: either `holdfast up` did not start it, or it was requested with --agent")
	}
	return ps.Children.Release(context.WithoutCancel(r.Context()), child.Agent)
}

// AwaitAgent waits until the agent responds.
func (ps *Processes) AwaitAgent(ctx context.Context) error {
	return wait.Within(ctx, installation.CSITimeout, "the agent does not respond", ps.Children.Output(child.Agent),
		func(ctx context.Context) (bool, error) {
			_, err := agentapi.NewClient(ps.In.Dir).Status(ctx)
			return err == nil, err
		})
}
