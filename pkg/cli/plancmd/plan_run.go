package plancmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/runner"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

func planRun() *cobra.Command {
	var consent planConsent
	var limit, hours string
	var latency time.Duration
	cmd := &cobra.Command{
		Use: "run FILE|ID", Short: "Run a plan, or continue an interrupted one",
		Example: "  holdfast plan run new.json --dry-run\n  holdfast plan run new.json --token WD-1234,WD-5678 --limit 40MB/s --full-speed 22-6",
		Args:    cobra.ExactArgs(1),
		Long: "If the plan is not approved yet, the command shows the plan, and asks on a terminal. An approved plan needs no token.\n\n" +
			"--limit, --full-speed and --latency apply only when this command runs the plan itself. If the agent is running, " +
			"pass these flags to the agent instead.",
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := findPlan(cmd, args[0])
			if err != nil {
				return err
			}
			if _, err := console.ParseRate(limit); err != nil && limit != "" {
				return fmt.Errorf("--limit: %w", err)
			}
			throttle, err := executor.ParseThrottle(limit, hours)
			if err != nil {
				return err
			}
			k, err := planManagerOf(cmd)
			if err != nil {
				return err
			}
			approved, err := k.isApproved(cmd.Context(), p.ID)
			if err != nil {
				return err
			}
			token, err := confirmRun(cmd, p, args[0], approved)
			if err != nil || console.IsDryRun(cmd) || !approved && token == "" {
				return err
			}
			return k.run(cmd, p, approved, token, runner.Limits{Throttle: throttle, Latency: latency})
		},
	}
	consent.addFlags(cmd)
	cmd.Flags().StringVar(&limit, "limit", "", "maximum speed of md RAID resyncs, such as 20MB/s (default: no limit)")
	cmd.Flags().StringVar(&hours, "full-speed", "", "hours of the day during which --limit does not apply, such as 22-6")
	cmd.Flags().DurationVar(&latency, "latency", 0, "throttle copying while client latency exceeds this value, such as 30ms (default: never)")
	return cmd
}

// confirmRun returns the token that the user has given for a plan, or "". The name is the plan's ID or file.
func confirmRun(cmd *cobra.Command, p plan.Plan, name string, approved bool) (string, error) {
	token, err := planConsentOf(cmd).forPlan(cmd, string(p.ID), p.Token())
	if err != nil || token != "" || approved && !console.IsDryRun(cmd) {
		return token, err
	}
	printPlan(cmd.OutOrStdout(), p)
	warnOfSMR(cmd, p)
	if approved {
		fmt.Fprintln(cmd.ErrOrStderr(), "\nnothing was done; the plan is approved, and continues without --dry-run")
	} else if token = askForPlan(cmd, string(p.ID), p.Token()); token == "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "\nnothing was done; next: %s plan run %s %s\n",
			console.Self(cmd), shell.Quote(name), quotedConsent(string(p.ID), p.Token()))
		return "", console.Unconfirmed(cmd)
	}
	return token, nil
}

// run executes a plan, through the agent if one is running.
func (k *planManager) run(cmd *cobra.Command, p plan.Plan, approved bool, token string, limits runner.Limits) error {
	if !k.agent {
		return runPlanLocally(cmd, k, p, approved, token, limits)
	}
	if limits != (runner.Limits{}) {
		return fault.New(fault.Unsupported,
			"plans on this machine are run by the agent, which uses its own speed limits: start `holdfastd agent` with --limit, "+
				"--full-speed or --latency")
	}
	return runByAgent(cmd, k, p, approved, token)
}

// runByAgent lets the agent run a plan, and watches it. Interrupting this command does not stop the plan.
func runByAgent(cmd *cobra.Command, k *planManager, p plan.Plan, approved bool, token string) error {
	ctx := cmd.Context()
	var err error
	if k.coordinated {
		if token != "" {
			_, err = k.Propose(ctx, p)
		}
		if err != nil {
			return err
		}
		return RunByCoordinators(cmd, p, token)
	}
	if approved {
		_, err = k.Do(ctx, p.ID, agentapi.Resume, "")
	} else if _, err = k.Propose(ctx, p); err == nil {
		_, err = k.Do(ctx, p.ID, agentapi.Approve, token)
	}
	if err != nil {
		return err
	}
	last, err := k.Watch(ctx, p.ID, PlanProgressPrinter(cmd))
	if err != nil {
		return err
	}
	return ReportFinalState(cmd, p, last)
}

func printPlanDone(cmd *cobra.Command, p plan.Plan) error {
	fmt.Fprintf(cmd.OutOrStdout(), "plan %s is done: %s, capacity %s\n", p.ID, p.Subject, p.After)
	return nil
}

// ReportFinalState reports the final state of a plan.
func ReportFinalState(cmd *cobra.Command, p plan.Plan, s executor.Status) error {
	switch s.Phase {
	case plan.Completed:
		return printPlanDone(cmd, p)
	case plan.Stopped:
		return fault.New(fault.Precondition, "plan %s has stopped: %s; fix the cause, then run %s plan resume %s",
			p.ID, s.Error, console.Self(cmd), shell.Quote(string(p.ID)))
	case plan.Abandoned:
		return fault.New(fault.Aborted, "plan %s is %s: create a new plan", p.ID, s)
	default:
		return fault.New(fault.Aborted, "plan %s is %s; to continue it, run %s plan resume %s", p.ID, s, console.Self(cmd),
			shell.Quote(string(p.ID)))
	}
}

// PlanProgressPrinter returns a function that prints a plan's progress when it changes.
func PlanProgressPrinter(cmd *cobra.Command) func(executor.Status) {
	last := ""
	return func(s executor.Status) {
		if text := s.String(); text != last {
			fmt.Fprintln(cmd.ErrOrStderr(), text)
			last = text
		}
	}
}

// rejectAgentOnlyPlan rejects a plan that creates or grows an OSD, because this program has no Ceph client library.
func rejectAgentOnlyPlan(p plan.Plan) error {
	for _, s := range p.Steps {
		if s.Kind == stack.KindMakeOSD || s.Kind == stack.KindGrowOSD {
			return fault.New(fault.Unsupported, "plan %s contains the step %q, which only the agent can run: start `holdfastd agent`, "+
				"then run `holdfast plan propose` and `holdfast plan approve`", p.ID, s.What)
		}
	}
	return nil
}

// runPlanLocally runs a plan in this process.
func runPlanLocally(cmd *cobra.Command, k *planManager, p plan.Plan, approved bool, token string, limits runner.Limits) error {
	if err := errors.Join(rejectAgentOnlyPlan(p), k.machine.Ledger.Own()); err != nil {
		return err
	}
	unlock, err := journal.Lock(k.machine.Ledger.Dir)
	if err != nil {
		return err
	}
	defer unlock()
	if !approved {
		if err := approvePlanLocally(k.machine.Ledger, p, token); err != nil {
			return err
		}
	}
	if err := journal.Resume(k.machine.Ledger.Dir, p.ID); err != nil {
		return err
	}
	k.machine.Limits = limits
	if err := k.machine.Run(cmd.Context(), p.ID, PlanProgressPrinter(cmd)); err != nil {
		return err
	}
	return ReportFinalState(cmd, p, executor.Status{Phase: plan.Completed})
}

// approvePlanLocally approves a plan. An abandoned plan is first proposed again.
func approvePlanLocally(records ledger.Ledger, p plan.Plan, token string) error {
	if ledger.Approved(p, token) {
		if _, err := records.Propose(p); err != nil {
			return err
		}
	}
	return records.Approve(p, token)
}

// find returns one plan.
func (k *planManager) find(ctx context.Context, id plan.ID) (agentapi.Plan, error) {
	list, err := k.Plans(ctx)
	if err != nil {
		return agentapi.Plan{}, err
	}
	return ledger.Pick(list, id, idOf)
}

func idOf(p agentapi.Plan) plan.ID { return p.Plan.ID }

// isApproved reports whether a plan is approved. An abandoned plan needs a new approval.
func (k *planManager) isApproved(ctx context.Context, id plan.ID) (bool, error) {
	list, err := k.Plans(ctx)
	if err != nil {
		return false, err
	}
	for _, e := range list {
		if e.Plan.ID == id {
			return e.Status.Phase != plan.Proposed && e.Status.Phase != plan.Abandoned, nil
		}
	}
	return false, nil
}
