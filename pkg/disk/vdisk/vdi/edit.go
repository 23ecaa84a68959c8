package vdi

import (
	"crypto/rand"
	"fmt"
	"io"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// Editor reads and writes the disk of a dynamic or fixed image in place. A new block enters the stored map only in Sync, after its content
// is durable. After a crash the image is valid, and each sector written since the last Sync has its old or its new content. Writes must not
// run concurrently with other calls.
type Editor struct {
	*Image
	g       *growth
	unused  []uint32 // unreferenced file blocks below `next`, left by a crash
	next    uint32
	added   []int // map entries that are not stored yet
	renewed bool  // the modification UUID has been changed
}

// borrowed is a file that its owner closes.
type borrowed struct{ io.ReaderAt }

func (borrowed) Close() error { return nil }

// Edit opens an image file of length bytes for writing. The caller closes the file.
func Edit(file content.Editable, length int64) (*Editor, error) {
	i, err := Open(borrowed{file}, length)
	if err != nil {
		return nil, err
	}
	if i.Type != Dynamic && i.Type != Fixed {
		return nil, fault.New(fault.Unsupported, "a differencing image cannot be changed in place: use `holdfast image convert`")
	}
	if damage, _ := i.Check(1); len(damage) > 0 {
		return nil, fault.New(fault.Precondition, "the image is damaged, and changing it might make that worse: %s", damage[0])
	}
	e := &Editor{Image: i, g: &growth{file: file, length: length, h: &i.Header, blocks: i.blocks}}
	e.next = e.g.next()
	used := make([]bool, e.next)
	for _, entry := range i.blocks {
		if entry < firstSpecialEntry {
			used[entry] = true
		}
	}
	for n := range e.next {
		if !used[n] {
			e.unused = append(e.unused, n)
		}
	}
	return e, nil
}

// WriteAt writes to the disk. The first write changes the modification UUID, as VirtualBox does.
func (e *Editor) WriteAt(p []byte, off int64) (int, error) {
	if off < 0 || off+int64(len(p)) > e.Size() {
		return 0, fault.New(fault.Range, "%d bytes at offset %d are outside the disk of %d bytes", len(p), off, e.Size())
	}
	if !e.renewed {
		_, _ = rand.Read(e.Modified[10:]) // never fails; the earlier bytes, with the UUID's version and variant, are kept
		if err := e.g.writeHeader(&e.Header); err != nil {
			return 0, err
		}
		e.renewed = true
	}
	size, done := int64(e.BlockSize), 0
	for done < len(p) {
		number, inside := int((off+int64(done))/size), (off+int64(done))%size
		part := p[done:min(int64(len(p)), int64(done)+size-inside)]
		if e.blocks[number] >= firstSpecialEntry {
			if err := e.allocate(number); err != nil {
				return done, fmt.Errorf("allocate block %d: %w", number, err)
			}
		}
		at := e.blockAt(e.blocks[number]) + inside
		if _, err := e.g.file.WriteAt(part, at); err != nil {
			return done, err
		}
		e.length = max(e.length, at+int64(len(part)))
		done += len(part)
	}
	return done, nil
}

// allocate maps a block of the disk to a block of the file that contains zeros.
func (e *Editor) allocate(number int) error {
	entry := e.next
	if len(e.unused) > 0 {
		entry, e.unused = e.unused[0], e.unused[1:]
	}
	at, end := e.blockAt(entry), e.blockAt(entry+1)
	if at < e.length {
		if _, err := e.g.file.WriteAt(make([]byte, end-at), at); err != nil {
			return err
		}
	} else if err := e.g.file.Truncate(end); err != nil {
		return err
	}
	e.length, e.next = max(e.length, end), max(e.next, entry+1)
	e.blocks[number], e.added = entry, append(e.added, number)
	return nil
}

// Sync makes all writes durable. The header's count is stored before the map, because other programs allocate at that count.
func (e *Editor) Sync() error {
	if err := e.g.sync(); err != nil || len(e.added) == 0 {
		return err
	}
	e.Allocated = min(e.next, e.Blocks)
	if err := e.g.writeHeader(&e.Header); err != nil {
		return err
	}
	for _, n := range e.added {
		if err := e.g.writeMap(&e.Header, n, n+1); err != nil {
			return err
		}
	}
	e.added = nil
	return e.g.sync()
}
