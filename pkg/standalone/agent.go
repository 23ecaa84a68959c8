package standalone

import (
	"context"
	"errors"
	"net/http"
	"path/filepath"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/datadir"
	"github.com/holdfast-storage/holdfast/pkg/process"
	"github.com/holdfast-storage/holdfast/pkg/rpc/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/rpc/coordinatorapi"
)

// childAgent is the name of the agent among the children.
const childAgent = "agent"

// agentName returns the name under which the coordinators know this node. It differs from the host's name if that name is reserved.
func (s *State) agentName() string {
	if s.NodeName == string(certs.Coordinator) {
		return s.NodeName + "-node"
	}
	return s.NodeName
}

// agentCommand returns the agent's command, with the node name from its certificate.
func (s *Supervisor) agentCommand() command.Cmd {
	coordinators := strings.Join(s.coordinatorAddresses(), ",")
	if s.isMember() {
		coordinators = coordinatorapi.FilePrefix + filepath.Join(s.coordinatorDir(adminDir), coordinatorapi.EndpointsFile)
	}
	return command.Cmd{Name: s.tools.Executable, Args: []string{
		"agent", "--data-dir", s.dir, "--metrics-listen", s.metricsOf(childAgent), "--node-id", s.state.agentName(),
		"--coordinators", coordinators, "--certs", s.coordinatorDir(agentDir),
	}}
}

// chooseAgent records whether the user wants the agent to run. If wanted is nil, the previous choice is kept.
func (s *State) chooseAgent(wanted *bool) {
	if wanted != nil {
		s.Agent, s.NoAgent = *wanted, !*wanted
	}
}

// runsAgent reports whether the agent is a child of the supervisor.
func (s *Supervisor) runsAgent() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.state.NoAgent && !s.otherAgent
}

// startAgent starts the agent, unless the user has already started an agent for this directory.
func (s *Supervisor) startAgent(ctx context.Context) error {
	if err := s.stopIfOutdated(ctx, childAgent, s.agentCommand()); err != nil {
		return err
	}
	_, err := process.Find(s.recordOf(childAgent), s.agentCommand())
	other := errors.Is(err, fault.NotFound) && datadir.IsListening(ctx, agentapi.Socket(s.dir))
	s.mu.Lock()
	s.otherAgent = other && s.children[childAgent] == nil
	s.mu.Unlock()
	_, err = s.supervise(childAgent, s.agentCommand())
	return err
}

// handleYieldAgent stops the default agent so that the user can start their own. An agent requested with `up --agent` keeps running.
func (s *Supervisor) handleYieldAgent(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	agent := s.children[childAgent]
	if agent == nil || s.state.Agent {
		s.mu.Unlock()
		http.Error(w, "cannot stop the agent: either `holdfast up` did not start it, or it was explicitly requested with "+
			"--agent", http.StatusConflict)
		return
	}
	s.otherAgent = true
	s.forgetChild(childAgent)
	s.mu.Unlock()
	if err := agent.release(context.WithoutCancel(r.Context())); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

func (s *Supervisor) awaitAgent(ctx context.Context) error {
	return pollWithTimeout(ctx, csiTimeout, "the agent does not respond", filepath.Join(s.paths.Log(), childAgent+".out"),
		func(ctx context.Context) (bool, error) {
			_, err := agentapi.NewClient(s.dir).Status(ctx)
			return err == nil, err
		})
}
