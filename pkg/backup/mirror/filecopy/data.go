package filecopy

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/content"
	"github.com/holdfast-storage/holdfast/pkg/ceph/filetree"
)

// block is the unit in which the two versions of a file are compared.
const block = 16 << 10

// visitFile sends the blocks of a regular file that differ from the base's, or from zeros.
func (w *walker) visitFile(ctx context.Context, p pair) error {
	w.digest.add(p.path, p.attributes, p.Size, "")
	w.summary.Space += content.Cost(0, p.Size)
	start, finish := w.offset, w.offset+p.Size+1
	isUnchanged := p.old != nil && p.old.Inode == p.Inode && p.old.Size == p.Size && p.old.Modified == p.Modified &&
		p.old.Changed == p.Changed && !w.wasWritten(p.Inode)
	isResumed := start <= w.from
	if finish <= w.from || isUnchanged && !p.differs && !isResumed {
		w.offset = finish
		return nil
	}
	opening, isOpen := step{Do: patch, Reached: start, Name: []byte(p.Name), Size: p.Size}, false
	open := func() error {
		if isOpen {
			return nil
		}
		isOpen = true
		return w.sendAlways(opening)
	}
	var err error
	if !p.canReuse() && !isResumed {
		opening.Do = create
	}
	if !p.canReuse() || p.differs || p.old.Size != p.Size || isResumed {
		err = open()
	}
	if err == nil && !isUnchanged {
		err = w.compare(ctx, p, max(w.from, start)-start, func(offset uint64, data []byte) error {
			if err := open(); err != nil {
				return err
			}
			w.offset = start + offset + uint64(len(data))
			return w.send(step{Do: write, Offset: offset, Length: len(data), data: data})
		})
	}
	w.offset = finish
	if err != nil || !isOpen {
		return err
	}
	return w.send(step{Do: closeFile, Attributes: p.attributes})
}

// compare calls fn with each run of blocks that differs, from an offset on.
func (w *walker) compare(ctx context.Context, p pair, from uint64, fn func(offset uint64, data []byte) error) (err error) {
	if from >= p.Size {
		return nil
	}
	var files [2]filetree.File
	for i, dir := range []string{w.root, w.base} {
		if i == 0 || p.canReuse() {
			if files[i], err = w.tree.Open(path.Join(dir, p.path), os.O_RDONLY); err != nil {
				return err
			}
			defer files[i].Close()
		}
	}
	for offset := from; offset < p.Size; offset += maxData {
		length := int(min(maxData, p.Size-offset))
		for i, file := range files {
			w.buffers[i] = slices.Grow(w.buffers[i][:0], length)[:length]
			if err := cmp.Or(ctx.Err(), readPadded(file, w.buffers[i], offset)); err != nil {
				return err
			}
		}
		now, before := w.buffers[0], w.buffers[1]
		differs := func(at int) bool {
			return !bytes.Equal(now[at:min(at+block, length)], before[at:min(at+block, length)])
		}
		for first := 0; first < length; first += block {
			last := first
			for last < length && differs(last) {
				last = min(last+block, length)
			}
			if last > first {
				if err := fn(offset+uint64(first), now[first:last]); err != nil {
					return err
				}
			}
			first = last
		}
	}
	return nil
}

// readPadded reads zeros beyond the end, and from a nil file.
func readPadded(file filetree.File, into []byte, offset uint64) error {
	for file != nil && len(into) > 0 {
		n, err := file.ReadAt(into, int64(offset))
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		into, offset = into[n:], offset+uint64(n)
		if n == 0 {
			break
		}
	}
	clear(into)
	return nil
}
