package plancmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/runner"
)

// plans is the interface for managing this machine's plans. agentapi.Client implements it.
type plans interface {
	Plans(ctx context.Context) ([]agentapi.Plan, error)
	Propose(ctx context.Context, p plan.Plan) (agentapi.Plan, error)
	Do(ctx context.Context, id plan.ID, v agentapi.Verb, token string) (agentapi.Plan, error)
	Watch(ctx context.Context, id plan.ID, report func(executor.Status)) (executor.Status, error)
}

var (
	_ plans = (*agentapi.Client)(nil)
	_ plans = (*localPlans)(nil)
)

// planManager manages plans through the agent, or directly in the data directory if no agent is running.
type planManager struct {
	plans
	agent       bool
	coordinated bool // the agent is controlled by coordinators
	machine     *runner.Machine
}

// planManagerOf checks whether the agent is running, and returns the matching planManager.
func planManagerOf(cmd *cobra.Command) (*planManager, error) {
	m, err := machineOf(cmd)
	if err != nil {
		return nil, err
	}
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return nil, err
	}
	client := agentapi.NewClient(dir)
	status, err := client.Status(cmd.Context())
	switch {
	case err == nil:
		return &planManager{plans: client, agent: true, coordinated: status.Coordinated, machine: m}, nil
	case errors.Is(err, fault.Unavailable):
		return &planManager{plans: &localPlans{m}, machine: m}, nil
	default:
		return nil, err
	}
}

// printState prints a plan's new state and the next command. It also prints the plan in the format that -o selects.
func (k *planManager) printState(cmd *cobra.Command, e agentapi.Plan, next ...string) error {
	who := "the agent"
	if !k.agent {
		who = "no agent is running: " + k.machine.Ledger.Dir
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "plan %s: %s (%s)\n", e.Status.Plan, stateOf(e), who)
	if len(next) > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "next: %s %s\n", console.Self(cmd), shell.Join(next...))
	}
	return console.Emit(cmd, rowOf(e), nil, func(io.Writer) {})
}

// localPlans manages plans without an agent.
type localPlans struct{ machine *runner.Machine }

func agentPlanOf(e ledger.Entry) agentapi.Plan {
	p := agentapi.Plan{Plan: e.Plan, Status: e.Status, Pausing: e.Pausing, Cancelling: e.Cancelling}
	if e.Err != nil {
		p.Error = e.Err.Error()
	}
	return p
}

// Plans implements plans.
func (l *localPlans) Plans(context.Context) ([]agentapi.Plan, error) {
	list, err := l.machine.Ledger.List()
	var all []agentapi.Plan
	for _, e := range list {
		all = append(all, agentPlanOf(e))
	}
	return all, err
}

// Propose implements plans.
func (l *localPlans) Propose(_ context.Context, p plan.Plan) (agentapi.Plan, error) {
	e, err := l.machine.Ledger.Propose(p)
	return agentPlanOf(e), err
}

// Do implements plans.
func (l *localPlans) Do(ctx context.Context, id plan.ID, v agentapi.Verb, token string) (agentapi.Plan, error) {
	records := l.machine.Ledger
	if err := records.Own(); err != nil {
		return agentapi.Plan{}, err
	}
	e, err := records.Find(id)
	if err != nil {
		return agentapi.Plan{}, err
	}
	switch v {
	case agentapi.Approve:
		err = records.Approve(e.Plan, token)
	case agentapi.Pause:
		err = records.Ask(e.Plan.ID, journal.WishPause)
	case agentapi.Cancel:
		err = records.Ask(e.Plan.ID, journal.WishCancel)
	case agentapi.Resume:
		if err = records.Resume(e.Plan.ID); err == nil {
			err = l.machine.Unbind(e.Plan)
		}
	case agentapi.Abandon:
		err = l.abandon(ctx, e, token)
	default:
		err = fault.New(fault.Invalid, "unknown order %q", v)
	}
	if err != nil {
		return agentapi.Plan{}, err
	}
	after, err := records.Find(e.Plan.ID)
	if errors.Is(err, fault.NotFound) { // a proposal that was withdrawn
		e.Status.Phase = plan.Cancelled
		return agentPlanOf(e), nil
	}
	return agentPlanOf(after), err
}

// abandon abandons a plan that no process is running.
func (l *localPlans) abandon(ctx context.Context, e ledger.Entry, token string) error {
	if !ledger.Approved(e.Plan, token) {
		return fault.New(fault.Denied, "the token %q does not match the plan: it must be %s", token, e.Plan.Token())
	}
	if e.Status.Phase == plan.Proposed {
		return l.machine.Ledger.Ask(e.Plan.ID, journal.WishCancel)
	}
	unlock, err := journal.Lock(l.machine.Ledger.Dir)
	if err != nil {
		return err
	}
	defer unlock()
	return l.machine.Abandon(ctx, e.Plan.ID, "abandoned on request")
}

// planWatchInterval is the polling interval for a journal.
const planWatchInterval = time.Second

// Watch implements plans by polling the journal.
func (l *localPlans) Watch(ctx context.Context, id plan.ID, report func(executor.Status)) (executor.Status, error) {
	ticker := time.NewTicker(planWatchInterval)
	defer ticker.Stop()
	for {
		e, err := l.machine.Ledger.Find(id)
		if err != nil {
			return executor.Status{}, err
		}
		report(e.Status)
		if !e.Status.Phase.Moves() && e.Status.Phase != plan.Proposed {
			return e.Status, nil
		}
		select {
		case <-ctx.Done():
			return e.Status, ctx.Err()
		case <-ticker.C:
		}
	}
}

func planPropose() *cobra.Command {
	cmd := &cobra.Command{
		Use: "propose FILE", Short: "Submit a plan, which then waits for approval",
		Example: "  holdfast plan propose new.json",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := findPlan(cmd, args[0])
			if err != nil {
				return err
			}
			k, err := planManagerOf(cmd)
			if err != nil {
				return err
			}
			e, err := k.Propose(cmd.Context(), p)
			if err != nil {
				return err
			}
			return k.printState(cmd, e, "plan", "approve", string(p.ID))
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

func planApprove() *cobra.Command {
	var consent planConsent
	cmd := &cobra.Command{
		Use: "approve ID", Short: "Approve a plan, so that it runs",
		Example: "  holdfast plan approve 3f9a1c --dry-run\n  holdfast plan approve 3f9a1c --token WD-1234,WD-5678",
		Args:    cobra.ExactArgs(1),
		Long: "Without --token and --yes, the command shows the plan, and asks on a terminal. The token is the list of serial numbers of the " +
			"disks whose content the plan may destroy. If the disks or the cluster have changed since the plan was created, " +
			"the command refuses the " +
			"plan and shows the difference.",
		ValidArgsFunction: planIDs,
		RunE: remoteOrLocal(coordinatorVerbRunner(agentapi.Approve, true), func(cmd *cobra.Command, args []string) error {
			k, err := planManagerOf(cmd)
			if err != nil {
				return err
			}
			e, err := k.find(cmd.Context(), plan.ID(args[0]))
			if err != nil {
				return err
			}
			token, err := consent.forPlan(cmd, string(e.Plan.ID), e.Plan.Token())
			if err != nil {
				return err
			}
			if token == "" {
				printPlan(cmd.OutOrStdout(), e.Plan)
				warnOfSMR(cmd, e.Plan)
				token = askForPlan(cmd, string(e.Plan.ID), e.Plan.Token())
			}
			if token == "" {
				fmt.Fprintf(cmd.ErrOrStderr(), "\nnothing was approved; next: %s plan approve %s %s\n",
					console.Self(cmd), shell.Quote(string(e.Plan.ID)), quotedConsent(string(e.Plan.ID), e.Plan.Token()))
				return console.Unconfirmed(cmd)
			}
			e, err = k.Do(cmd.Context(), e.Plan.ID, agentapi.Approve, token)
			if err != nil {
				return err
			}
			next := []string{"plan", "watch", string(e.Plan.ID)}
			if !k.agent {
				next = []string{"plan", "run", string(e.Plan.ID)}
			}
			return k.printState(cmd, e, next...)
		}),
	}
	consent.addFlags(cmd)
	console.AddOutputFlag(cmd)
	return cmd
}

// planVerb describes a subcommand that only needs a plan's ID, and perhaps a token.
type planVerb struct {
	verb        agentapi.Verb
	short, long string
	token       bool // the subcommand needs confirmation
}

var planVerbs = []planVerb{
	{agentapi.Pause, "Pause a plan before its next step",
		"If md is copying data for the current step, the copy is immediately throttled to almost zero. While paused, the data has the " +
			"redundancy that the plan lists for this step. The pause lasts until `holdfast plan resume`, even across a reboot.", false},
	{agentapi.Resume, "Continue a plan that was paused or cancelled, or that failed", "", false},
	{agentapi.Cancel, "Stop a plan before its next step, or withdraw a plan that is not approved yet",
		"`holdfast plan resume` continues a plan that was stopped.", false},
	{agentapi.Abandon, "Abandon a plan that can never finish, for example because its new disk has died",
		"Finished steps are not undone: the next plan starts from their result, which the command reads from the plan's journal and from the " +
			"RAID arrays. If no new plan could start from there, the command changes nothing and shows the reason. Like `holdfast plan approve`, " +
			"it needs a confirmation.", true},
}

func planVerbCommand(o planVerb) *cobra.Command {
	var consent planConsent
	cmd := &cobra.Command{
		Use: string(o.verb) + " ID", Short: o.short, Long: o.long, Example: "  holdfast plan " + string(o.verb) + " 3f9a1c",
		Args: cobra.ExactArgs(1), ValidArgsFunction: planIDs,
		RunE: remoteOrLocal(coordinatorVerbRunner(o.verb, o.token), func(cmd *cobra.Command, args []string) error {
			k, err := planManagerOf(cmd)
			if err != nil {
				return err
			}
			token := ""
			if o.token {
				e, err := k.find(cmd.Context(), plan.ID(args[0]))
				if err != nil {
					return err
				}
				if token, err = consent.forPlan(cmd, string(e.Plan.ID), e.Plan.Token()); err != nil {
					return err
				}
				if token == "" {
					fmt.Fprintf(cmd.ErrOrStderr(), "plan %s: %s\n", e.Plan.ID, e.Status)
					announceVerb(cmd, o.verb, string(e.Plan.ID))
					token = askForPlan(cmd, string(e.Plan.ID), e.Plan.Token())
				}
				if token == "" {
					fmt.Fprintf(cmd.ErrOrStderr(), "nothing was done; next: %s plan %s %s %s\n", console.Self(cmd),
						shell.Quote(string(o.verb)), shell.Quote(string(e.Plan.ID)), quotedConsent(string(e.Plan.ID), e.Plan.Token()))
					return console.Unconfirmed(cmd)
				}
			}
			e, err := k.Do(cmd.Context(), plan.ID(args[0]), o.verb, token)
			if err != nil {
				return err
			}
			var next []string
			if o.verb == agentapi.Resume && !k.agent {
				next = []string{"plan", "run", args[0]}
			}
			return k.printState(cmd, e, next...)
		}),
	}
	if o.token {
		consent.addFlags(cmd)
	}
	console.AddOutputFlag(cmd)
	return cmd
}

func planWatch() *cobra.Command {
	cmd := &cobra.Command{
		Use: "watch ID", Short: "Show a plan's progress until it finishes, fails or pauses",
		Example: "  holdfast plan watch 3f9a1c",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: planIDs,
		Long: "The exit status is 0 only if the plan is done. With -o json, each status is a JSON object on its own line.",
		RunE: remoteOrLocal(watchByCoordinators, func(cmd *cobra.Command, args []string) error {
			k, err := planManagerOf(cmd)
			if err != nil {
				return err
			}
			format, _ := cmd.Flags().GetString("output")
			lines := json.NewEncoder(cmd.OutOrStdout())
			last := ""
			end, err := k.Watch(cmd.Context(), plan.ID(args[0]), func(s executor.Status) {
				text := s.String()
				switch {
				case text == last:
				case format == "json":
					_ = lines.Encode(s) // a write error means that the output was closed
				default:
					fmt.Fprintln(cmd.OutOrStdout(), text)
				}
				last = text
			})
			if err != nil || end.Phase == plan.Completed {
				return err
			}
			return ReportFinalState(cmd, plan.Plan{ID: end.Plan}, end)
		}),
	}
	cmd.Flags().StringP("output", "o", "", "output format; json prints one JSON object per line")
	return cmd
}
