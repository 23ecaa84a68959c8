package imagecmd

import (
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/diskgrow"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/inspect"
)

// imageGrowth is the JSON output of `image grow`. Sizes are in bytes.
type imageGrowth struct {
	Path    string         `json:"path"`
	Before  int64          `json:"before_bytes"`
	After   int64          `json:"after_bytes"`
	DryRun  bool           `json:"dry_run"`
	Resumed bool           `json:"resumed,omitempty"`
	Token   string         `json:"token,omitempty"` // only in a dry run that moves partitions
	Inside  *diskgrow.Plan `json:"inside,omitempty"`
	Notes   []string       `json:"notes,omitempty"`
}

// imageGrowFlags holds the flags of `image grow`.
type imageGrowFlags struct {
	imageOptions
	innerGrowFlags
	size, token string
	dryRun      bool
}

func imageGrow() *cobra.Command {
	var g imageGrowFlags
	cmd := &cobra.Command{
		Use: "grow FILE --size SIZE", Short: "Make a virtual disk larger, in place",
		Example: "  holdfast image grow disk.vdi --size 64GiB\n" +
			"  holdfast image grow disk.vdi --size 64GiB --grow-partition 1 --grow-fs --dry-run",
		Args: cobra.ExactArgs(1),
		Long: "The command works on VDI (dynamic, fixed), VMDK (monolithicSparse, monolithicFlat, vmfs) and raw files. No virtual machine may " +
			"use the disk meanwhile. Partitions and file systems keep their size, unless you use --grow-partition or --grow-fs. Moving " +
			"partitions needs a confirmation, or the token that --dry-run prints.\n\nIf the command is interrupted, " +
			"repeat it with the total size (not an increment) before you use " +
			"the disk, and keep the file FILE.holdfast-journal until then.",
		RunE: func(cmd *cobra.Command, args []string) error {
			report, grow := imageGrowth{Path: args[0], DryRun: g.dryRun}, g.growDisk
			if g.wanted() || diskgrow.HasJournal(args[0]) {
				grow = func(r *imageGrowth) error { return g.growInside(cmd, r) }
			}
			if err := grow(&report); err != nil {
				return err
			}
			if report.After > report.Before {
				_ = g.with(args[0], func(i *vdisk.Image) error { // the disk has grown, even if it cannot be opened again
					report.Notes = append(report.Notes, sparseLimitNotes(i.Subformat, report.After)...)
					return nil
				})
			}
			return console.Emit(cmd, report, nil, report.print)
		},
	}
	g.imageOptions.add(cmd)
	g.innerGrowFlags.add(cmd)
	cmd.Flags().StringVar(&g.size, "size", "", "new size of the disk, such as 64GiB, or +10GiB to add to the current size")
	cmd.Flags().StringVar(&g.token, "token", "", console.TokenUsage)
	cmd.Flags().BoolVar(&g.dryRun, "dry-run", false, "only show what would be done")
	_ = cmd.MarkFlagRequired("size")
	console.AddOutputFlag(cmd)
	return cmd
}

// growDisk enlarges the disk and leaves its content as it is.
func (g *imageGrowFlags) growDisk(r *imageGrowth) error {
	err := g.with(r.Path, func(i *vdisk.Image) (err error) {
		r.Before = i.Size()
		if r.After, r.Notes, err = parseDiskSize(g.size, i.Size()); err != nil {
			return err
		}
		if err := i.CanGrow(r.After); err != nil {
			return err
		}
		if err := inspect.CheckComplete(i, 0); err != nil { // afterwards, zeros hide the missing part from `image check`
			r.Notes = append(r.Notes, fmt.Sprintf("%s: before the growth, %v. The missing part reads as zeros", i.Path, err))
		}
		return diskgrow.CheckFinished(i, i.Path)
	})
	switch {
	case err != nil:
		return err
	case g.dryRun:
		return vdisk.Growable(r.Path, g.Options, r.After)
	}
	return vdisk.Grow(r.Path, g.Options, r.After)
}

// growInside enlarges the disk, and also a partition or file system on it.
func (g *imageGrowFlags) growInside(cmd *cobra.Command, r *imageGrowth) error {
	bar := console.NewProgressBar(cmd.ErrOrStderr(), "copied")
	defer bar.Close()
	g.Format = vdisk.Format(g.from)
	result, err := diskgrow.InPlace{
		Path: r.Path, Options: g.Options, DryRun: g.dryRun, Progress: bar.Show,
		Request: func(was int64) (request diskgrow.Request, err error) {
			if r.After, r.Notes, err = parseDiskSize(g.size, was); err != nil {
				return request, err
			}
			return g.request(r.After)
		},
		Approve: func(p *diskgrow.Plan) error { return g.approve(cmd, r.Path, p) },
	}.Run(cmd.Context())
	r.Before, r.Inside, r.Resumed = result.Was, result.Plan, result.Resumed
	if err == nil && g.dryRun && r.Inside != nil {
		r.Token = moveToken(r.Path, r.Inside)
	}
	return err
}

// moveToken returns the token that confirms a plan's partition moves, or "" if no partition moves. The token stays valid after an
// interrupted attempt.
func moveToken(path string, p *diskgrow.Plan) string {
	if len(p.Moves) == 0 {
		return ""
	}
	return console.TokenOf([]string{filepath.Base(path), fmt.Sprint(p.Before.Table.Partitions, p.After.Table.Partitions,
		p.After.Table.DiskSize)})
}

func (g *imageGrowFlags) approve(cmd *cobra.Command, path string, p *diskgrow.Plan) error {
	token := moveToken(path, p)
	switch {
	case token == "" || token == g.token:
		return nil
	case g.token != "":
		return fault.New(fault.Denied,
			"the token %q does not match the planned partition moves: review them with --dry-run, which prints the token", g.token)
	case console.IsInteractive(cmd):
		printInnerPlan(cmd.OutOrStdout(), p)
		fmt.Fprintln(cmd.ErrOrStderr(), "This moves partitions in place: make a backup first.")
		if console.AskToType(cmd, filepath.Base(path)) {
			return nil
		}
	}
	return fault.New(fault.Precondition, "this would move partitions in place: check the moves with --dry-run and make a backup, then repeat "+
		"the command with --token %s", shell.Quote(token))
}

func (r imageGrowth) print(out io.Writer) {
	switch {
	case r.Resumed && r.DryRun:
		fmt.Fprintf(out, "would finish the interrupted growth of %s to %s\n", r.Path, storage.Bytes(r.After))
	case r.Resumed:
		fmt.Fprintf(out,
			"finished the interrupted growth of %s to %s; the notes that the dry run printed still apply\n", r.Path, storage.Bytes(r.After))
	case r.Before == r.After:
		fmt.Fprintf(out, "%s already has the size %s\n", r.Path, storage.Bytes(r.Before))
	case r.DryRun:
		fmt.Fprintf(out, "%s would grow from %s to %s (%d bytes)\n", r.Path, storage.Bytes(r.Before), storage.Bytes(r.After), r.After)
	default:
		fmt.Fprintf(out, "%s grew from %s to %s (%d bytes)\n", r.Path, storage.Bytes(r.Before), storage.Bytes(r.After), r.After)
	}
	if r.Inside != nil {
		printInnerPlan(out, r.Inside)
	}
	PrintNotes(out, r.Notes)
	if r.Token != "" {
		fmt.Fprintf(out, "next: make a backup, then repeat the command with --token %s and without --dry-run\n", shell.Quote(r.Token))
	}
}
