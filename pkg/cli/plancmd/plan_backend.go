package plancmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

// usesCoordinators reports whether plans are managed by coordinators. That is the case if the user chose the coordinators, if they control
// the local agent, or if they are configured and no agent is running.
func usesCoordinators(cmd *cobra.Command) (bool, error) {
	_, requested, exists := connect.CertsOf(cmd)
	if requested {
		return true, nil
	}
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return false, err
	}
	agent, err := agentapi.NewClient(dir).Status(cmd.Context())
	switch {
	case errors.Is(err, fault.Unavailable):
		return exists, nil
	case err != nil:
		return false, err
	case agent.Coordinated && !exists:
		return false, fault.New(fault.NotFound,
			"this machine's agent is managed by coordinators: set --certs to the directory with your certificate")
	default:
		return agent.Coordinated, nil
	}
}

// listLocalPlans returns the local plans if no agent is running, because only a running agent forwards them to the coordinators.
func listLocalPlans(cmd *cobra.Command) ([]agentapi.Plan, error) {
	k, err := planManagerOf(cmd)
	if err != nil || k.agent {
		return nil, err
	}
	return k.Plans(cmd.Context())
}

// fetchCoordinatorPlan fetches a plan from the coordinators.
func fetchCoordinatorPlan(cmd *cobra.Command, id string) (p plan.Plan, err error) {
	err = connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
		m, err := c.Plan(ctx, id)
		if err == nil {
			p, err = plan.Parse(m.GetPlan())
		}
		return err
	})
	return p, err
}

// remoteOrLocal returns a command that calls the first function if the coordinators manage the plan, and the second function otherwise.
func remoteOrLocal(remote, local func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		theirs, err := usesCoordinators(cmd)
		if err != nil {
			return err
		}
		if theirs && len(args) > 0 {
			here, err := listLocalPlans(cmd)
			if err != nil {
				return err
			}
			_, err = ledger.Pick(here, plan.ID(args[0]), idOf)
			theirs = errors.Is(err, fault.NotFound)
		}
		if theirs {
			return remote(cmd, args)
		}
		return local(cmd, args)
	}
}

// handoverPollInterval is the polling interval while the agent forwards a proposal to the coordinators.
const handoverPollInterval = 200 * time.Millisecond

// RunByCoordinators approves or resumes a plan that the local agent forwards to the coordinators, and watches it. Interrupting this command
// does not stop the plan.
func RunByCoordinators(cmd *cobra.Command, p plan.Plan, token string) error {
	client, err := connect.Coordinators(cmd)
	if err != nil {
		return err
	}
	defer client.Close()
	timeout, _ := cmd.Flags().GetDuration("timeout")
	ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
	defer cancel()
	var proposal *v1.Plan
	err = wait.Until(ctx, handoverPollInterval, func() (_ bool, err error) {
		proposal, err = client.Plan(ctx, string(p.ID))
		if errors.Is(err, fault.NotFound) {
			return false, nil
		}
		return err == nil, err
	})
	if errors.Is(err, context.DeadlineExceeded) {
		return fault.New(fault.Unavailable,
			"the agent has not sent plan %s to the coordinators within %s: check the agent's log, then run %s plan approve %s",
			p.ID, timeout, console.Self(cmd), shell.Quote(string(p.ID)))
	}
	if err != nil {
		return err
	}
	phase := coordinatorapi.PhaseOf(proposal)
	if earlier := findRunningTwin(ctx, client, proposal); phase == plan.Proposed && earlier != "" {
		if err := client.Drop(ctx, string(p.ID)); err != nil {
			return err
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "note: plan %s is already doing that\n", earlier)
		p.ID = plan.ID(earlier)
		return followCoordinatorPlan(cmd, client, p)
	}
	verb := agentapi.Resume
	if phase == plan.Proposed {
		verb = agentapi.Approve
	}
	if phase != plan.Completed {
		if _, err := changePlan(ctx, client, string(p.ID), verb, token); err != nil {
			return err
		}
	}
	return followCoordinatorPlan(cmd, client, p)
}

// findRunningTwin returns the plan of an interrupted command that has only other estimates than a proposal, or "".
func findRunningTwin(ctx context.Context, client *coordinatorapi.Client, proposal *v1.Plan) string {
	disks := func(m *v1.Plan) string { return strings.TrimPrefix(m.GetToken(), m.GetId()) }
	list, _ := client.Plans(ctx, false) // the approval reports the error
	for _, m := range list {
		isSame := m.GetSubject() == proposal.GetSubject() && m.GetWhat() == proposal.GetWhat() && disks(m) == disks(proposal)
		if isSame && m.GetId() != proposal.GetId() && coordinatorapi.PhaseOf(m).Moves() && !m.GetCancelling() {
			return m.GetId()
		}
	}
	return ""
}

// followCoordinatorPlan watches a plan that the coordinators manage until it finishes.
func followCoordinatorPlan(cmd *cobra.Command, client *coordinatorapi.Client, p plan.Plan) error {
	report := planLinePrinter(cmd.ErrOrStderr(), "")
	if err := watchPlan(cmd.Context(), client, string(p.ID), report); err != nil {
		return err
	}
	return printPlanDone(cmd, p)
}
