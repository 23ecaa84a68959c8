package imagecmd

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/diskgrow"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/inspect"
)

// innerGrowFlags holds the flags that select the partition or LVM volume to grow inside a disk.
type innerGrowFlags struct {
	partition  string
	fileSystem bool
	volume     string // an LVM volume in that partition
}

func (g *innerGrowFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&g.partition, "grow-partition", "",
		"partition to grow into the new space: a partition number, or \"last\"; the partitions after it move to the end of the disk")
	cmd.Flags().BoolVar(&g.fileSystem, "grow-fs", false,
		"also grow the file system (and its LVM logical volume, if any) in the partition given by --grow-partition, or on an "+
			"unpartitioned disk; requires Linux, and for xfs, btrfs and LVM also root")
	cmd.Flags().StringVar(&g.volume, "grow-volume", "", "logical volume to grow, if the partition has several: VOLUME or GROUP/VOLUME")
	_ = cmd.RegisterFlagCompletionFunc("grow-partition", cobra.FixedCompletions([]string{"last"}, cobra.ShellCompDirectiveNoFileComp))
}

func (g *innerGrowFlags) wanted() bool { return g.partition != "" || g.fileSystem }

// request returns the request for a disk of size bytes.
func (g *innerGrowFlags) request(size int64) (r diskgrow.Request, err error) {
	r = diskgrow.Request{Size: size, GrowPartition: g.partition != "", GrowFS: g.fileSystem, Volume: g.volume}
	if g.partition == "" || g.partition == "last" {
		return r, nil
	}
	if r.Partition, err = strconv.Atoi(g.partition); err != nil || r.Partition < 1 {
		return r, fmt.Errorf(`--grow-partition must be a positive number or "last", not %q`, g.partition)
	}
	return r, nil
}

// plan returns the partition and file system changes for converting a disk to size bytes, or nil if none are needed.
func (g *innerGrowFlags) plan(disk *vdisk.Image, size int64) (*diskgrow.Plan, error) {
	if err := diskgrow.CheckFinished(disk, disk.Path); err != nil || !g.wanted() && size >= disk.Size() {
		return nil, err
	}
	r, err := g.request(size)
	if err != nil {
		return nil, err
	}
	return diskgrow.New(disk, r)
}

// parseDiskSize is like parseSize, but rounds up to whole sectors. It returns a note if it rounded, and a note if qemu-img would interpret
// the unit differently.
func parseDiskSize(text string, now int64) (size int64, notes []string, err error) {
	const sector = 512
	if size, err = parseSize(text, now); err != nil {
		return 0, nil, err
	}
	if strings.TrimRight(text, "KMGTkmgt") != text {
		notes = append(notes, fmt.Sprintf("--size %[1]s is taken as %[2]sB; for the binary unit that qemu-img uses, write %[2]siB",
			text, strings.ToUpper(text)))
	}
	if size%sector != 0 {
		size += sector - size%sector
		notes = append(notes, fmt.Sprintf("--size %s is rounded up to %d bytes, a whole number of sectors", text, size))
	}
	return size, notes, nil
}

// sparseLimitNotes returns a note if a disk of size bytes could not be filled, because it is a sparse VMDK.
func sparseLimitNotes(subformat string, size int64) []string {
	if subformat != "monolithicSparse" || size <= int64(2*storage.TiB) {
		return nil
	}
	return []string{"a monolithicSparse VMDK can store at most 2 TiB of data, so this disk cannot be filled: " +
		"convert it with --subformat monolithicFlat, or to VDI or qcow2"}
}

func printInnerPlan(out io.Writer, p *diskgrow.Plan) {
	size := max(p.Before.Table.DiskSize, p.After.Table.DiskSize)
	fmt.Fprintf(out, "before\n%safter\n%s", p.Before.Picture(size), p.After.Picture(size))
	for _, m := range p.Moves {
		fmt.Fprintf(out, "move: partition %d from %s to %s\n", m.Number, storage.Bytes(m.From), storage.Bytes(m.To))
	}
	for _, text := range p.Before.Table.Trouble {
		fmt.Fprintf(out, "repaired: %s\n", text)
	}
	PrintNotes(out, p.Notes)
	g := p.Growth
	switch {
	case g == nil:
	case g.Way == inspect.Nothing || g.Way == inspect.Never:
		fmt.Fprintf(out, "not grown: %s; if there is a file system, grow it in the virtual machine with its own tools\n", g.Why)
	case g.Done && p.Part.Number == 0:
		fmt.Fprintf(out, "%s fills the disk\n", g.Kind)
	case g.Done:
		fmt.Fprintf(out, "%s in %s fills the partition\n", g.Kind, p.Part)
	case g.Why == "" && g.Way == inspect.Mounted:
		fmt.Fprintf(out,
			"%s in %s would be grown using a loop device on this machine; if that is not possible, run this in the virtual machine: %s\n",
			g.Kind, p.Part, g.AtBoot)
	case g.AtBoot != "" && (g.Way != inspect.InFile || g.Why != ""):
		if g.Why != "" {
			fmt.Fprintf(out, "the file system was not grown on this machine: %s\n", g.Why)
		}
		fmt.Fprintf(out, "next: in the virtual machine, run: %s\n", g.AtBoot)
	}
}
