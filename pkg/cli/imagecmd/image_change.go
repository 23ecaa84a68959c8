package imagecmd

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/diskgrow"
)

// conversion holds the flags of `image convert`.
type conversion struct {
	imageOptions
	vdisk.Target
	innerGrowFlags
	consent      console.OverwriteConsent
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

	Inside *diskgrow.Plan `json:"inside,omitempty"`
	Notes  []string       `json:"notes,omitempty"`
}

func imageConvert() *cobra.Command {
	var c conversion
	cmd := &cobra.Command{
		Use: "convert SOURCE TARGET", Short: "Convert a virtual disk to another format, and optionally resize it", Args: cobra.ExactArgs(2),
		Long: "The command only reads SOURCE. TARGET appears when the new file is complete and synced. If the command is killed, " +
			"it may leave a hidden temporary file, which the next conversion to TARGET removes.\n\n" +
			"TARGET may be an unused block device. The command then shows what is on the device, " +
			"and overwrites it only with --token.",
		Example: "  holdfast image convert disk.vmdk disk.vdi\n" +
			"  holdfast image convert appliance.ova disk.vdi --size 64GiB --grow-partition last --grow-fs\n" +
			"  holdfast image convert disk.vdi disk.vmdk --subformat streamOptimized",
		RunE: func(cmd *cobra.Command, args []string) error { return c.run(cmd, args[0], args[1]) },
	}
	c.imageOptions.add(cmd)
	c.innerGrowFlags.add(cmd)
	AddAsIsFlag(cmd)
	f := cmd.Flags()
	addFormatFlags(cmd, &c.format, &c.Subformat)
	f.StringVar(&c.size, "size", "",
		"size of the new disk, such as 64GiB, or +10GiB to add to the source's size; a smaller size may only remove space after the last "+
			"partition (default: the same size)")
	c.consent.AddFlags(cmd, &c.Overwrite)
	f.BoolVar(&c.dryRun, "dry-run", false, "only show what would be done")
	console.AddOutputFlag(cmd)
	return cmd
}

func (c *conversion) run(cmd *cobra.Command, source, target string) (err error) {
	if err := c.setTarget(target); err != nil {
		return err
	}
	return c.with(source, func(i *vdisk.Image) (err error) {
		var notes []string
		if c.Size, notes, err = parseDiskSize(c.size, i.Size()); err != nil {
			return err
		}
		if err := RequireCurrent(cmd, i, c.Size); err != nil {
			return err
		}
		c.Source = i
		onTarget, err := c.confirmTarget(cmd, i)
		if err != nil {
			return err
		}
		if err := c.Makeable(cmp.Or(c.Size, i.Size())); err != nil { // c.plan validates shrinking
			return err
		}
		within, err := c.plan(i, c.Size)
		if err != nil {
			return err
		}
		report, err := c.report(i)
		if err != nil {
			return err
		}
		notes = append(notes, sparseLimitNotes(c.Subformat, c.Size)...)
		report.Inside, report.Notes = within, notes
		report.Source.Notes = append(report.Source.Notes, onTarget...)
		if !c.dryRun {
			if err := c.writeTarget(cmd, i, within); err != nil {
				return err
			}
			if info, err := os.Stat(cmp.Or(c.DataFile(), target)); err == nil {
				report.FileBytes = info.Size()
			}
		}
		return console.Emit(cmd, report, nil, report.print)
	})
}

// writeTarget writes the new file.
func (c *conversion) writeTarget(cmd *cobra.Command, disk content.Disk, within *diskgrow.Plan) error {
	bar := console.NewProgressBar(cmd.ErrOrStderr(), "converted")
	defer bar.Close()
	write := func(disk content.Disk) error { return vdisk.Convert(cmd.Context(), disk, c.Target, bar.Show) }
	if within != nil {
		return within.WithDisk(cmd.Context(), c.Path, bar.Show, write)
	}
	return write(disk)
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
	if r.Size != r.Source.Size {
		fmt.Fprintf(out, " (was %s)", storage.Bytes(r.Source.Size))
	}
	fmt.Fprintf(out, " with %s of data", storage.Bytes(r.Source.Allocated))
	if r.FileBytes > 0 {
		fmt.Fprintf(out, ", file size %s", storage.Bytes(r.FileBytes))
	}
	fmt.Fprintln(out)
	if r.Inside != nil {
		printInnerPlan(out, r.Inside)
	}
	PrintNotes(out, r.Notes)
	PrintNotes(out, r.Source.Notes)
	printNotConverted(out, r.Source)
}
