package web

import (
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
)

// columns is the SVG drawing of a layout. As in Layout.Picture, disks are columns, and slices are bands with the lowest at the bottom.
// Lengths are SVG units.
type columns struct {
	Layout layout.Layout
	Width  int
	Disks  []column
	Slices []sliceLegend
	Unused storage.Bytes
}

type column struct {
	X, Y, Height int
	Name, Size   string
	Mark         string // "new", "bad" or ""
	Bands        []band
}

type band struct {
	Y, Height int
	Class     string
	Label     string // "" if the band is too thin for a label
}

type sliceLegend struct {
	layout.Slice
	Number int
	Class  string
}

// The template pictures.html uses the same lengths as these constants.
const (
	columnPitch    = 84
	columnsTop     = 20
	columnsHeight  = 170
	minLabelHeight = 16
	maxNameRunes   = 10
	sliceColours   = 4
)

func largestDisk(l layout.Layout) (size storage.Bytes) {
	for _, d := range l.Disks {
		size = max(size, d.Size)
	}
	return size
}

func sliceClass(index int) string { return "slice" + string(rune('1'+index%sliceColours)) }

// columns draws a layout. A disk whose size equals scale gets the full height.
func (v disksView) columns(l layout.Layout, node agentapi.Node, scale storage.Bytes, added []string) columns {
	c := columns{Layout: l, Width: max(1, len(l.Disks)) * columnPitch}
	top := func(size storage.Bytes) int {
		return columnsTop + columnsHeight - int(columnsHeight*float64(size)/float64(max(scale, 1))+0.5)
	}
	for i, s := range l.Slices {
		c.Slices = append(c.Slices, sliceLegend{s, i + 1, sliceClass(i)})
	}
	for i, d := range l.Disks {
		col := column{X: i * columnPitch, Y: top(d.Size), Height: top(0) - top(d.Size), Name: d.ID, Size: d.Size.Decimal()}
		if disk, found := node.Disk(d.ID); found {
			if tone, _ := v.diskTone(node, disk); tone == bad {
				col.Mark = bad
			}
			col.Name = diskTitle(disk)
		}
		if name := []rune(col.Name); len(name) > maxNameRunes {
			col.Name = "…" + strings.TrimSpace(string(name[len(name)-maxNameRunes+1:])) // serial numbers differ at the end
		}
		if slices.Contains(added, d.ID) {
			col.Mark = "new"
		}
		var offset storage.Bytes
		add := func(class string, size storage.Bytes) {
			b := band{Y: top(offset + size), Height: top(offset) - top(offset+size), Class: class}
			offset += size
			if b.Height >= minLabelHeight {
				b.Label = size.Decimal()
			}
			col.Bands = append(col.Bands, b)
		}
		for j, s := range l.Slices {
			if slices.Contains(s.Members, d.ID) {
				add(sliceClass(j), s.Size)
			}
		}
		if free := l.Free(d); free > 0 {
			add("unusable", free)
			c.Unused += free
		}
		c.Disks = append(c.Disks, col)
	}
	return c
}
