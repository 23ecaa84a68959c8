package vdisk

import (
	"fmt"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/osfile"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/transfer"
)

// Room compares the maximum size of a Partial and its target with the file system's free space.
type Room struct {
	partial *Partial
	target  Target
	data    grains
	before  grains // the data that was already copied
}

var _ transfer.Room = (*Room)(nil)

// Room returns the space check for the copy and its target.
func (p *Partial) Room(target Target) *Room { return &Room{partial: p, target: target} }

// Add implements transfer.Room.
func (r *Room) Add(s content.Span) {
	r.data.add(s)
	if mark := r.partial.state.Mark.UpTo; s.Offset < mark {
		r.before.add(content.Clip(s, mark))
	}
}

// Check implements transfer.Room, and must be called after Start. It returns fault.Exhausted if space is short. A file system that does not
// report its free space passes.
func (r *Room) Check() error {
	if err := r.target.Check(r.partial.state.Size); err != nil {
		return err
	}
	sweepParts(r.target.Path)
	info, err := r.partial.file.Stat()
	if err != nil {
		return err
	}
	n := r.need(osfile.Usage(info), osfile.CanClone(r.partial.file.File))
	if free, known := osfile.FreeSpace(filepath.Dir(r.partial.file.Name())); known && n.both() > free {
		return r.refuse(n, free)
	}
	return nil
}

// need is the additional space that the two files may take, in bytes.
type need struct{ copy, target int64 }

func (n need) both() int64 { return n.copy + n.target }

// need computes the additional space needed for the copy and for the target. The taken argument is the number of bytes that the copy
// already occupies. If shared is true, an uncompressed target shares the copy's blocks. On a compressing file system, the copy occupies
// less space than the size of its data.
func (r *Room) need(taken int64, shared bool) need {
	n := need{copy: max(0, r.data.bytes-max(taken, r.before.bytes))}
	if r.partial.canRename(r.target) {
		return n
	}
	n.target = tables(r.target.Size)
	if r.target.Format == QCOW2 {
		n.target += r.data.bytes / grain * 2 // the refcounts
	}
	switch {
	case r.target.Subformat == "streamOptimized":
		n.target += r.data.bytes + r.data.bytes/128 // the overhead for incompressible data: a grain's marker and sector padding
	case !shared:
		n.target += r.data.bytes
	}
	return n
}

func (r *Room) refuse(n need, free int64) error {
	text := fmt.Sprintf("the file system of %s has %s free, and up to %s are needed",
		r.target.Path, storage.Bytes(free), storage.Bytes(n.both()))
	if n.target > 0 && n.copy > 0 {
		text += fmt.Sprintf(", including %s for the intermediate raw disk", storage.Bytes(n.copy))
	}
	if r.partial.state.Mark.UpTo > 0 {
		text += ": free some space there and repeat the command"
	} else {
		text += ": free some space there, or use another directory"
	}
	switch {
	case n.target > 0 && n.copy == 0:
		text += "; --format raw needs no additional space, and `holdfast image convert` can create the file elsewhere"
	case n.target > 0 && n.copy <= free:
		text += fmt.Sprintf("; --format raw needs %s, and `holdfast image convert` can create the file elsewhere", storage.Bytes(n.copy))
	}
	return fault.New(fault.Exhausted, "%s; use --ignore-room to start anyway, since zeros and compressed data may need less space", text)
}

// tables is an upper bound for a format's metadata: VMDK's two tables of 4 bytes per grain, a header and a descriptor.
func tables(size int64) int64 { return size/grain*8 + 2<<20 }

// grain is the largest allocation unit of any format, in bytes. It is VMDK's unit; raw files and VDI use smaller units.
const grain = 64 << 10

// grains adds up the sizes of the grains (allocation units) that contain data.
type grains struct {
	bytes int64
	upTo  int64 // everything before this offset was counted
}

// add counts a span. Spans come in order, and may be repeated.
func (g *grains) add(s content.Span) {
	begin, end := max(g.upTo, s.Offset/grain*grain), (s.End()+grain-1)/grain*grain
	if end > begin {
		g.bytes += end - begin
		g.upTo = end
	}
}
