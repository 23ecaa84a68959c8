package cli

import (
	"bufio"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/crush"
	"github.com/holdfast-storage/holdfast/pkg/internal/plural"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

func placementCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "placement", Short: "Calculate how to balance data across OSDs, and which PGs to move",
		Long: "These commands calculate from dumps of a cluster. They connect to no cluster and change nothing.",
	}
	cmd.AddCommand(placementBalance(), placementSimulate(), placementPlan(), placementExplain(), placementAdvise())
	return cmd
}

// clusterFiles are the flags that name a cluster's dumps.
type clusterFiles struct {
	osdmap, crush, pgs string
	markUpIn           bool
}

func (f *clusterFiles) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.osdmap, "osdmap", "", "`DUMP` file with the OSD map, from \"ceph osd dump -f json\" or \"osdmaptool --dump json\"")
	flags.StringVar(&f.crush, "crush", "", "`FILE` with the CRUSH map: binary (recommended), text or JSON")
	flags.StringVar(&f.pgs, "pgs", "",
		"`PGDUMP` file with the size of each PG, from \"ceph pg dump -f json\" (default: all PGs are treated as equal in size)")
	flags.BoolVar(&f.markUpIn, "mark-up-in", false, "treat all OSDs as up and in, as osdmaptool does with this flag")
	for _, name := range []string{"osdmap", "crush"} {
		_ = cmd.MarkFlagRequired(name)
	}
}

// read reads the dumps. If the map has no OSDs, as from osdmaptool --createsimple, all are marked up and in. If all OSDs are down, they are
// marked up.
func (f *clusterFiles) read(warn io.Writer) (placement.Cluster, error) {
	var c placement.Cluster
	data, err := os.ReadFile(f.osdmap)
	if err != nil {
		return c, fmt.Errorf("--osdmap: %w", err)
	}
	if c.OSDs, err = osdmap.Parse(data); err != nil {
		return c, fmt.Errorf("--osdmap %s: %w", f.osdmap, err)
	}
	if f.markUpIn || c.OSDs.Existing() == 0 {
		if !f.markUpIn {
			fmt.Fprintln(warn, "note: this map has no OSDs, so all OSDs are treated as up and in (--mark-up-in)")
		}
		c.OSDs.MarkUpIn()
	}
	if c.OSDs.AllDown() {
		fmt.Fprintln(warn, "note: no OSD is up in this map, so all existing OSDs are treated as up")
		c.OSDs.MarkUp()
	}
	if data, err = os.ReadFile(f.crush); err != nil {
		return c, fmt.Errorf("--crush: %w", err)
	}
	if c.Crush, err = crush.Parse(data); err != nil {
		return c, fmt.Errorf("--crush %s: %w", f.crush, err)
	}
	if f.pgs == "" {
		return c, nil
	}
	if data, err = os.ReadFile(f.pgs); err != nil {
		return c, fmt.Errorf("--pgs: %w", err)
	}
	if c.PGs, c.Disks, err = placement.ParsePGDump(data); err != nil {
		return c, fmt.Errorf("--pgs %s: %w", f.pgs, err)
	}
	if note := c.UnknownNote(); note != "" {
		fmt.Fprintln(warn, "note: "+note)
	}
	return c, nil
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
		return emit(cmd, value, nil, human)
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
		Use: "balance --osdmap DUMP --crush FILE", Short: "Calculate upmaps that fill the OSDs evenly", Args: cobra.NoArgs,
		Long: "The command calculates pg_upmap_items that minimize the fullest OSD's usage within the pools' rules. It prints this best " +
			"possible result (the optimum), the least data that has to move for it, and the reason why no better result is possible.\n\n" +
			"With `-o commands`, it prints the commands to run. Upmaps need clients of Ceph 12 (luminous) or newer: " +
			"`ceph osd set-require-min-compat-client luminous`.",
		Example: "  ceph osd dump -f json > osd.json; ceph osd getcrushmap -o crush.bin; ceph pg dump -f json > pg.json\n" +
			"  holdfast placement balance --osdmap osd.json --crush crush.bin --pgs pg.json\n" +
			"  holdfast placement balance --osdmap osd.json --crush crush.bin --pgs pg.json --max-moves 50 -o commands",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.MaxMoves < 0 {
				return fmt.Errorf("--max-moves must be 0 (no limit) or more, not %d", o.MaxMoves)
			}
			c, err := files.read(cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			plan, err := placement.PlanBalance(c, o)
			if err != nil {
				return err
			}
			return emitPlan(cmd, plan, plan.Upmaps, func(out io.Writer) { printBalance(out, plan) })
		},
	}
	files.add(cmd)
	addPlanOutput(cmd)
	cmd.Flags().IntVar(&o.MaxMoves, "max-moves", 0, "move at most `N` PG copies (0: no limit)")
	return cmd
}

// printBalance prints a plan as text.
func printBalance(out io.Writer, b *placement.Balance) {
	fmt.Fprintf(out, "usable   %s of the raw capacity -> %s; the optimum is %s\n",
		percent(b.UsableBefore), percent(b.UsableAfter), percent(b.Bound))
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
		fmt.Fprintf(out, "note     PG sizes are unknown without --pgs, so all shards are treated as equal in size\n")
	}
	if len(b.Upmaps) > 0 {
		fmt.Fprintf(out, "next: repeat the command with `-o commands` to print the commands to run\n")
	}
}

// printUntouched prints the pools that a plan skips.
func printUntouched(out io.Writer, pools []string) {
	for _, reason := range pools {
		fmt.Fprintf(out, "as is    %s\n", reason)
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
