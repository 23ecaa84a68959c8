// Package calccmd has the calculators that need no cluster: `holdfast layout`, `placement` and `crush`.
package calccmd

import (
	"bufio"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/cli/dumpfile"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// PlacementCommand returns `holdfast placement`.
func PlacementCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "placement", Short: "Calculate how to balance data across OSDs, and which PGs to move",
		Long: "These commands change nothing. With --osdmap they calculate from dumps, and connect to no cluster. A dump may be " +
			"compressed with gzip or zstd, and its size may be up to " + dumpfile.Limit.String() + ".\n\n" +
			"Without --osdmap they read a running cluster: the one in --namespace or in --data-dir, or else the default cluster " +
			"of the `ceph` command.",
	}
	cmd.AddCommand(placementBalance(), placementSimulate(), placementPlan(), placementExplain(), placementAdvise())
	return cmd
}

// addPlanOutput adds the -o flag, with the output formats for an upmap plan.
func addPlanOutput(cmd *cobra.Command) {
	cmd.Flags().StringP("output", "o", "", "output format: json, yaml or commands (default: a summary)")
	_ = cmd.RegisterFlagCompletionFunc("output",
		cobra.FixedCompletions([]string{"json", "yaml", "commands"}, cobra.ShellCompDirectiveNoFileComp))
}

// emitPlan prints a plan in the format that -o selects.
func emitPlan(cmd *cobra.Command, value any, upmaps []placement.Upmap, human func(io.Writer)) error {
	if format, _ := cmd.Flags().GetString("output"); format != "commands" {
		return console.Emit(cmd, value, nil, human)
	}
	w := bufio.NewWriter(cmd.OutOrStdout())
	for _, u := range upmaps {
		fmt.Fprintln(w, u.Command())
	}
	return w.Flush()
}

func placementBalance() *cobra.Command {
	var files clusterFiles
	var o placement.BalanceOptions
	cmd := &cobra.Command{
		Use: "balance [--osdmap DUMP --crush FILE]", Short: "Calculate upmaps that fill the OSDs evenly", Args: cobra.NoArgs,
		Long: "The command calculates pg_upmap_items that minimize the fullest OSD's usage within the pools' rules. It prints the best " +
			"possible result (the optimum), the least amount of data that has to move to reach it, " +
			"and the reason why no better result is possible.\n\n" +
			"With `-o commands`, it prints the commands to run. Upmaps need clients of Ceph 12 (luminous) or newer: " +
			"`ceph osd set-require-min-compat-client luminous`.",
		Example: "  holdfast placement balance\n" +
			"  ceph osd dump -f json > osd.json; ceph osd getcrushmap -o crush.bin; ceph pg dump -f json > pg.json\n" +
			"  holdfast placement balance --osdmap osd.json --crush crush.bin --pgs pg.json\n" +
			"  holdfast placement balance --osdmap osd.json --crush crush.bin --pgs pg.json --max-moves 50 -o commands",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.MaxMoves < 0 {
				return fmt.Errorf("--max-moves must be 0 (no limit) or more, not %d", o.MaxMoves)
			}
			c, err := files.read(cmd)
			if err != nil {
				return err
			}
			plan, err := placement.PlanBalance(c, o)
			if err != nil {
				return err
			}
			report := balanceReport{plan, plan.Raw, usableBytes{scaled(plan.Raw, plan.UsableBefore), scaled(plan.Raw, plan.UsableAfter)}}
			return emitPlan(cmd, report, plan.Upmaps, func(out io.Writer) { printBalance(out, report) })
		},
	}
	files.add(cmd)
	addPlanOutput(cmd)
	cmd.Flags().IntVar(&o.MaxMoves, "max-moves", 0, "move at most `N` PG copies (0: no limit)")
	return cmd
}

// balanceReport is the JSON output for a plan.
type balanceReport struct {
	*placement.Balance
	RawBytes int64 `json:"raw_bytes"`
	usableBytes
}

// printBalance prints a plan as text.
func printBalance(out io.Writer, b balanceReport) {
	fmt.Fprintf(out, "usable   %s of the raw capacity now, %s after balancing; the optimum is %s\n",
		percent(b.UsableBefore), percent(b.UsableAfter), percent(b.Bound))
	fmt.Fprintf(out, "space    %s -> %s of %s raw, for all copies together\n", b.Before, b.After, storage.Bytes(b.RawBytes))
	fmt.Fprintf(out, "to move  %s", plural.Count(int(b.Moves), "shard"))
	if b.Known {
		fmt.Fprintf(out, ", %s (%s of the data)", storage.Bytes(b.BytesMoved), percent(fractionOf(b.BytesMoved, b.BytesTotal)))
	}
	fmt.Fprintf(out, "; at least %d must move to reach the optimum\n", b.MovesLowerBound)
	fmt.Fprintf(out, "upmaps   %s; %s in the map afterwards\n", plural.Count(len(b.Upmaps), "change"), plural.Count(b.UpmapPairs, "pair"))
	fmt.Fprintf(out, "limit    %s\n", b.LimitedBy)
	printUntouched(out, b.Untouched)
	printHints(out, b.Hints)
	if !b.Known {
		fmt.Fprintf(out, "note     PG sizes are unknown without a full PG dump (--pgs), so all shards are treated as equal in size\n")
	}
	if len(b.Upmaps) > 0 {
		fmt.Fprintf(out, "next: repeat the command with `-o commands` to print the commands to run\n")
	}
}

// printUntouched prints the pools that a plan skips.
func printUntouched(out io.Writer, pools []string) {
	for _, reason := range pools {
		fmt.Fprintf(out, "skipped  %s\n", reason)
	}
}

// printHints prints the problems that upmaps cannot fix, and the commands that fix them.
func printHints(out io.Writer, hints []placement.Hint) {
	for _, h := range hints {
		fmt.Fprintf(out, "advice   %s: `%s`\n", h.Text, h.Command)
	}
}

func fractionOf(a, b int64) float64 {
	if b == 0 {
		return 0
	}
	return float64(a) / float64(b)
}

// percent formats a fraction as a percentage with two decimals.
func percent(p float64) string { return fmt.Sprintf("%.2f %%", p*100) }
