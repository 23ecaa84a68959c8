package calccmd

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// changeFlags are the flags that describe changes to a cluster.
type changeFlags struct {
	files                             clusterFiles
	addHost, addOSD, replace, rmHosts []string
	rmOSDs                            []string
	class, prefer                     string
	domains                           []string
	warn                              io.Writer // receives notes on how a size was interpreted
}

func (f *changeFlags) add(cmd *cobra.Command) {
	f.files.add(cmd)
	flags := cmd.Flags()
	flags.StringArrayVar(&f.addHost, "add-host", nil,
		"add a host with disks of the given sizes: `NAME=SIZE,...` (for example, n4=4TB,8TB); if there are racks, it goes into the one with "+
			"the lowest weight")
	flags.StringArrayVar(&f.addOSD, "add-osd", nil, "add OSDs of the given sizes to an existing host: `HOST=SIZE,...`")
	flags.StringArrayVar(&f.replace, "replace", nil,
		"replace an OSD's disk with one of a different size: `OSD=SIZE`; the OSD keeps its number")
	flags.StringSliceVar(&f.rmOSDs, "remove-osd", nil, "permanently remove the OSD `N`, such as 3 or osd.3")
	flags.StringSliceVar(&f.rmHosts, "remove-host", nil, "remove `HOST` and its OSDs")
	flags.StringArrayVar(&f.domains, "failure-domain", nil,
		"set a pool's failure domain: `POOL=TYPE` (for example, rbd=rack)")
	flags.StringVar(&f.class, "class", "", "device class of new OSDs (default: the class of most OSDs)")
	flags.StringVar(&f.prefer, "prefer", string(placement.PreferBytes),
		`what to minimize: "bytes" (the amount of data moved) or "pairs" (the number of upmap entries)`)
	_ = cmd.RegisterFlagCompletionFunc("prefer", cobra.FixedCompletions([]string{"bytes", "pairs"}, cobra.ShellCompDirectiveNoFileComp))
	addPlanOutput(cmd)
}

// plan applies the requested changes to the cluster's maps, and computes the resulting data movement.
func (f *changeFlags) plan(cmd *cobra.Command) (placement.Path, *placement.Change, error) {
	var path placement.Path
	if len(f.addHost)+len(f.addOSD)+len(f.replace)+len(f.rmOSDs)+len(f.rmHosts)+len(f.domains) == 0 {
		return path, nil,
			errors.New("no change was specified: use --add-host, --add-osd, --replace, --remove-osd, --remove-host or --failure-domain")
	}
	f.warn = cmd.ErrOrStderr()
	before, err := f.files.read(cmd)
	if err != nil {
		return path, nil, err
	}
	if len(before.PGs) == 0 || len(before.Disks) == 0 {
		fmt.Fprintln(f.warn, "note: free space is not checked, so this change may overfill OSDs: use --pgs with the complete output of "+
			"`ceph pg dump -f json`")
	}
	edit := before.Edit(f.class)
	for _, step := range []func(*placement.Editor) error{f.replaceLarger, f.addAll, f.replaceSmaller, f.remove, f.setFailureDomains} {
		if err := step(edit); err != nil {
			return path, nil, err
		}
	}
	if path, err = edit.Path(); err != nil {
		return path, nil, err
	}
	c, err := placement.PlanChange(path.Before, path.After, placement.Prefer(f.prefer))
	return path, c, err
}

func (f *changeFlags) setFailureDomains(e *placement.Editor) error {
	for _, text := range f.domains {
		pool, domain, ok := strings.Cut(text, "=")
		if !ok {
			return fmt.Errorf("invalid --failure-domain %s: expected POOL=TYPE, such as rbd=rack", text)
		}
		if err := e.SetFailureDomain(pool, domain); err != nil {
			return fmt.Errorf("--failure-domain %s: %w", text, err)
		}
	}
	return nil
}

func (f *changeFlags) remove(e *placement.Editor) error {
	for _, host := range f.rmHosts {
		if err := e.RemoveHost(host); err != nil {
			return fmt.Errorf("--remove-host %s: %w", host, err)
		}
	}
	for text := range strings.FieldsSeq(strings.Join(f.rmOSDs, " ")) {
		osd, err := console.OSDNumber(text)
		if err == nil {
			err = e.RemoveOSD(crush.ItemID(osd))
		}
		if err != nil {
			return fmt.Errorf("--remove-osd %s: %w", text, err)
		}
	}
	return nil
}

func (f *changeFlags) replaceLarger(e *placement.Editor) error {
	return f.replaceMatching(e, f.warn, func(osd crush.ItemID, size storage.Bytes) bool { return !e.Shrinks(osd, size) })
}

// replaceSmaller applies replacements by smaller disks. It must run after all changes that add space.
func (f *changeFlags) replaceSmaller(e *placement.Editor) error {
	return f.replaceMatching(e, io.Discard, e.Shrinks) // replaceLarger has printed the notes
}

func (f *changeFlags) replaceMatching(e *placement.Editor, warn io.Writer, which func(crush.ItemID, storage.Bytes) bool) error {
	for _, text := range f.replace {
		osd, sizes, err := nameAndSizes(warn, text)
		if err != nil && strings.Contains(text, "=") {
			return fmt.Errorf("--replace %s: %w", text, err)
		}
		id, err := console.OSDNumber(osd)
		if err != nil || len(sizes) != 1 {
			return fmt.Errorf("invalid --replace %s: expected OSD=SIZE, such as 3=8TB", text)
		}
		if !which(crush.ItemID(id), sizes[0]) {
			continue
		}
		if err := e.Replace(crush.ItemID(id), sizes[0]); err != nil {
			return fmt.Errorf("--replace %s: %w", text, err)
		}
	}
	return nil
}

func (f *changeFlags) addAll(e *placement.Editor) error {
	for _, text := range f.addHost {
		name, sizes, err := nameAndSizes(f.warn, text)
		if err != nil {
			return fmt.Errorf("--add-host %s: %w", text, err)
		}
		if err := e.AddHost(name, sizes); err != nil {
			return fmt.Errorf("--add-host %s: %w", text, err)
		}
	}
	for _, text := range f.addOSD {
		host, sizes, err := nameAndSizes(f.warn, text)
		if err != nil {
			return fmt.Errorf("--add-osd %s: %w", text, err)
		}
		for _, size := range sizes {
			if err := e.AddOSD(host, size); err != nil {
				return fmt.Errorf("--add-osd %s: %w", text, err)
			}
		}
	}
	return nil
}

// nameAndSizes parses "n4=4TB,8TB".
func nameAndSizes(warn io.Writer, text string) (string, []storage.Bytes, error) {
	name, list, ok := strings.Cut(text, "=")
	if !ok || name == "" {
		return "", nil, errors.New("want NAME=SIZE,..., such as n4=4TB,8TB")
	}
	sizes, err := console.ParseDisks(warn, list)
	if err != nil {
		return "", nil, err
	}
	if smallest := slices.Min(sizes); smallest < storage.GiB {
		return "", nil, fmt.Errorf("%s is too small for an OSD: specify a size such as 4TB", smallest.Decimal())
	}
	return name, sizes, nil
}

func placementSimulate() *cobra.Command {
	var f changeFlags
	cmd := &cobra.Command{
		Use: "simulate [--osdmap DUMP --crush FILE] CHANGE...", Short: "Calculate what adding, replacing or removing OSDs would do",
		Args: cobra.NoArgs,
		Long: "The output shows the usable space, the data that would move, and the upmaps. Several changes can be combined: " +
			"replacements and additions are applied first, then removals and new failure domains.",
		Example: "  holdfast placement simulate --osdmap osd.json --crush crush.bin --pgs pg.json --add-host n4=4TB,8TB --remove-osd 3",
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, c, err := f.plan(cmd)
			if err != nil {
				return err
			}
			return emitPlan(cmd, changeReportOf(c), c.Upmaps, func(out io.Writer) { printChange(out, c) })
		},
	}
	f.add(cmd)
	return cmd
}

// printChange prints the effect of a change as text.
func printChange(out io.Writer, c *placement.Change) {
	fmt.Fprintf(out, "raw      %s -> %s\n", storage.Bytes(c.RawBefore), storage.Bytes(c.RawAfter))
	fmt.Fprintf(out, "usable   %s of raw (%s) now, %s (%s) afterwards; without upmaps: %s; the optimum is %s\n",
		percent(c.UsableBefore), scaled(c.RawBefore, c.UsableBefore), percent(c.UsableAfter), scaled(c.RawAfter, c.UsableAfter),
		percent(c.UsableCrush), percent(c.Bound))
	fmt.Fprintf(out, "to move  %s, %s of all shards (without upmaps: %d); at least %d must move to reach the optimum\n",
		plural.Count(int(c.Moves), "shard"), percent(fractionOf(c.Moves, c.ShardsTotal)), c.MovesCrush, c.MovesLowerBound)
	if c.Known {
		fmt.Fprintf(out, "bytes    %s, %s of the data (without upmaps: %s; lower bound: %s)\n",
			storage.Bytes(c.BytesMoved), percent(fractionOf(c.BytesMoved, c.BytesTotal)), storage.Bytes(c.BytesCrush),
			storage.Bytes(c.BytesLowerBound))
	}
	fmt.Fprintf(out, "upmaps   %s; %s in the map afterwards (--prefer %s)\n",
		plural.Count(len(c.Upmaps), "change"), plural.Count(c.UpmapPairs, "pair"), c.Prefer)
	fmt.Fprintf(out, "limit    %s\n", c.LimitedBy)
	if c.Known && c.BytesTotal > c.MaxBytes() {
		fmt.Fprintf(out, "warning  the data does not fit: its copies take %s, and at most %s would be usable\n",
			storage.Bytes(c.BytesTotal), storage.Bytes(c.MaxBytes()))
	}
	printUntouched(out, c.Untouched)
	printHints(out, c.Hints)
}

func scaled(raw int64, by float64) storage.Bytes { return storage.Bytes(float64(raw) * by) }

// usableBytes is the raw space that can be filled before the first OSD is full.
type usableBytes struct {
	Before storage.Bytes `json:"usable_bytes_before"`
	After  storage.Bytes `json:"usable_bytes_after"`
}

// changeReport is the JSON output for a change.
type changeReport struct {
	*placement.Change
	usableBytes
}

func changeReportOf(c *placement.Change) changeReport {
	return changeReport{c, usableBytes{scaled(c.RawBefore, c.UsableBefore), scaled(c.RawAfter, c.UsableAfter)}}
}
