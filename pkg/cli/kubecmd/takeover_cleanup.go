package kubecmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/steps"
)

func takeoverCleanup() *cobra.Command {
	var yes bool
	var keep []string
	cmd := &cobra.Command{
		Use: "cleanup", Short: "Remove ceph-csi, Rook's credentials and its files on the nodes", Args: cobra.NoArgs,
		Long: "The command shows its list first, and refuses while anything uses an item of it. It names the objects that only Helm or Git " +
			"can remove. Afterwards, volumes cannot move back to ceph-csi.",
		Example: "  kubectl holdfast takeover cleanup --dry-run\n  kubectl holdfast takeover cleanup --keep client.csi-rbd-node.1 --yes",
		RunE: func(cmd *cobra.Command, _ []string) error {
			t, err := findTakeover(cmd)
			if err := cmp.Or(checkTakeoverOutput(cmd), err); err != nil {
				return err
			}
			remnants, err := t.Remnants(cmd.Context(), keep)
			if err != nil {
				return err
			}
			report := map[string]any{"remnants": append([]steps.Remnant{}, remnants...)}
			err = console.Emit(cmd, report, nil, func(w io.Writer) { printRemnants(w, remnants) })
			if err := cmp.Or(err, steps.CheckUnused(remnants)); err != nil || console.IsDryRun(cmd) {
				return err
			}
			if slices.ContainsFunc(remnants, func(r steps.Remnant) bool { return r.Stays == "" }) {
				if !yes && !console.AgreesToPreview(cmd) {
					return fault.New(fault.Precondition, "the change was not confirmed: %s", console.RepeatWithYes(cmd))
				}
				if err := t.Cleanup(cmd.Context(), remnants, keep); err != nil {
					return err
				}
			}
			printAfterCleanup(cmd.ErrOrStderr(), remnants, t.Namespace())
			return nil
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, console.YesUsage)
	cmd.Flags().StringArrayVar(&keep, "keep", nil, "name of an item in the list that stays; can be repeated")
	console.AddDryRunFlag(cmd)
	addTakeoverOutputFlag(cmd)
	return cmd
}

func printRemnants(w io.Writer, remnants []steps.Remnant) {
	if len(remnants) == 0 {
		fmt.Fprintln(w, "There is nothing to remove.")
		return
	}
	table := &console.Table{Header: []string{"KIND", "NAME", "ACTION"}}
	for _, r := range remnants {
		action := strings.TrimSpace("remove " + r.Detail)
		switch {
		case r.Stays != "":
			action = "stays: " + r.Stays
		case len(r.UsedBy) > 0:
			action = "in use: " + strings.Join(r.UsedBy, ", ")
		}
		table.Rows = append(table.Rows, []string{string(r.Kind), r.Name, action})
	}
	_ = table.Print(w, "") // as for the other lines
}

// printAfterCleanup names the owners in the order of their objects, which puts ceph-csi's drivers before the chart with their definitions.
func printAfterCleanup(w io.Writer, remnants []steps.Remnant, namespace string) {
	var removals []string
	for _, r := range remnants {
		if r.Owner == nil {
			continue
		}
		line := "remove Rook and ceph-csi from " + r.Owner.String() + " in Git"
		if r.Owner.Tool == steps.Helm {
			line = "helm uninstall -n " + shell.Quote(cmp.Or(r.Owner.Namespace, namespace)) + " " + shell.Quote(r.Owner.Name)
		}
		if !slices.Contains(removals, line) {
			removals = append(removals, line)
		}
	}
	switch {
	case len(removals) > 0:
		fmt.Fprintf(w, "next: uninstall Rook's cluster chart if you still have it, do this in order, and repeat the command:\n  %s\n",
			strings.Join(removals, "\n  "))
	case slices.ContainsFunc(remnants, func(r steps.Remnant) bool { return r.Stays != "" }):
		fmt.Fprintln(w, "The cleanup is complete, except for the items that stay.")
	default:
		fmt.Fprintln(w, "The cleanup is complete.")
	}
	fmt.Fprintf(w, "Rook's manifests also contain the namespace %s and the definition of bucket claims. Both must stay, and a policy refuses "+
		"their deletion.\n", namespace)
}
