package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/vdisk/inside"
)

// innerGrowFlags holds the flags that select the partition or LVM volume to grow inside a disk.
type innerGrowFlags struct {
	partition  string
	fileSystem bool
	volume     string // an LVM volume in that partition
}

func (g *innerGrowFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&g.partition, "grow-partition", "", "partition to grow into the new space: a partition number, or \"last\"")
	cmd.Flags().BoolVar(&g.fileSystem, "grow-fs", false,
		"also grow the file system in the --grow-partition, and its LVM logical volume if any; ext4 always works, xfs and btrfs only if this "+
			"machine can mount them")
	cmd.Flags().StringVar(&g.volume, "grow-volume", "", "logical volume to grow, if the partition has several: VOLUME or GROUP/VOLUME")
	_ = cmd.RegisterFlagCompletionFunc("grow-partition", cobra.FixedCompletions([]string{"last"}, cobra.ShellCompDirectiveNoFileComp))
}

// number returns the number of the partition to grow, where 0 means the last partition. It returns false if no partition should grow.
func (g *innerGrowFlags) number() (int, bool, error) {
	switch {
	case g.partition == "" && g.fileSystem:
		return 0, false, fmt.Errorf("--grow-fs requires --grow-partition with a partition number or \"last\"")
	case g.partition == "":
		return 0, false, nil
	case g.partition == "last":
		return 0, true, nil
	}
	n, err := strconv.Atoi(g.partition)
	if err != nil || n < 1 {
		return 0, false, fmt.Errorf(`--grow-partition must be a positive number or "last", not %q`, g.partition)
	}
	return n, true, nil
}

// innerGrowReport describes the changes inside the disk.
type innerGrowReport struct {
	Before *inside.Layout `json:"before"`
	After  *inside.Layout `json:"after"`
	Growth *inside.Growth `json:"file_system,omitempty"`
	Unused int64          `json:"unused_bytes"` // bytes left unused at the end of the disk after growing
	Notes  []string       `json:"notes,omitempty"`

	part   inside.Part
	volume string // the logical volume to grow; "" for the only growable one
}

// plan returns a view of the resized disk, in which an overlay replaces the partition table with one that has the grown partition.
func (g *innerGrowFlags) plan(disk content.Disk, size int64) (content.Disk, *innerGrowReport, error) {
	number, wanted, err := g.number()
	if err != nil || !wanted {
		return disk, nil, err
	}
	r := &innerGrowReport{}
	if r.Before, err = inside.Look(disk); err != nil {
		return nil, nil, err
	}
	overlay := content.NewOverlay(content.Resized(disk, size))
	if r.After, err = inside.GrowPartition(overlay, disk.Size(), number); err != nil {
		return nil, nil, err
	}
	if r.part, err = r.After.Find(number); err != nil {
		return nil, nil, err
	}
	r.Unused, r.Notes = r.After.Unused(), r.After.Notes(r.part)
	if g.fileSystem {
		way, atBoot := inside.WayOf(r.part.Content, fmt.Sprintf("/dev/sdX%d", r.part.Number))
		if way == inside.Never {
			return nil, nil, fmt.Errorf("--grow-fs: partition %d contains %s, which cannot be grown", r.part.Number, r.part.Content)
		}
		r.Growth, r.volume = &inside.Growth{Kind: r.part.Content, Way: way, AtBoot: atBoot}, g.volume
		if way == inside.Nothing {
			r.Growth.Why = fmt.Sprintf("partition %d contains no file system that Holdfast recognizes", r.part.Number)
		}
		if err := r.growGroup(); err != nil {
			return nil, nil, err
		}
	}
	return overlay, r, nil
}

// growGroup updates the report with the logical volume's future size.
func (r *innerGrowReport) growGroup() error {
	group := r.part.Group
	if group == nil {
		return nil
	}
	v, err := group.Pick(r.volume)
	if errors.Is(err, fault.Unsupported) {
		r.Growth.Way, r.Growth.Why = inside.AtBoot, err.Error()
		return nil
	}
	if err != nil {
		return err
	}
	r.Growth.Kind = v.Content + " in lvm2"
	group.Extend(v.Name, r.part.Size)
	return nil
}

// convert extracts the partition to a raw file and grows the file system in that file. It then converts the disk, reading the partition's
// content from the raw file.
func (r *innerGrowReport) convert(ctx context.Context, disk content.Disk, target vdisk.Target, progress vdisk.Progress) (err error) {
	folder, done, err := vdisk.WorkFolder(target.Path)
	if err != nil {
		return err
	}
	defer done()
	work := vdisk.Target{Path: filepath.Join(folder, "partition.img"), Format: vdisk.Raw}
	if err := vdisk.Convert(ctx, content.Section(disk, r.part.Start, r.part.Size), work, progress); err != nil {
		return err
	}
	growth, err := inside.Tool{Run: command.System{}, Volume: r.volume}.GrowFileSystem(ctx, work.Path, r.part)
	if err != nil {
		return err
	}
	r.Growth = &growth
	grown, err := vdisk.Open(work.Path, vdisk.Options{Format: vdisk.Raw})
	if err != nil {
		return err
	}
	defer func() { _ = grown.Close() }()
	return vdisk.Convert(ctx, content.Spliced(disk, r.part.Start, grown), target, progress)
}

func (r *innerGrowReport) print(out io.Writer) {
	size := max(r.Before.Table.DiskSize, r.After.Table.DiskSize)
	fmt.Fprintf(out, "before\n%safter\n%s", r.Before.Picture(size), r.After.Picture(size))
	for _, text := range r.Before.Table.Trouble {
		fmt.Fprintf(out, "mended: %s\n", text)
	}
	printNotes(out, r.Notes)
	g := r.Growth
	switch {
	case g == nil:
	case g.Way == inside.Nothing:
		fmt.Fprintf(out, "not grown: %s; if there is a file system, grow it in the virtual machine with its own tools\n", g.Why)
	case g.Done:
		fmt.Fprintf(out, "%s in partition %d already fills the partition\n", g.Kind, r.part.Number)
	case g.Why == "" && g.Way == inside.Mounted:
		fmt.Fprintf(out,
			"%s in partition %d would be grown using a loop device on this machine; if that is not possible, run this in the virtual machine: %s\n",
			g.Kind, r.part.Number, g.AtBoot)
	case g.AtBoot != "" && (g.Way != inside.InFile || g.Why != ""):
		if g.Why != "" {
			fmt.Fprintf(out, "the file system was not grown on this machine: %s\n", g.Why)
		}
		fmt.Fprintf(out, "next: in the virtual machine, run: %s\n", g.AtBoot)
	}
}
