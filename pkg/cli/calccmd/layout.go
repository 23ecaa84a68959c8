package calccmd

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
)

// LayoutCommand returns `holdfast layout`.
func LayoutCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "layout", Short: "Calculate the capacity of disks of mixed sizes",
		Long: "Holdfast divides disks of mixed sizes into slices (equally sized partitions on several disks) and creates an md array from " +
			"each slice: a mirror of two disks, " +
			"RAID5 of three or more, or RAID6 to tolerate two disk failures. These commands only calculate. " +
			"They read no disk and change nothing.\n\n" +
			"Sizes can be decimal, as disks are sold (4TB = 4,000,000,000,000 bytes), or binary (4TiB). " +
			"A size written as lsblk prints it (3.6T) is read as the disk's advertised size (4TB).",
	}
	cmd.AddCommand(layoutPlan(), layoutGrow(), layoutAdvise())
	return cmd
}

// layoutOptions are the flags that all layout commands have.
type layoutOptions struct {
	disks                 []string
	reserve, rate         string
	policy                layout.Policy
	zeroed                bool
	disksFlag, disksUsage string
}

func (o *layoutOptions) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringSliceVar(&o.disks, o.disksFlag, nil,
		o.disksUsage+", such as 4TB,8TB,8TB or 4TB,2x8TB; the disks are named disk1, disk2 and so on")
	f.IntVar(&o.policy.Tolerance, "tolerance", 1, "how many disk failures to tolerate: 1 or 2")
	f.BoolVar(&o.policy.ThreeWayMirror, "three-way-mirror", false,
		"with --tolerance 2, use a three-way mirror where only three disks have space left (RAID6 needs four)")
	f.StringVar(&o.reserve, "reserve", layout.DefaultReserve.String(),
		"space to leave unused on each disk, for the partition table, metadata and small differences in size (0: exact figures)")
	f.IntVar(&o.policy.Bays, "bays", 0, "number of drive bays in the machine (0: unlimited)")
	f.BoolVar(&o.zeroed, "zeroed", false, "the disks contain only zeros, so new arrays need no initial sync")
	_ = cmd.MarkFlagRequired(o.disksFlag)
	_ = cmd.RegisterFlagCompletionFunc("tolerance", cobra.FixedCompletions([]string{"1", "2"}, cobra.ShellCompDirectiveNoFileComp))
	console.AddOutputFlag(cmd)
}

// addRate adds the flags of the commands that change a layout.
func (o *layoutOptions) addRate(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.rate, "rate", "150MB/s", "RAID resync speed to assume for the time estimate; use the speed of the slowest disk")
	cmd.Flags().BoolVar(&o.policy.AllowDegraded, "allow-degraded", false,
		"if no drive bay is free, remove the old disk first; redundancy is reduced until the new disk is in sync")
}

// layout returns a fresh layout of the given disks.
func (o *layoutOptions) layout(warn io.Writer) (layout.Layout, error) {
	reserve, err := console.ParseBytes(o.reserve)
	if err != nil {
		return layout.Layout{}, fmt.Errorf("--reserve: %w", err)
	}
	o.policy.Reserve = reserve
	list, err := console.ParseDisks(warn, strings.Join(o.disks, ",")) // the flag has split the text at every comma
	if err != nil {
		return layout.Layout{}, fmt.Errorf("--%s: %w", o.disksFlag, err)
	}
	var disks []layout.Disk
	for i, size := range list {
		disks = append(disks, layout.Disk{ID: diskName(i + 1), Size: size, Zeroed: o.zeroed})
	}
	return layout.Fresh(disks, o.policy)
}

// layoutAndRate returns the fresh layout, and md's sync speed in bytes per second.
func (o *layoutOptions) layoutAndRate(warn io.Writer) (layout.Layout, storage.Bytes, error) {
	l, err := o.layout(warn)
	if err != nil {
		return l, 0, err
	}
	rate, err := console.ParseRate(o.rate)
	if err != nil {
		return l, 0, fmt.Errorf("--rate: %w", err)
	}
	return l, rate, nil
}

func diskName(n int) string { return fmt.Sprintf("disk%d", n) }

// layoutReport is a layout with its totals.
type layoutReport struct {
	Capacity    storage.Bytes  `json:"capacity_bytes"`
	Unprotected storage.Bytes  `json:"unprotected_bytes"`
	Raw         storage.Bytes  `json:"raw_bytes"`
	Unused      storage.Bytes  `json:"unused_bytes"`
	Survives    int            `json:"survives_losses"`
	Shortfall   string         `json:"shortfall,omitempty"`
	Policy      layout.Policy  `json:"policy"`
	Disks       []layoutDisk   `json:"disks"`
	Slices      []layout.Slice `json:"slices"`
}

type layoutDisk struct {
	layout.Disk
	Unused storage.Bytes `json:"unused_bytes"`
}

func reportOf(l layout.Layout) layoutReport {
	r := layoutReport{
		Capacity: l.Capacity(), Unprotected: l.Unprotected(), Raw: l.Raw(), Unused: l.Unused(), Survives: l.Survives(),
		Shortfall: l.Shortfall(), Policy: l.Policy, Slices: l.Slices,
	}
	for _, d := range l.Disks {
		r.Disks = append(r.Disks, layoutDisk{d, l.Free(d)})
	}
	return r
}

// print prints a layout.
func (r layoutReport) print(out io.Writer, l layout.Layout) {
	fmt.Fprintf(out, "%s\ncapacity %s of %s raw", l.Picture(), r.Capacity.Decimal(), r.Raw.Decimal())
	if r.Unused > 0 {
		fmt.Fprintf(out, ", %s unused", r.Unused.Decimal())
	}
	fmt.Fprintf(out, "; survives the loss of %s\n", plural.Count(r.Survives, "disk"))
	if r.Shortfall != "" {
		fmt.Fprintf(out, "less redundancy than requested: %s\n", l.ExplainShortfall())
	}
}

func layoutPlan() *cobra.Command {
	o := layoutOptions{disksFlag: "disks", disksUsage: "sizes of the disks"}
	cmd := &cobra.Command{
		Use: "plan --disks SIZE,...", Short: "Calculate the capacity and the arrays of empty disks", Args: cobra.NoArgs,
		Example: "  holdfast layout plan --disks 4TB,8TB,8TB\n  holdfast layout plan --disks 4TB,4TB,4TB,8TB --tolerance 2 -o json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := o.layout(cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			report := reportOf(l)
			return console.Emit(cmd, report, nil, func(out io.Writer) { report.print(out, l) })
		},
	}
	o.add(cmd)
	return cmd
}

// growthReport is the JSON output for a sequence of steps.
type growthReport struct {
	Steps    []layout.Step `json:"steps"`
	Passes   int           `json:"passes"`
	Sync     storage.Bytes `json:"sync_bytes"`
	Forecast int64         `json:"forecast_seconds"`
	Rate     storage.Bytes `json:"rate_bytes_per_second"`
	Capacity storage.Bytes `json:"capacity_bytes"`
	Layout   layoutReport  `json:"layout"`
}

func layoutGrow() *cobra.Command {
	o := layoutOptions{disksFlag: "disks", disksUsage: "sizes of the first disks"}
	var steps []string
	cmd := &cobra.Command{
		Use:   "grow --disks SIZE,... --step STEP...",
		Short: "Calculate the capacity gained by adding, replacing or growing disks, and how long it takes", Args: cobra.NoArgs,
		Long: "The command lays out the disks in --disks and then applies each --step:\n\n" +
			"  add:SIZE,...           add disks; several disks in one step need one reshape per slice\n" +
			"  replace:DISK=SIZE,...  replace a disk by one that is large enough for its slices\n" +
			"  grow:DISK=SIZE,...     a partition or virtual disk has become larger\n\n" +
			"DISK is a name (disk1) or a size; a size means the first disk of that size. A new disk gets the next free name. In the output, " +
			"a pass is one initial sync, recovery or reshape of one array, and sync_bytes counts the array's component size once per pass.",
		Example: "  holdfast layout grow --disks 4TB --step add:8TB --step replace:4TB=8TB --step add:8TB,8TB",
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, rate, err := o.layoutAndRate(cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			if len(steps) == 0 {
				return errors.New("--step is required, for example --step add:8TB")
			}
			return grow(cmd, l, steps, rate, o.zeroed)
		},
	}
	o.add(cmd)
	o.addRate(cmd)
	cmd.Flags().StringArrayVar(&steps, "step", nil, "a change to the disks: add:SIZE, replace:DISK=SIZE or grow:DISK=SIZE; can be repeated")
	return cmd
}

func grow(cmd *cobra.Command, l layout.Layout, steps []string, rate storage.Bytes, zeroed bool) error {
	report := growthReport{Rate: rate, Steps: []layout.Step{}}
	names := &diskNames{last: len(l.Disks), zeroed: zeroed, warn: cmd.ErrOrStderr()}
	pictures := []layout.Layout{l}
	for i, text := range steps {
		change, err := names.change(l, text)
		if err != nil {
			return fmt.Errorf("step %d, %q: %w", i+1, text, err)
		}
		after, step, err := l.Grow(change, rate)
		if err != nil {
			return fmt.Errorf("step %d, %q: %w", i+1, text, err)
		}
		report.Steps = append(report.Steps, step)
		report.Passes, report.Sync, report.Forecast = report.Passes+step.Passes, report.Sync+step.Sync, report.Forecast+step.Forecast
		pictures = append(pictures, after)
		l = after
	}
	report.Capacity, report.Layout = l.Capacity(), reportOf(l)
	return console.Emit(cmd, report, nil, func(out io.Writer) { report.print(out, pictures) })
}

// print shows the initial layout, and then each step with its resulting layout.
func (r growthReport) print(out io.Writer, pictures []layout.Layout) {
	fmt.Fprintf(out, "%s\n", pictures[0].Picture())
	for i, s := range r.Steps {
		fmt.Fprintf(out, "step %d: %s\n", i+1, s.What)
		for _, op := range s.Operations {
			fmt.Fprintf(out, "  ~ %s\n", op)
		}
		fmt.Fprintf(out, "  capacity %s -> %s; %s over %s, about %s at %s/s; survives the loss of %s during this step\n",
			s.Before.Decimal(), s.After.Decimal(), plural.Count(s.Passes, "pass"), s.Sync.Decimal(), forecast(s.Forecast), r.Rate.Decimal(),
			plural.Count(s.Redundancy, "disk"))
		for _, note := range s.Notes {
			fmt.Fprintf(out, "  ! %s\n", note)
		}
		fmt.Fprintf(out, "\n%s\n", pictures[i+1].Picture())
	}
	fmt.Fprintf(out, "total: capacity %s, %s over %s, about %s\n",
		r.Capacity.Decimal(), plural.Count(r.Passes, "pass"), r.Sync.Decimal(), forecast(r.Forecast))
}

// forecast formats a number of seconds, rounded up to a minute: "7h25m", "90h0m".
func forecast(seconds int64) string {
	minutes := (seconds + 59) / 60
	if minutes < 60 {
		return fmt.Sprintf("%dm", minutes)
	}
	return fmt.Sprintf("%dh%dm", minutes/60, minutes%60)
}

func layoutAdvise() *cobra.Command {
	o := layoutOptions{disksFlag: "have", disksUsage: "sizes of the disks that you have"}
	var buy int
	var sizes []string
	cmd := &cobra.Command{
		Use: "advise --have SIZE,... --buy N", Short: "Compare the disk sizes that you could buy next", Args: cobra.NoArgs,
		Long: "For each size, the command shows the capacity that N such disks add (GAIN), " +
			"the share of the added raw space that becomes usable " +
			"(YIELD), the space that no slice could use afterwards (UNUSED), and the time that the change takes. " +
			"If --bays leaves no free bay for a new disk, the new disk replaces the smallest one.",
		Example: "  holdfast layout advise --have 4TB,4TB,8TB --buy 2\n" +
			"  holdfast layout advise --have 4TB,4TB,4TB,4TB --buy 2 --bays 4 --sizes 8TB,16TB",
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, rate, err := o.layoutAndRate(cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			candidates := layout.Sold()
			if len(sizes) > 0 {
				if candidates, err = console.ParseDisks(cmd.ErrOrStderr(), strings.Join(sizes, ",")); err != nil {
					return fmt.Errorf("--sizes: %w", err)
				}
			}
			advice, err := layout.Advise(l, buy, candidates, rate)
			if err != nil {
				return err
			}
			return console.Emit(cmd, advice, adviceTable(advice, buy), nil)
		},
	}
	o.add(cmd)
	o.addRate(cmd)
	cmd.Flags().IntVar(&buy, "buy", 1, "how many disks of one size to buy")
	cmd.Flags().StringSliceVar(&sizes, "sizes", nil, "sizes to compare (default: commonly sold sizes)")
	return cmd
}

func adviceTable(advice []layout.Advice, buy int) *console.Table {
	table := &console.Table{Header: []string{"SIZE", "CAPACITY", "GAIN", "YIELD", "UNUSED", "TIME", "HOW"}}
	for _, a := range advice {
		row := []string{
			a.Size.Decimal(), a.Capacity.Decimal(), "+" + a.Gain.Decimal(), fmt.Sprintf("%.0f %%", 100*a.Yield(buy)), a.Unused.Decimal(),
			forecast(a.Forecast), a.Change,
		}
		if a.Why != "" {
			row = []string{a.Size.Decimal(), "-", "-", "-", "-", "-", a.Why}
		}
		table.Rows = append(table.Rows, row)
	}
	return table
}
