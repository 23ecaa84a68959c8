// Package inspect inspects the partitions of a virtual disk and their contents, and grows partitions and file systems. Partitions are
// changed in an overlay of the disk. File systems are grown by their own tools, in a raw file.
package inspect

import (
	"errors"
	"fmt"
	"strings"

	"github.com/mattn/go-runewidth"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/partition/edit"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// Part is a partition and its content.
type Part struct {
	edit.Partition
	Content string `json:"content,omitempty"` // "ext4", "xfs", "swap", "lvm2", ...; "" is empty or not known
	Label   string `json:"label,omitempty"`
	Group   *Group `json:"group,omitempty"` // for lvm2, if its metadata can be read
}

// Layout describes the contents of a disk. Without a partition table, Whole is the content type of the disk itself.
type Layout struct {
	Table edit.Table `json:"table"`
	Parts []Part     `json:"partitions"`
	Whole string     `json:"whole,omitempty"`
	// Lost is the content type at the offset 1 MiB of a disk without a partition table. Content at that offset suggests a first partition
	// whose table was lost.
	Lost string `json:"lost_partition,omitempty"`
}

// Look reads the partition table and probes each partition.
func Look(disk content.Disk) (*Layout, error) {
	if err := CheckFinished(disk); err != nil {
		return nil, err
	}
	table, err := edit.Read(disk, disk.Size())
	if err != nil || len(table.Partitions) == 0 {
		// The boot sector of NTFS or FAT can look like an empty or damaged MBR.
		if l, wholeErr := lookAtWhole(disk); errors.Is(err, fault.NotFound) || wholeErr == nil && hasBootSector(l.Whole) {
			return l, wholeErr
		}
	}
	if err != nil {
		return nil, err
	}
	l := &Layout{Table: *table, Parts: []Part{}}
	for _, p := range table.Partitions {
		part, err := lookAtPart(disk, p)
		if err != nil {
			return nil, fmt.Errorf("inspect partition %d: %w", p.Number, err)
		}
		l.Parts = append(l.Parts, part)
	}
	return l, nil
}

func lookAtPart(disk content.Disk, p edit.Partition) (part Part, err error) {
	part.Partition = p
	if p.Extended {
		return part, nil
	}
	if part.Content, part.Label, err = probe(disk, p.Start, p.Size); part.Content == "lvm2" {
		part.Group, _ = ReadGroup(content.Section(disk, p.Start, p.Size)) // on error the group is not shown
	}
	return part, err
}

// lookAtWhole describes a disk that has no partition table.
func lookAtWhole(disk content.Disk) (*Layout, error) {
	l := &Layout{Table: edit.Table{DiskSize: disk.Size()}, Parts: []Part{}}
	found, displaced, err := identify(disk, 0, disk.Size())
	if displaced {
		l.Lost = found.Kind
	} else {
		l.Whole = found.Kind
	}
	return l, err
}

// WholePart describes a disk without a partition table as a partition with the number 0.
func WholePart(disk content.Disk) (Part, error) {
	return lookAtPart(disk, edit.Partition{Size: disk.Size()})
}

// String returns "partition 2", or "the disk" for the result of WholePart.
func (p Part) String() string {
	if p.Number == 0 {
		return "the disk"
	}
	return fmt.Sprintf("partition %d", p.Number)
}

// Device returns a pattern for the partition's name inside the virtual machine.
func (p Part) Device() string {
	if p.Number == 0 {
		return "/dev/sdX"
	}
	return fmt.Sprintf("/dev/sdX%d", p.Number)
}

// Find returns the partition with the given number. Number 0 selects the last partition that is not an extended partition.
func (l *Layout) Find(number int) (Part, error) {
	p, err := l.Table.Find(number)
	if err != nil {
		return Part{}, err
	}
	for _, part := range l.Parts {
		if part.Number == p.Number {
			return part, nil
		}
	}
	return Part{}, fault.New(fault.NotFound, "partition %d does not exist", number)
}

// pictureWidth is the width of the bar that Picture draws, in cells.
const pictureWidth = 72

// Picture draws the disk as a bar that is scaled to size bytes, and a line for each partition.
func (l *Layout) Picture(size int64) string {
	var b strings.Builder
	cells := func(bytes int64) int { return int(float64(bytes) / float64(size) * pictureWidth) }
	at := 0
	for _, p := range l.Parts {
		if p.Logical {
			continue // inside its extended partition
		}
		begin, end := cells(p.Start), max(cells(p.End()), cells(p.Start)+2)
		if begin > at {
			b.WriteString(strings.Repeat("·", begin-at))
		}
		begin = max(begin, at)
		text := fmt.Sprint(p.Number)
		if p.Content != "" {
			text += " " + p.Content
		}
		width := max(1, end-begin-2)
		b.WriteString("[" + runewidth.FillRight(runewidth.Truncate(text, width, ""), width) + "]")
		at = begin + width + 2
	}
	if end := cells(l.Table.DiskSize); end > at {
		b.WriteString(strings.Repeat("·", end-at))
	}
	fmt.Fprintf(&b, "  %s\n", storage.Bytes(l.Table.DiskSize))
	for _, p := range l.Parts {
		fmt.Fprintf(&b, "%3d  %-10s at %-10s %s\n", p.Number, storage.Bytes(p.Size), storage.Bytes(p.Start), p.describe())
		if p.Group != nil {
			p.Group.draw(&b)
		}
	}
	if l.Lost != "" {
		fmt.Fprintf(&b, "     no partition table, but %s starts at 1 MiB: the table was probably lost\n", l.Lost)
	} else if len(l.Parts) == 0 {
		fmt.Fprintf(&b, "     no partitions%s\n", map[bool]string{true: ": " + l.Whole + " on the whole disk"}[l.Whole != ""])
	}
	return b.String()
}

// draw adds a line for each logical volume.
func (g *Group) draw(b *strings.Builder) {
	for _, v := range g.Volumes {
		fmt.Fprintf(b, "       %-10s %s/%s %s\n", storage.Bytes(v.Size), g.Name, v.Name, v.Content)
	}
	if g.Free > 0 {
		fmt.Fprintf(b, "       %-10s free in %s\n", storage.Bytes(g.Free), g.Name)
	}
}

func (p Part) describe() string {
	words := []string{p.Content}
	switch {
	case p.Extended:
		words = []string{"container of logical partitions"}
	case p.Content == "":
		words = []string{"type " + p.Type}
	}
	for _, text := range []string{p.Name, p.Label} {
		if text != "" {
			words = append(words, fmt.Sprintf("%q", text))
		}
	}
	if p.Boot {
		words = append(words, "boot")
	}
	return strings.Join(words, " ")
}
