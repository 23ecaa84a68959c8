package supervisor

import (
	"context"
	"errors"
	"net/http"
	"path/filepath"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
)

// agentName returns the name under which the coordinators know this node. It differs from the host's name if that name is reserved.
func (s *State) agentName() string {
	if s.NodeName == string(pki.Coordinator) {
		return s.NodeName + "-node"
	}
	return s.NodeName
}

// agentCommand returns the agent's command, with the node name from its certificate.
func (ps *processes) agentCommand() command.Cmd {
	coordinators := strings.Join(ps.coordinatorAddresses(), ",")
	if ps.isMember() {
		coordinators = coordinatorapi.FilePrefix + filepath.Join(ps.coordinatorDir(adminDir), coordinatorapi.EndpointsFile)
	}
	return command.Cmd{Name: ps.tools.Executable, Args: []string{
		"agent", "--data-dir", ps.dir, "--metrics-listen", ps.metricsOf(child.Agent), "--node-id", ps.state.agentName(),
		"--coordinators", coordinators, "--certs", ps.coordinatorDir(agentDir),
	}}
}

// chooseAgent records whether the user wants the agent to run. If wanted is nil, the previous choice is kept.
func (s *State) chooseAgent(wanted *bool) {
	if wanted != nil {
		s.Agent, s.NoAgent = *wanted, !*wanted
	}
}

// runsAgent reports whether the agent is a child of the supervisor.
func (ps *processes) runsAgent() bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return !ps.state.NoAgent && !ps.otherAgent
}

// startAgent starts the agent, unless the user has already started an agent for this directory.
func (ps *processes) startAgent(ctx context.Context) error {
	if err := ps.children.StopIfOutdated(ctx, child.Agent, ps.agentCommand()); err != nil {
		return err
	}
	_, err := ps.children.Find(child.Agent, ps.agentCommand())
	other := errors.Is(err, fault.NotFound) && listen.IsListening(ctx, agentapi.Socket(ps.dir))
	ps.mu.Lock()
	ps.otherAgent = other && !ps.children.Has(child.Agent)
	ps.mu.Unlock()
	_, err = ps.supervise(child.Agent, ps.agentCommand())
	return err
}

// handleYieldAgent stops the default agent so that the user can start their own. An agent requested with `up --agent` keeps running.
func (ps *processes) handleYieldAgent(r *http.Request) error {
	ps.mu.Lock()
	if !ps.children.Has(child.Agent) || ps.state.Agent {
		ps.mu.Unlock()
		return fault.New(fault.Precondition, "cannot stop the agent: either `holdfast up` did not start it, or it was requested with --agent")
	}
	ps.otherAgent = true
	ps.mu.Unlock()
	return ps.children.Release(context.WithoutCancel(r.Context()), child.Agent)
}

func (ps *processes) awaitAgent(ctx context.Context) error {
	return wait.Within(ctx, csiTimeout, "the agent does not respond", ps.children.Output(child.Agent),
		func(ctx context.Context) (bool, error) {
			_, err := agentapi.NewClient(ps.dir).Status(ctx)
			return err == nil, err
		})
}
