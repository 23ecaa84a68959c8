package cli

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mattn/go-runewidth"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/holdfast-storage/holdfast/pkg/storage"
	"github.com/holdfast-storage/holdfast/pkg/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/vdisk/content"
)

// conversion holds the flags of `image convert`.
type conversion struct {
	imageOptions
	vdisk.Target
	innerGrowFlags
	consent      overwriteConsent
	format, size string
	dryRun       bool
}

// conversionReport is the JSON output of a conversion. Sizes are in bytes.
type conversionReport struct {
	Source    imageReport `json:"source"`
	Target    string      `json:"target"`
	Format    string      `json:"format"`
	Subformat string      `json:"subformat,omitempty"`
	Size      int64       `json:"size_bytes"`
	FileBytes int64       `json:"file_bytes,omitempty"`
	DryRun    bool        `json:"dry_run"`

	Inside *innerGrowReport `json:"inside,omitempty"`
}

func imageConvert() *cobra.Command {
	var c conversion
	cmd := &cobra.Command{
		Use: "convert SOURCE TARGET", Short: "Convert a virtual disk to another format, and optionally make it larger", Args: cobra.ExactArgs(2),
		Long: "The command only reads SOURCE. TARGET appears when the new file is complete and synced. If the command is interrupted, " +
			"it leaves no file behind.",
		Example: "  holdfast image convert disk.vmdk disk.vdi\n" +
			"  holdfast image convert appliance.ova disk.vdi --size 64GiB --grow-partition last --grow-fs\n" +
			"  holdfast image convert disk.vdi disk.vmdk --subformat streamOptimized",
		RunE: func(cmd *cobra.Command, args []string) error { return c.run(cmd, args[0], args[1]) },
	}
	c.imageOptions.add(cmd)
	c.innerGrowFlags.add(cmd)
	f := cmd.Flags()
	f.StringVar(&c.format, "format", "", "format of the new file: vdi, vmdk or raw (default: from its extension)")
	f.StringVar(&c.Subformat, "subformat", "", "kind of VMDK: monolithicSparse (default) or streamOptimized")
	f.StringVar(&c.size, "size", "",
		"size of the new disk, such as 64GiB, or +10GiB to add to the source's size (default: the same size)")
	c.consent.addFlags(cmd, &c.Overwrite)
	f.BoolVar(&c.dryRun, "dry-run", false, "only show what would be done")
	_ = cmd.RegisterFlagCompletionFunc("format", cobra.FixedCompletions([]string{"vdi", "vmdk", "raw"}, cobra.ShellCompDirectiveNoFileComp))
	_ = cmd.RegisterFlagCompletionFunc("subformat",
		cobra.FixedCompletions([]string{"monolithicSparse", "streamOptimized"}, cobra.ShellCompDirectiveNoFileComp))
	addOutputFlag(cmd)
	return cmd
}

func (c *conversion) run(cmd *cobra.Command, source, target string) (err error) {
	c.Path, c.Target.Format = target, vdisk.Format(c.format)
	if c.format == "" {
		if c.Target.Format, err = formatByName(target); err != nil {
			return err
		}
	}
	return c.with(source, func(i *vdisk.Image) (err error) {
		if c.Size, err = parseSize(c.size, i.Size()); err != nil {
			return err
		}
		for _, part := range slices.Concat(i.Files, i.Parents) {
			if sameFile(part, target) {
				return fmt.Errorf("%s is one of the source files: choose another name for the new disk", target)
			}
		}
		if err := c.consent.confirm(target); err != nil {
			return err
		}
		if err := c.Makeable(i.Size()); err != nil {
			return err
		}
		disk, within, err := c.plan(i, c.Size)
		if err != nil {
			return err
		}
		report, err := c.report(i)
		if err != nil {
			return err
		}
		report.Inside = within
		if !c.dryRun {
			if err := c.writeTarget(cmd, disk, within); err != nil {
				return err
			}
			if info, err := os.Stat(target); err == nil {
				report.FileBytes = info.Size()
			}
		}
		return emit(cmd, report, nil, report.print)
	})
}

// writeTarget writes the new file.
func (c *conversion) writeTarget(cmd *cobra.Command, disk content.Disk, within *innerGrowReport) error {
	bar := newProgressBar(cmd.ErrOrStderr(), "converted")
	defer bar.close()
	if within != nil && within.Growth != nil && within.Growth.Way.Here() {
		return within.convert(cmd.Context(), disk, c.Target, bar.show)
	}
	return vdisk.Convert(cmd.Context(), disk, c.Target, bar.show)
}

func (c *conversion) report(i *vdisk.Image) (conversionReport, error) {
	source, err := reportImage(i)
	return conversionReport{
		Source: source, Target: c.Path, Format: string(c.Target.Format), Subformat: c.Target.Subformat, Size: c.Size, DryRun: c.dryRun,
	}, err
}

func (r conversionReport) print(out io.Writer) {
	verb := "created"
	if r.DryRun {
		verb = "would create"
	}
	fmt.Fprintf(out, "%s %s: format %s, virtual size %s", verb, r.Target, strings.TrimSpace(r.Format+" "+r.Subformat), storage.Bytes(r.Size))
	if r.Size > r.Source.Size {
		fmt.Fprintf(out, " (was %s)", storage.Bytes(r.Source.Size))
	}
	fmt.Fprintf(out, " with %s of data", storage.Bytes(r.Source.Allocated))
	if r.FileBytes > 0 {
		fmt.Fprintf(out, ", file size %s", storage.Bytes(r.FileBytes))
	}
	fmt.Fprintln(out)
	if r.Inside != nil {
		r.Inside.print(out)
	}
	printNotes(out, r.Source.Notes)
}

// imageGrowth is the JSON output of `image grow`. Sizes are in bytes.
type imageGrowth struct {
	Path   string `json:"path"`
	Before int64  `json:"before_bytes"`
	After  int64  `json:"after_bytes"`
	DryRun bool   `json:"dry_run"`
}

func imageGrow() *cobra.Command {
	var o imageOptions
	var sizeText string
	var dryRun bool
	cmd := &cobra.Command{
		Use: "grow FILE --size SIZE", Short: "Make a virtual disk larger, in place",
		Example: "  holdfast image grow disk.vdi --size 64GiB",
		Args:    cobra.ExactArgs(1),
		Long: "The command works on VDI (dynamic, fixed), VMDK (monolithicSparse, monolithicFlat, vmfs) and raw files. No virtual machine may " +
			"use the disk meanwhile. If the command is interrupted, the file contains either the old disk or the larger one; " +
			"repeat the command with the total size. The partitions and file systems on the disk keep their size.",
		RunE: func(cmd *cobra.Command, args []string) error {
			report := imageGrowth{Path: args[0], DryRun: dryRun}
			err := o.with(args[0], func(i *vdisk.Image) (err error) {
				report.Before = i.Size()
				if report.After, err = parseSize(sizeText, i.Size()); err != nil {
					return err
				}
				return i.CanGrow(report.After)
			})
			change := vdisk.Grow
			if dryRun {
				change = vdisk.Growable
			}
			if err == nil {
				err = change(args[0], o.Options, report.After)
			}
			if err != nil {
				return err
			}
			return emit(cmd, report, nil, report.print)
		},
	}
	o.add(cmd)
	cmd.Flags().StringVar(&sizeText, "size", "", "new size of the disk, such as 64GiB, or +10GiB to add to the current size")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would be done")
	_ = cmd.MarkFlagRequired("size")
	addOutputFlag(cmd)
	return cmd
}

func (r imageGrowth) print(out io.Writer) {
	switch {
	case r.Before == r.After:
		fmt.Fprintf(out, "%s already has the size %s\n", r.Path, storage.Bytes(r.Before))
	case r.DryRun:
		fmt.Fprintf(out, "%s would grow from %s to %s (%d bytes)\n", r.Path, storage.Bytes(r.Before), storage.Bytes(r.After), r.After)
	default:
		fmt.Fprintf(out, "%s grew from %s to %s (%d bytes)\n", r.Path, storage.Bytes(r.Before), storage.Bytes(r.After), r.After)
	}
}

// progressBar shows progress on a terminal, redrawing one line in place. It prints nothing if the output is not a terminal.
type progressBar struct {
	out     io.Writer
	verb    string
	shown   bool
	started time.Time

	mu   sync.Mutex
	last time.Time
}

func newProgressBar(out io.Writer, verb string) *progressBar {
	file, ok := out.(*os.File)
	return &progressBar{out: out, verb: verb, started: time.Now(), shown: ok && term.IsTerminal(int(file.Fd())) && os.Getenv("TERM") != "dumb"}
}

// show updates the progress.
func (b *progressBar) show(done, total int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.shown || total == 0 || time.Since(b.last) < redrawInterval && done < total {
		return
	}
	b.last = time.Now()
	took := time.Since(b.started)
	text := fmt.Sprintf("  %s %3d %%  %s of %s", b.verb, done*100/total, storage.Bytes(done), storage.Bytes(total))
	if done > 0 && took > time.Second {
		left := time.Duration(float64(took) * float64(total-done) / float64(done))
		text += fmt.Sprintf("  ETA %s", left.Round(time.Second))
	}
	fmt.Fprintf(b.out, "\r%s", runewidth.FillRight(text, barWidth))
}

// barWidth is the width in cells to which the line is padded, so that it overwrites the previous line.
const barWidth = 70

// close erases the progress line.
func (b *progressBar) close() {
	if b.shown {
		fmt.Fprintf(b.out, "\r%*s\r", barWidth, "")
	}
}
