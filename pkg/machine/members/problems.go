package members

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

//holdfast:checks members

// Problems are the health checks that only their machine can make. Every member shows those of all others.
type Problems struct {
	// Causes, such as a full disk, can explain Ceph's checks. Effects, such as a volume that is down, can be explained by them.
	Causes  []health.Check `json:"causes,omitempty"`
	Effects []health.Check `json:"effects,omitempty"`
	// Agent has the checks of the machine's agent. Messages and alerts get them from the agents and coordinators instead.
	Agent []health.Check `json:"agent,omitempty"`
}

// On returns the problems as another machine shows them. It omits notes.
func (p Problems) On(machine string) Problems {
	attribute := func(checks []health.Check) (list []health.Check) {
		for _, c := range checks {
			if c.Severity == health.Info {
				continue
			}
			c.Machine, c.Message = machine, machine+": "+c.Message
			c.Subjects = subjectsOn(machine, c.Subjects)
			if c.Action != "" {
				c.Action = "on " + machine + ": " + c.Action
			}
			list = append(list, c)
		}
		return list
	}
	return Problems{Causes: attribute(p.Causes), Effects: attribute(p.Effects), Agent: attribute(p.Agent)}
}

func subjectsOn(machine string, subjects []string) (list []string) {
	if len(subjects) == 0 {
		return []string{"machine " + machine}
	}
	for _, subject := range subjects {
		list = append(list, subject+" on "+machine)
	}
	return list
}

const agentTimeout = 20 * time.Second

// AgentChecks returns the health checks of the agent that serves a data directory. A machine can run without an agent, but one that hangs
// or fails is a problem.
func AgentChecks(ctx context.Context, dir string) (list []health.Check) {
	ctx, cancel := context.WithTimeout(ctx, agentTimeout)
	defer cancel()
	agent, err := agentapi.NewClient(dir).Status(ctx)
	unknown := health.Check{Code: string(codes.DaemonDown), Severity: health.Warn}
	switch {
	case errors.Is(err, fault.Unavailable) && ctx.Err() == nil: // no agent runs
		return nil
	case err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
		unknown.Message = "the agent does not respond, so the disks' health is unknown"
		unknown.Action = "check `dmesg` for a hung disk, then restart the agent"
		return []health.Check{unknown}
	case err != nil:
		unknown.Message, unknown.Action = "the disks' health is unknown: "+err.Error(), "check the agent's log, then restart the agent"
		return []health.Check{unknown}
	}
	return agent.Checks
}
