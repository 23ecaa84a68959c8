package kubecmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/check"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/steps"
)

func findTakeover(cmd *cobra.Command) (*steps.Takeover, error) {
	t, err := steps.Find(cmd.Context(), rookClient(cmd))
	if err == nil {
		t.Progress = func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), text) }
	}
	return t, err
}

// confirmTakeover accepts the token, or the namespace typed at a prompt.
func confirmTakeover(cmd *cobra.Command, given, token, namespace string) error {
	switch {
	case given == token:
		return nil
	case given != "":
		return fault.New(fault.Denied, "the token %q does not match, so the cluster has changed: repeat the command with --dry-run", given)
	case console.TerminalOf(cmd) == nil:
		return fault.New(fault.Precondition, "to confirm, repeat the command with --token %s", shell.Quote(token))
	case !console.AskToType(cmd, namespace):
		return fault.New(fault.Invalid, "you did not type %s: nothing was changed", namespace)
	}
	return nil
}

// interrupted explains that the operator does not stop with the command.
func interrupted(cmd *cobra.Command, err error) error {
	if cmd.Context().Err() != nil {
		return fault.New(fault.Aborted, "interrupted, but the operator may continue: repeat the command to complete it")
	}
	return err
}

func takeoverStart() *cobra.Command {
	var token string
	cmd := &cobra.Command{
		Use: "start", Short: "Stop Rook's operator, and replace its daemons one at a time", Args: cobra.NoArgs,
		Long: "The command repeats the check, and returns when Holdfast runs all daemons. Clients see pauses. If a daemon does not start, no " +
			"other one is stopped. Until `takeover finish`, `takeover back` undoes everything.",
		Example: "  kubectl holdfast takeover start --token 3f1c9a0b7d2e",
		RunE: func(cmd *cobra.Command, _ []string) error {
			t, err := findTakeover(cmd)
			if errors.Is(err, fault.NotFound) {
				if err = beginTakeover(cmd, token); err != nil || console.IsDryRun(cmd) {
					return err
				}
				t, err = findTakeover(cmd)
			}
			if err != nil || console.IsDryRun(cmd) {
				return cmp.Or(err, printTakeoverState(cmd, t, "continue the take-over"))
			}
			if err := t.Start(cmd.Context()); err != nil {
				return interrupted(cmd, err)
			}
			fmt.Fprintln(cmd.OutOrStdout(), "Holdfast runs all daemons. It replaces no disk or monitor, and applies no change, until you choose:\n"+
				"  kubectl holdfast takeover finish\n  kubectl holdfast takeover back")
			return nil
		},
	}
	cmd.Flags().StringVar(&token, "token", "", "approval token printed by check or by --dry-run")
	console.AddDryRunFlag(cmd)
	return cmd
}

// beginTakeover records the plan of a new check, once the user has confirmed it.
func beginTakeover(cmd *cobra.Command, token string) error {
	report, err := checkRook(cmd, token == "" || console.IsDryRun(cmd))
	if err != nil {
		return err
	}
	if console.IsDryRun(cmd) {
		printNextTakeoverStep(cmd, report)
		return nil
	}
	fmt.Fprintln(cmd.ErrOrStderr(), takeoverNotice)
	if err := confirmTakeover(cmd, token, report.Token, report.Namespace); err != nil {
		return err
	}
	client := rookClient(cmd)
	client.Namespace = report.Namespace
	return steps.Create(cmd.Context(), client, report.Plan)
}

// printTakeoverState does nothing if t is nil.
func printTakeoverState(cmd *cobra.Command, t *steps.Takeover, would string) (err error) {
	if t != nil {
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "Holdfast runs %d of %d daemons in the namespace %s. The command would %s.\n",
			t.Status.Swapped, len(t.Plan.Daemons), t.Namespace(), would)
	}
	return err
}

func takeoverBack() *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use: "back", Short: "Return the daemons to Rook, and start its operator", Args: cobra.NoArgs,
		Long: "The command works at any point before `takeover finish`, and keeps everything that was written meanwhile. It removes Holdfast's " +
			"resources, Ceph users and policies.",
		Example: "  kubectl holdfast takeover back --yes",
		RunE: func(cmd *cobra.Command, _ []string) error {
			t, err := findTakeover(cmd)
			if err == nil {
				err = t.CheckNotFinished()
			}
			if err != nil {
				return err
			}
			if console.IsDryRun(cmd) || !yes && t.Request != state.Back {
				if err := printTakeoverState(cmd, t, "restart them under Rook, one at a time"); err != nil || console.IsDryRun(cmd) {
					return err
				}
				if !console.AgreesToPreview(cmd) {
					return fault.New(fault.Precondition, "the change was not confirmed: %s", console.RepeatWithYes(cmd))
				}
			}
			if err := t.Back(cmd.Context()); err != nil {
				return interrupted(cmd, err)
			}
			fmt.Fprintln(cmd.OutOrStdout(), "Rook runs the cluster again.")
			return nil
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, console.YesUsage)
	console.AddDryRunFlag(cmd)
	return cmd
}

func takeoverFinish() *cobra.Command {
	var token string
	cmd := &cobra.Command{
		Use: "finish", Short: "Make the take-over final, and hand pools, users and bucket claims to Holdfast", Args: cobra.NoArgs,
		Long: "The command deletes Rook's resources without their data, and recreates the classes under their names with Holdfast's " +
			"drivers. The monitors and some other daemons restart once more. Existing volumes stay with ceph-csi until `takeover volumes`.",
		Example: "  kubectl holdfast takeover finish --dry-run\n  kubectl holdfast takeover finish --token 8be04d51c6a7",
		RunE: func(cmd *cobra.Command, _ []string) error {
			t, err := findTakeover(cmd)
			if err = cmp.Or(checkTakeoverOutput(cmd), err); err == nil {
				err = t.CheckFinish()
			}
			if err != nil {
				return err
			}
			if console.IsDryRun(cmd) || t.Request != state.Finish {
				if confirmed, err := confirmFinish(cmd, t, token); !confirmed {
					return err
				}
			}
			remains, err := t.Finish(cmd.Context())
			if err != nil {
				return interrupted(cmd, err)
			}
			return console.Emit(cmd, remains, nil, func(w io.Writer) { printRookRemains(w, remains) })
		},
	}
	cmd.Flags().StringVar(&token, "token", "", console.TokenUsage)
	console.AddDryRunFlag(cmd)
	addTakeoverOutputFlag(cmd)
	return cmd
}

func confirmFinish(cmd *cobra.Command, t *steps.Takeover, given string) (bool, error) {
	token := check.TokenOf(t.Plan, state.Finish)
	fmt.Fprintln(cmd.ErrOrStderr(), "This cannot be undone. Stop any GitOps tool from applying Rook's resources and classes first.")
	if !console.IsDryRun(cmd) {
		err := confirmTakeover(cmd, given, token, t.Namespace())
		return err == nil, err
	}
	return false, console.Emit(cmd, map[string]any{"token": token, "objects": t.Plan.Objects}, nil, func(w io.Writer) {
		for _, o := range t.Plan.Objects {
			fmt.Fprintln(w, "Holdfast would manage", o["kind"], check.NameOf(o))
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "next: repeat the command with --token %s and without --dry-run\n", shell.Quote(token))
	})
}

func printRookRemains(w io.Writer, r steps.Remains) {
	switch {
	case len(r.HelmClasses) > 0:
		fmt.Fprintf(w, "These classes still use Rook's drivers:\n  %s\n"+
			"next: uninstall their Helm release, and then repeat `kubectl holdfast takeover finish`\n", strings.Join(r.HelmClasses, "\n  "))
	case r.Volumes > 0:
		fmt.Fprintf(w, "ceph-csi still serves volumes or snapshots (%d), so keep it and Rook's operator chart.\n"+
			"next: kubectl holdfast takeover volumes\n", r.Volumes)
	case len(r.Classes) > 0:
		fmt.Fprintf(w, "These StorageClasses still need ceph-csi. Replace or remove them, and repeat the command: %s\n",
			strings.Join(r.Classes, ", "))
	default:
		fmt.Fprintln(w, "No volume needs ceph-csi any more. Rook's credentials are still valid. Keep its operator chart for the next step.\n"+
			"next: kubectl holdfast takeover cleanup")
	}
}

func takeoverVolumes() *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use: "volumes [NAMESPACE/CLAIM...]", Short: "Move unused volumes and snapshots from ceph-csi to Holdfast's drivers",
		Long: "The command recreates the PersistentVolumes and VolumeSnapshots under their names, and copies no data. It leaves the volumes " +
			"that pods use, so stop those workloads and repeat it. The exit status is 1 if a volume or snapshot stays with ceph-csi.",
		Example: "  kubectl holdfast takeover volumes --dry-run\n  kubectl holdfast takeover volumes shop/database --yes",
		RunE: func(cmd *cobra.Command, only []string) error {
			t, err := findTakeover(cmd)
			if err := cmp.Or(checkTakeoverOutput(cmd), err); err != nil {
				return err
			}
			if console.IsDryRun(cmd) || !yes {
				outcomes, _, err := t.Volumes(cmd.Context(), only, true)
				if err == nil {
					err = emitMovedVolumes(cmd, outcomes, nil)
				}
				if err != nil || console.IsDryRun(cmd) {
					return err
				}
				if !console.AgreesToPreview(cmd) {
					return fault.New(fault.Precondition, "the change was not confirmed: %s", console.RepeatWithYes(cmd))
				}
			}
			outcomes, remains, err := t.Volumes(cmd.Context(), only, false)
			if err == nil {
				err = emitMovedVolumes(cmd, outcomes, &remains)
			}
			if left := slices.DeleteFunc(outcomes, func(o steps.Outcome) bool { return o.Stays == "" }); err == nil && len(left) > 0 {
				err = fault.New(fault.Precondition, "%d could not move", len(left))
			}
			return err
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, console.YesUsage)
	console.AddDryRunFlag(cmd)
	addTakeoverOutputFlag(cmd)
	return cmd
}

// emitMovedVolumes prints a preview if remains is nil.
func emitMovedVolumes(cmd *cobra.Command, outcomes []steps.Outcome, remains *steps.Remains) error {
	table, moves := &console.Table{Header: []string{"OBJECT", "CLAIM", "RESULT"}}, "moved"
	if remains == nil {
		moves = "would move"
	}
	for _, o := range outcomes {
		result := moves
		if o.Stays != "" {
			result = "stays: " + o.Stays
		}
		table.Rows = append(table.Rows, []string{o.Object, cmp.Or(o.Claim, "-"), result})
	}
	return console.Emit(cmd, map[string]any{"volumes": append([]steps.Outcome{}, outcomes...), "remains": remains}, nil, func(w io.Writer) {
		if len(outcomes) == 0 {
			fmt.Fprintln(w, "ceph-csi has no volume or snapshot in this cluster.")
		} else {
			_ = table.Print(w, "") // as for the other lines
		}
		if remains != nil {
			printRookRemains(w, *remains)
		}
	})
}
