package plancmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

// planView is the JSON output for a plan.
type planView struct {
	ID         string     `json:"id"`
	Subject    string     `json:"subject"`
	What       string     `json:"what"`
	Phase      plan.Phase `json:"phase"`
	Worker     string     `json:"worker,omitempty"`
	ProposedBy string     `json:"proposed_by"`
	ApprovedBy string     `json:"approved_by,omitempty"`
	PausedBy   string     `json:"paused_by,omitempty"`
	PausedWhy  string     `json:"paused_why,omitempty"`
	Cancelling bool       `json:"cancelling,omitempty"`
	// SupersededBy is the ID of the plan that replaced this one, or "" if no work was left. SupersededWhy is the reason, or "" if the plan
	// was not superseded.
	SupersededBy  string          `json:"superseded_by,omitempty"`
	SupersededWhy string          `json:"superseded_why,omitempty"`
	Token         string          `json:"token"`
	Status        executor.Status `json:"status"`
	Plan          *plan.Plan      `json:"plan,omitempty"`
}

func planViewOf(m *v1.Plan) (planView, error) {
	v := planView{
		ID: m.GetId(), Subject: m.GetSubject(), What: m.GetWhat(), Phase: coordinatorapi.PhaseOf(m), Worker: m.GetWorker(),
		ProposedBy: m.GetProposedBy(), ApprovedBy: m.GetApprovedBy(), PausedBy: m.GetPausedBy(), PausedWhy: m.GetPausedWhy(),
		Cancelling: m.GetCancelling(), Token: m.GetToken(), SupersededBy: m.GetSupersededBy(), SupersededWhy: m.GetSupersededWhy(),
	}
	var err error
	if v.Status, err = coordinatorapi.StatusOf(m); err != nil {
		return v, err
	}
	if len(m.GetPlan()) > 0 {
		p, err := plan.Parse(m.GetPlan())
		if err != nil {
			return v, err
		}
		v.Plan = &p
	}
	return v, nil
}

// progress describes the plan's progress in one line.
func (v planView) progress() string {
	switch {
	case v.PausedBy != "":
		return fmt.Sprintf("paused by %s: %s", v.PausedBy, v.PausedWhy)
	case v.Phase == plan.Proposed:
		return "waiting for approval"
	case v.Cancelling:
		return "will stop before its next step; " + v.Status.String()
	case v.Phase == plan.Completed:
		return "all steps are done and verified"
	case v.SupersededBy != "":
		return fmt.Sprintf("superseded by plan %s (%s): holdfast plan watch %[1]s", shell.Quote(v.SupersededBy), v.SupersededWhy)
	case v.SupersededWhy != "":
		return fmt.Sprintf("abandoned, with nothing left to do (%s)", v.SupersededWhy)
	case v.Phase == plan.Cancelled && v.Status.Note != "":
		return fmt.Sprintf("stopped at step %d of %d; %s", min(v.Status.Step+1, v.Status.Steps), v.Status.Steps, v.Status.Note)
	case v.Phase == plan.Abandoned || v.Phase == plan.Cancelled:
		return fmt.Sprintf("stopped at step %d of %d", min(v.Status.Step+1, v.Status.Steps), v.Status.Steps)
	default:
		return v.Status.String()
	}
}

// listByCoordinators lists the coordinators' plans and the local plans. If no coordinator responds, it prints the local plans and returns
// an error.
func listByCoordinators(cmd *cobra.Command, _ []string) error {
	all, _ := cmd.Flags().GetBool("all")
	here, err := listLocalPlans(cmd)
	if err != nil {
		return err
	}
	var list []planView
	err = connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) (err error) {
		list, err = listPlans(ctx, c, all)
		return err
	})
	if err != nil && len(here) == 0 {
		return err
	}
	if err != nil { // still print the local plans
		err = fmt.Errorf("cannot list the coordinators' plans: %w", err)
	}
	t := &console.Table{Header: []string{"ID", "PHASE", "SUBJECT", "WHAT", "PROGRESS"}}
	for _, e := range here {
		list = append(list, planView{
			ID: string(e.Plan.ID), Subject: e.Plan.Subject, What: e.Plan.What, Phase: plan.Phase(stateOf(e)), Token: e.Plan.Token(),
			Status: e.Status,
		})
	}
	for _, v := range list {
		t.Rows = append(t.Rows, []string{v.ID, string(v.Phase), v.Subject, v.What, v.progress()})
	}
	return errors.Join(console.Emit(cmd, list, t, nil), err)
}

func listPlans(ctx context.Context, c *coordinatorapi.Client, all bool) ([]planView, error) {
	messages, err := c.Plans(ctx, all)
	list := make([]planView, len(messages))
	for i := 0; i < len(list) && err == nil; i++ {
		list[i], err = planViewOf(messages[i])
	}
	return list, err
}

func showByCoordinators(cmd *cobra.Command, args []string) error {
	return connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
		m, err := c.Plan(ctx, args[0])
		if err != nil {
			return err
		}
		return showPlan(cmd, m)
	})
}

func showPlan(cmd *cobra.Command, m *v1.Plan) error { return printCoordinatorPlan(cmd, m, true) }

// printCoordinatorPlan prints a plan. With withHint, it adds the command that approves a proposed one.
func printCoordinatorPlan(cmd *cobra.Command, m *v1.Plan, withHint bool) error {
	v, err := planViewOf(m)
	if err != nil {
		return err
	}
	return console.Emit(cmd, v, nil, func(out io.Writer) {
		if v.Plan == nil {
			fmt.Fprintf(out, "plan %s: %s: %s; the plan finished long ago, and its steps are no longer stored\n", v.ID, v.Subject, v.What)
		} else {
			fmt.Fprint(out, v.Plan.Text())
		}
		if v.Phase == "" { // a plan from a dry run has no phase
			return
		}
		fmt.Fprintln(out, v.progress())
		if v.Phase == plan.Proposed && withHint {
			fmt.Fprintf(out, "next: %s plan approve %s %s\n", console.Self(cmd), shell.Quote(v.ID), quotedConsent(v.ID, v.Token))
		}
	})
}

// coordinatorVerbRunner returns a command that applies a verb to a plan. If needsToken is true, the command requires the plan's token.
func coordinatorVerbRunner(verb agentapi.Verb, needsToken bool) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		token := ""
		if needsToken {
			var err error
			if token, err = confirmCoordinatorPlan(cmd, verb, args[0]); err != nil || token == "" {
				return err
			}
		}
		return connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
			v, err := changePlan(ctx, c, args[0], verb, token)
			if err != nil {
				return err
			}
			state := fmt.Sprintf("%s: %s", v.Phase, v.progress())
			if v.PausedBy != "" { // its phase stays
				state = v.progress()
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "plan %s is %s\n", v.ID, state)
			return console.Emit(cmd, v, nil, func(io.Writer) {})
		})
	}
}

// confirmCoordinatorPlan returns the plan's token, or "" if the user has not confirmed. No timeout runs while the user reads the plan.
func confirmCoordinatorPlan(cmd *cobra.Command, verb agentapi.Verb, id string) (string, error) {
	var m *v1.Plan
	err := connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) (err error) {
		m, err = c.Plan(ctx, id)
		return err
	})
	if err != nil {
		return "", err
	}
	switch token, err := planConsentOf(cmd).forPlan(cmd, m.GetId(), m.GetToken()); {
	case err != nil:
		return "", err
	case token != "" && !sameToken(token, m.GetToken()):
		return "", fault.New(fault.Denied, "the token %q does not match the plan: it must be %s", token, m.GetToken())
	case token != "":
		return m.GetToken(), nil
	}
	if err := printCoordinatorPlan(cmd, m, !console.IsInteractive(cmd)); err != nil {
		return "", err
	}
	announceVerb(cmd, verb, m.GetId())
	token := askForPlan(cmd, m.GetId(), m.GetToken())
	if token == "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "nothing was done; next: %s plan %s %s %s\n",
			console.Self(cmd), shell.Quote(string(verb)), shell.Quote(m.GetId()), quotedConsent(m.GetId(), m.GetToken()))
		return "", console.Unconfirmed(cmd)
	}
	return token, nil
}

// sameToken compares two tokens, ignoring the order of their disks.
func sameToken(a, b string) bool {
	x, y := strings.Split(a, ","), strings.Split(b, ",")
	slices.Sort(x)
	slices.Sort(y)
	return slices.Equal(x, y)
}

// apiVerbs maps verbs to the API's values.
var apiVerbs = map[agentapi.Verb]v1.ChangePlanRequest_Verb{
	agentapi.Approve: v1.ChangePlanRequest_VERB_APPROVE,
	agentapi.Pause:   v1.ChangePlanRequest_VERB_PAUSE,
	agentapi.Resume:  v1.ChangePlanRequest_VERB_RESUME,
	agentapi.Cancel:  v1.ChangePlanRequest_VERB_CANCEL,
	agentapi.Abandon: v1.ChangePlanRequest_VERB_ABANDON,
}

func changePlan(ctx context.Context, c *coordinatorapi.Client, id string, verb agentapi.Verb, token string) (planView, error) {
	m, err := c.ChangePlan(ctx, &v1.ChangePlanRequest{Id: id, Verb: apiVerbs[verb], Token: token})
	if err != nil {
		return planView{}, err
	}
	return planViewOf(m)
}

func watchByCoordinators(cmd *cobra.Command, args []string) error {
	client, err := connect.Coordinators(cmd)
	if err != nil {
		return err
	}
	defer client.Close()
	format, _ := cmd.Flags().GetString("output")
	return watchPlan(cmd.Context(), client, args[0], planLinePrinter(cmd.OutOrStdout(), format))
}

// planLinePrinter returns a function that prints a plan's progress, as one line of text or JSON per change.
func planLinePrinter(out io.Writer, format string) func(planView) {
	encoder, last := json.NewEncoder(out), ""
	return func(v planView) {
		line := string(v.Phase) + ": " + v.progress()
		switch {
		case line == last:
		case format == "json":
			_ = encoder.Encode(v) // a write error means that the output was closed
		default:
			fmt.Fprintln(out, line)
		}
		last = line
	}
}

// watchPlan calls report whenever the plan changes. It returns fault.Precondition if the plan did not complete.
func watchPlan(ctx context.Context, c *coordinatorapi.Client, id string, report func(planView)) error {
	return c.WatchPlan(ctx, id, func(m *v1.Plan) (bool, error) {
		v, err := planViewOf(m)
		if err != nil {
			return true, err
		}
		report(v)
		if v.Phase == plan.Cancelled || v.Phase == plan.Abandoned || v.Phase == plan.Stopped {
			return true, fault.New(fault.Precondition, "plan %s is %s: %s", id, v.Phase, v.progress())
		}
		return v.Phase == plan.Completed, nil
	})
}

// planIDs provides shell completion for plan IDs.
func planIDs(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
	var ids []string
	_ = connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
		list, err := listPlans(ctx, c, false)
		for _, v := range list {
			if strings.HasPrefix(v.ID, prefix) {
				ids = append(ids, v.ID+"\t"+v.What)
			}
		}
		return err
	})
	return ids, cobra.ShellCompDirectiveNoFileComp
}
