package calccmd

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// planFlags are the flags of `holdfast placement plan`.
type planFlags struct {
	changeFlags
	waves placement.WaveOptions
	bytes string
	step  int
}

func placementPlan() *cobra.Command {
	var f planFlags
	cmd := &cobra.Command{
		Use: "plan [--osdmap DUMP --crush FILE] CHANGE...", Short: "Split a change into steps that each move only a small amount of data",
		Args: cobra.NoArgs,
		Long: "The steps come in this order:\n\n  1. Changes that add capacity; upmaps keep all data in place meanwhile.\n" +
			"  2. Waves that move the data. Each wave moves a limited amount to or from an OSD,\n" +
			"     and fills no OSD above the nearfull ratio (or above the backfillfull ratio,\n     if nothing could move otherwise).\n" +
			"  3. Changes that remove capacity or change a rule, after the affected data has moved.\n" +
			"     If data cannot be moved, no step includes the change, and the output lists it as left out.\n\n" +
			"After each step, wait until all PGs are active+clean. After each step the cluster satisfies its rules, so you can also recalculate " +
			"the remaining steps.\n\n" +
			"With `-o commands`, the command prints a script. The script exits where you have to wait or to do something by hand; " +
			"run the remaining lines afterwards.",
		Example: "  holdfast placement plan --osdmap osd.json --crush crush.bin --pgs pg.json --add-host n4=4TB,8TB --prefer pairs\n" +
			"  holdfast placement plan --osdmap osd.json --crush crush.bin --pgs pg.json --remove-host n1 --wave-backfills 2 --step 1 -o commands",
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.add(cmd)
	flags := cmd.Flags()
	flags.IntVar(&f.waves.Backfills, "wave-backfills", 8, "maximum number of PGs that move to or from one OSD in each wave (batch) of moves")
	flags.StringVar(&f.bytes, "wave-bytes", "0",
		"maximum data that moves to one OSD in each wave (batch) of moves, such as 500GB (0: no limit)")
	flags.IntVar(&f.step, "step", 0, "show only this step (0: all steps)")
	return cmd
}

// plannedChange is the JSON output for a change and its steps.
type plannedChange struct {
	changeReport
	Steps    []plannedStep `json:"steps"`
	HeldBack int           `json:"held_back"`
	LeftOut  []string      `json:"left_out,omitempty"`
	Why      []string      `json:"why_left_out,omitempty"`
}

type plannedStep struct {
	Number int `json:"step"`
	placement.Step
	Commands []string `json:"commands"`
}

func (f *planFlags) run(cmd *cobra.Command) error {
	size, err := console.ParseBytes(f.bytes)
	if err != nil {
		return fmt.Errorf("--wave-bytes: %w", err)
	}
	f.waves.Bytes = int64(size)
	path, c, err := f.plan(cmd)
	if err != nil {
		return err
	}
	if size > 0 && !c.Known {
		fmt.Fprintln(cmd.ErrOrStderr(), "note: --wave-bytes has no effect, because the sizes of the PGs are unknown")
	}
	waves, err := placement.PlanWaves(path, c, f.waves)
	if err != nil {
		return err
	}
	all := plannedChange{changeReport: changeReportOf(c), HeldBack: waves.HeldBack, LeftOut: waves.LeftOut, Why: waves.Why}
	for i, s := range waves.Steps {
		if f.step == 0 || f.step == i+1 {
			all.Steps = append(all.Steps, plannedStep{i + 1, s, s.Commands()})
		}
	}
	if f.step > 0 && len(waves.Steps) == 0 {
		return fmt.Errorf("--step %d: the plan has no steps; run the command without --step to see why", f.step)
	}
	if f.step < 0 || f.step > len(waves.Steps) {
		return fmt.Errorf("--step %d: the plan has steps 1 to %d", f.step, len(waves.Steps))
	}
	if format, _ := cmd.Flags().GetString("output"); format == "commands" {
		return printStepCommands(cmd.OutOrStdout(), all)
	}
	return console.Emit(cmd, all, nil, func(out io.Writer) { printChangePlan(out, all) })
}

// printStepCommands prints a shell script. Each step has a comment, omitted changes appear as comments, and the script exits wherever the
// user must act or wait.
func printStepCommands(out io.Writer, c plannedChange) error {
	w := bufio.NewWriter(out)
	for i, s := range c.Steps {
		fmt.Fprintf(w, "# step %d, %s\n", s.Number, s)
		for _, line := range s.Commands {
			fmt.Fprintln(w, line)
		}
		if i+1 < len(c.Steps) {
			fmt.Fprintln(w, placement.StopShell(fmt.Sprintf("wait until all PGs are active+clean, then continue with --step %d",
				c.Steps[i+1].Number)))
			continue
		}
		fmt.Fprintln(w, "# wait until all PGs are active+clean")
	}
	for _, line := range slices.Concat(c.LeftOut, c.Why) {
		fmt.Fprintf(w, "# left out: %s\n", line)
	}
	return w.Flush()
}

// printChangePlan shows the steps of a change.
func printChangePlan(out io.Writer, c plannedChange) {
	printChange(out, c.Change)
	fmt.Fprintln(out)
	for _, s := range c.Steps {
		fmt.Fprintf(out, "%d %s; %s\n", s.Number, s, plural.Count(len(s.Upmaps), "upmap"))
		for _, line := range s.Change {
			fmt.Fprintf(out, "    %s\n", line)
		}
		if s.Crowded {
			fmt.Fprintf(out, "    an OSD temporarily exceeds the nearfull ratio, because no data could move otherwise\n")
		}
	}
	printHeldBack(out, c)
	if len(c.Steps) == 0 {
		return
	}
	fmt.Fprintln(out, "next: `--step 1 -o commands` prints what to run first")
}

// printHeldBack prints the changes that the steps leave out, and why.
func printHeldBack(out io.Writer, c plannedChange) {
	switch {
	case c.HeldBack == 0:
	case len(c.Short()) > 0:
		fmt.Fprintf(out, "held back: %s cannot move, because no OSD can store their copies: %s\n",
			plural.Count(c.HeldBack, "PG"), strings.Join(c.Short(), "; "))
	default:
		fmt.Fprintf(out, "held back: %s cannot move. Either every order of moves would push an OSD over the backfillfull ratio, or no upmap "+
			"can reach the target OSDs. Add space, raise the ratio, or try the other value of --prefer\n", plural.Count(c.HeldBack, "PG"))
	}
	if len(c.LeftOut) == 0 {
		return
	}
	fmt.Fprintln(out, "changes left out, because the data cannot be moved:")
	for _, line := range c.LeftOut {
		fmt.Fprintf(out, "    %s\n", line)
	}
	for _, line := range c.Why {
		fmt.Fprintf(out, "  %s\n", line)
	}
}
