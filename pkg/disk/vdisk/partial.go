package vdisk

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/osfile"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/raw"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/transfer"
)

// Partial is a raw disk that is being downloaded in chunks, into a hidden file next to the target. A note file records its source and
// progress. Both remain after an interruption, so that the copy can be resumed.
type Partial struct {
	file      *filelock.File
	path      string // the target's path
	statePath string
	state     partialState
	dataLost  bool // the file has lost data that the note file lists as copied
}

// Made is the outcome of a copy: whether it has become its target file.
type Made int

// NotMade means that the copy has not become the target yet. MadeWhole means that the copy is the target and is unmodified. MadeChanged
// means that the copy is the target but has since been modified. MadeGone means that the copy became the target, but the target has since
// been deleted or is not in the requested format.
const (
	NotMade Made = iota
	MadeWhole
	MadeChanged
	MadeGone
)

// partialState is the content of the note file, which records the copy's source and progress.
type partialState struct {
	Source string        `json:"source"`
	Tag    string        `json:"tag,omitempty"`
	Of     string        `json:"of,omitempty"` // the source's identity, as passed to Start
	Begun  bool          `json:"begun,omitempty"`
	Size   int64         `json:"size"`
	Mark   transfer.Mark `json:"mark"`
	// Naming identifies the file that was about to be renamed to the target. If the target path now refers to that file, the rename
	// succeeded and only the cleanup remains.
	Naming *pendingRename `json:"naming,omitempty"`
}

// pendingRename is a file that is about to be renamed to the target.
type pendingRename struct {
	identity

	As string `json:"as"` // format and subformat
}

var _ transfer.Place = (*Partial)(nil)

// partialNames returns the paths of the copy and its note for a target.
func partialNames(path string) (disk, note string) {
	disk = filepath.Join(filepath.Dir(path), "."+shorten(filepath.Base(path))+".partial")
	return disk, disk + ".json"
}

// OpenPartial starts or resumes a copy of source. The tag is stored with a new copy, for the caller's use. OpenPartial returns
// fault.Precondition if a copy of another source exists, and fault.Busy if another process is working on the copy. The caller must close
// the result.
func OpenPartial(path, source, tag string) (*Partial, error) {
	disk, note := partialNames(path)
	file, err := openLocked(disk)
	if err != nil {
		return nil, err
	}
	p := &Partial{file: file, path: path, statePath: note}
	if err := p.open(source, tag); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return p, nil
}

// open reads the state of an earlier run.
func (p *Partial) open(source, tag string) error {
	if err := p.start(source, tag); err != nil {
		return err
	}
	if p.state.Naming != nil {
		if err := durable.SyncDir(filepath.Dir(p.path)); err != nil { // the earlier run may have been interrupted before this sync
			return err
		}
	}
	info, err := p.file.Stat()
	if err == nil && info.Size() < p.state.Mark.UpTo {
		p.dataLost, p.state.Mark = true, transfer.Mark{}
	}
	return err
}

// openLocked opens or creates a file and locks it. It retries if another process renamed or removed the file meanwhile.
func openLocked(path string) (*filelock.File, error) {
	for {
		file, err := filelock.Open(path, os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			return nil, err
		}
		if err := file.TryLock(filelock.Exclusive); err != nil {
			return nil, errors.Join(fault.New(fault.Busy, "%s is being written by another process: %v", path, err), file.Close())
		}
		named, err := hasName(file.File, path)
		if err == nil && named {
			return file, nil
		}
		if err = errors.Join(err, file.Close()); err != nil {
			return nil, err
		}
	}
}

// Left returns the source of an interrupted copy whose target is path. It returns "" if the copy has no readable note file.
func Left(path string) (source string) {
	_, note := partialNames(path)
	return readPartialState(note).Source
}

// readPartialState reads a note. It returns the zero state on any error.
func readPartialState(path string) (state partialState) {
	if text, err := os.ReadFile(path); err != nil || json.Unmarshal(text, &state) != nil {
		return partialState{}
	}
	return state
}

// WasMade reports whether a copy of source has already become the target, so that only the copy's leftover files remain. It writes nothing.
func WasMade(source string, target Target) Made {
	disk, note := partialNames(target.Path)
	state := readPartialState(note)
	if state.Source != source {
		return NotMade
	}
	info, err := os.Stat(disk)
	return state.isRenamed(target, err != nil || info.Size() < state.Mark.UpTo)
}

// isRenamed reports whether the copy became the target. The gone argument is true if the partial file no longer contains the data.
func (s *partialState) isRenamed(target Target, gone bool) Made {
	if s.Naming == nil {
		return NotMade
	}
	existing, err := identityAt(target.Path)
	requested := target.Check(s.Size) == nil && s.Naming.As == target.form() && err == nil && existing.is(s.Naming.identity)
	switch {
	case requested && existing == s.Naming.identity:
		return MadeWhole
	case requested:
		return MadeChanged
	case gone:
		return MadeGone
	default: // it was interrupted before the rename
		return NotMade
	}
}

// form returns the format and subformat of a target that has passed Check.
func (t *Target) form() string { return string(t.Format) + " " + t.Subformat }

func (p *Partial) start(source, tag string) error {
	text, err := os.ReadFile(p.statePath)
	if errors.Is(err, fs.ErrNotExist) {
		if info, err := p.file.Stat(); err != nil || info.Size() > 0 {
			return errors.Join(err, fault.New(fault.Exists, "%s already exists, but there is no record of what it was copied from: remove it",
				p.file.Name()))
		}
		p.state = partialState{Source: source, Tag: tag}
		return p.save()
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, &p.state); err != nil {
		return fault.New(fault.Precondition, "the progress file %s cannot be read: remove both it and %s", p.statePath, p.file.Name())
	}
	if p.state.Source == "" { // left by a process that was interrupted while it only inspected the copy
		p.state = partialState{Source: source, Tag: tag}
		return p.save()
	}
	if p.state.Source != source {
		return fault.New(fault.Precondition,
			"an interrupted copy of %s exists at the target, but the source is now %s: resume the interrupted copy, or use --restart to discard it",
			p.state.Source, source)
	}
	return nil
}

// Tag returns the tag that the copy was started with.
func (p *Partial) Tag() string { return p.state.Tag }

// Begun reports whether Start was called, in this or an earlier process.
func (p *Partial) Begun() bool { return p.state.Begun }

// Made reports whether the copy became the target, in this or an earlier process.
func (p *Partial) Made(target Target) Made { return p.state.isRenamed(target, p.dataLost) }

// Size returns the disk's size in bytes. It is valid after Start.
func (p *Partial) Size() int64 { return p.state.Size }

// Mark returns the progress of the copy.
func (p *Partial) Mark() transfer.Mark { return p.state.Mark }

// Start records the source's size and identity. The identity distinguishes sources that have the same name. Start returns
// fault.Precondition if the copy was started from a different source.
func (p *Partial) Start(size int64, of string) error {
	switch {
	case p.state.Begun && p.state.Size != size:
		return fault.New(fault.Precondition, "the source has %d bytes, but had %d when the copy started: use --restart to start over",
			size, p.state.Size)
	case p.state.Begun && p.state.Of != of:
		return fault.New(fault.Precondition, "the source was recreated after the copy started: use --restart to start over")
	}
	p.state.Begun, p.state.Size, p.state.Of = true, size, of
	// Save first. Otherwise, after a crash, the extended file would make an outdated checkpoint look valid.
	if err := p.save(); err != nil {
		return err
	}
	return explainWrite(p.file.Truncate(size))
}

// save replaces the note atomically.
func (p *Partial) save() error {
	text, err := json.Marshal(p.state)
	if err != nil {
		return err
	}
	return explainWrite(durable.WriteFile(p.statePath, text, 0o600))
}

// ReadAt implements io.ReaderAt.
func (p *Partial) ReadAt(b []byte, off int64) (int, error) { return p.file.ReadAt(b, off) }

// Write implements transfer.Place. It writes whole grains, so that a VMDK created from the copy can share the copy's blocks. A VMDK cannot
// have holes smaller than a grain.
func (p *Partial) Write(_ context.Context, c transfer.Chunk, data []byte) error {
	for _, piece := range content.Pack(data, grain, nil) {
		if _, err := p.file.WriteAt(piece.Data, c.Offset+int64(piece.At)); err != nil {
			return explainWrite(err)
		}
	}
	return nil
}

// Keep implements transfer.Place.
func (p *Partial) Keep(_ context.Context, m transfer.Mark) error {
	if err := p.file.Sync(); err != nil {
		return explainWrite(err)
	}
	p.state.Mark = m
	return p.save()
}

// Compare implements transfer.Place. It advises the kernel to drop its cache first, so that the data is read from the disk.
func (p *Partial) Compare(_ context.Context, from, to int64, chunks []transfer.Chunk) error {
	osfile.DropCache(p.file.File, from, to-from)
	at, buffer := from, make([]byte, transfer.ChunkSize)
	for _, c := range chunks {
		if err := p.checkZeros(at, c.Offset, buffer); err != nil {
			return err
		}
		b := buffer[:c.Length]
		if n, err := p.file.ReadAt(b, c.Offset); n < len(b) {
			return fmt.Errorf("read back the data at offset %d: %w", c.Offset, err)
		}
		if sha256.Sum256(b) != c.Sum {
			return fault.New(fault.Aborted, "the data at offset %d differs from what was written", c.Offset)
		}
		at = c.Offset + int64(c.Length)
	}
	return p.checkZeros(at, to, buffer)
}

// checkZeros returns an error unless a range is all zeros.
func (p *Partial) checkZeros(from, to int64, buffer []byte) error {
	disk := raw.Section(p.file.File, 0, p.state.Size)
	for from < to {
		s, err := disk.Span(from)
		if err != nil {
			return err
		}
		s = content.Clip(s, min(to, from+int64(len(buffer))))
		b := buffer[:0]
		if s.Kind == content.Data {
			b = buffer[:s.Length]
			if n, err := io.NewSectionReader(p.file, from, s.Length).ReadAt(b, 0); n < len(b) {
				return fmt.Errorf("read back the data at offset %d: %w", from, err)
			}
		}
		if !content.IsZero(b) {
			return fault.New(fault.Aborted, "the data at offset %d should be zeros, but is not", from)
		}
		from = s.End()
	}
	return nil
}

// Become turns a complete copy into the target: by renaming it if the target is raw, otherwise by conversion, which needs room for both
// files.
func (p *Partial) Become(ctx context.Context, target Target, progress Progress) error {
	if err := target.Check(p.state.Size); err != nil {
		return err
	}
	naming := func(file *os.File) error { return p.recordRename(file, target.form()) }
	if p.canRename(target) {
		out := &output{file: p.file, path: target.Path, overwrite: target.Overwrite, beforeRename: naming}
		if err := out.commit(p.state.Size); err != nil {
			return err
		}
		return p.lockName()
	}
	if err := convert(ctx, raw.Section(p.file.File, 0, p.state.Size), target, naming, progress); err != nil {
		return err
	}
	return p.file.Truncate(0) // free the space, but keep the lock
}

// lockName locks the copy's former name, so that no new copy starts before the leftovers of this one are removed.
func (p *Partial) lockName() error {
	file, err := openLocked(p.file.Name())
	if errors.Is(err, fault.Busy) { // another process has found the leftovers and removes them
		return nil
	}
	if err == nil {
		p.file = file
	}
	return err
}

// canRename reports whether the copy can simply be renamed to the target, which must have passed Check.
func (p *Partial) canRename(target Target) bool {
	return target.Format == Raw && target.Size == p.state.Size
}

// recordRename records which file is about to be renamed, and its format.
func (p *Partial) recordRename(file *os.File, as string) error {
	created, err := identityOf(file)
	if err != nil {
		return err
	}
	p.state.Naming = &pendingRename{created, as}
	return p.save()
}

// Close closes the copy, and leaves its files for a later run.
func (p *Partial) Close() error {
	if err := p.file.Close(); err != nil && !errors.Is(err, os.ErrClosed) {
		return err
	}
	return nil
}

// Discard removes an interrupted copy to path.
func Discard(path string) error {
	sweepParts(path)
	disk, note := partialNames(path)
	halves, err := durable.Leftovers(note)
	if err != nil {
		return err
	}
	for _, name := range append(halves, disk, note) {
		if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
