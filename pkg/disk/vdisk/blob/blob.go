// Package blob combines the byte ranges that store an image: a file, a member of an archive, or several chunks. Each is a content.Disk of
// any length, whose holes are those of the file. The package opens no files.
package blob

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// Read returns n bytes of a file. If the range is not inside the file, the error is fault.Invalid and names what was to be read.
func Read(file content.Disk, off, n int64, what string) ([]byte, error) {
	if off < 0 || n < 0 || off > file.Size()-n {
		return nil, fault.New(fault.Invalid, "%s (%d bytes at byte %d) extends beyond the file's %d bytes: the file is truncated or damaged",
			what, n, off, file.Size())
	}
	b := make([]byte, n)
	if got, err := file.ReadAt(b, off); got < len(b) {
		return nil, fmt.Errorf("read %s at byte %d: %w", what, off, err)
	}
	return b, nil
}

// Head returns the first bytes of a file, which are enough to detect its format.
func Head(file content.Disk) ([]byte, error) {
	return Read(file, 0, min(file.Size(), 4096), "the header")
}

// Range is a part of a file.
type Range struct {
	File         content.Disk
	From, Length int64
}

// Join concatenates ranges. Closing the result calls release, if it is not nil, and only once; the ranges' files stay open.
func Join(release func() error, ranges ...Range) content.Disk {
	j := &joined{release: func() error { return nil }}
	if release != nil {
		j.release = sync.OnceValue(release)
	}
	for _, r := range ranges {
		if r.Length > 0 {
			j.ranges, j.starts = append(j.ranges, r), append(j.starts, j.size)
			j.size += r.Length
		}
	}
	return j
}

type joined struct {
	ranges  []Range
	starts  []int64
	size    int64
	release func() error
}

func (j *joined) Size() int64 { return j.size }

func (j *joined) Close() error { return j.release() }

// locate returns the rest of the range that contains off.
func (j *joined) locate(off int64) Range {
	n, exact := slices.BinarySearch(j.starts, off)
	if !exact {
		n--
	}
	r, skip := j.ranges[n], off-j.starts[n]
	return Range{r.File, r.From + skip, r.Length - skip}
}

// ReadAt does not look for holes, because reading a hole is cheaper than finding it.
func (j *joined) ReadAt(p []byte, off int64) (int, error) {
	n := 0
	for n < len(p) {
		if off < 0 || off+int64(n) >= j.size {
			return n, io.EOF
		}
		r := j.locate(off + int64(n))
		part := p[n:][:min(int64(len(p)-n), r.Length)]
		got, err := r.File.ReadAt(part, r.From)
		n += got
		if got < len(part) {
			return n, err
		}
	}
	return n, nil
}

func (j *joined) Span(off int64) (content.Span, error) {
	s, _, err := j.Piece(off)
	return s, err
}

// Piece implements content.Pieces.
func (j *joined) Piece(off int64) (content.Span, io.ReaderAt, error) {
	r := j.locate(off)
	s, err := r.File.Span(r.From)
	s.Offset, s.Length = off, min(s.Length, r.Length)
	return s, content.Shifted{File: r.File, At: r.From - off}, err
}

// File is an image file that does not change while it is open. It caches the positions of holes, because a search may scan the whole file.
type File struct {
	content.Disk

	mu    sync.Mutex
	known []content.Span // sorted by offset; they may overlap
}

// maxKnown limits the number of remembered spans.
const maxKnown = 1 << 14

func (f *File) span(at int64) (content.Span, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, _ := slices.BinarySearchFunc(f.known, at+1, func(s content.Span, at int64) int { return cmp.Compare(s.Offset, at) })
	if n > 0 && f.known[n-1].End() > at {
		return f.known[n-1], nil
	}
	s, err := f.Span(at)
	if err != nil {
		return s, err
	}
	if len(f.known) >= maxKnown {
		f.known, n = f.known[:0], 0
	}
	f.known = slices.Insert(f.known, n, s)
	return s, nil
}

// Stored returns the results of content.Pieces.Piece for a span of the disk that is stored at byte `at` of the file. A hole in the file,
// such as one left by preallocation, becomes a span of zeros. The offset `at` must be inside the file.
func (f *File) Stored(s content.Span, at int64) (content.Span, io.ReaderAt, error) {
	host, err := f.span(at)
	if err != nil {
		return s, nil, err
	}
	s.Length, s.Kind = min(s.Length, host.End()-at), content.Data
	if host.Kind != content.Data {
		s.Kind = content.Zero
	}
	return s, content.Shifted{File: f.Disk, At: at - s.Offset}, nil
}

// Dense presents a reader as a file without holes.
func Dense(file io.ReaderAt, length int64) content.Disk { return dense{file, length} }

type dense struct {
	io.ReaderAt
	length int64
}

func (d dense) Size() int64 { return d.length }

func (d dense) Close() error {
	if c, ok := d.ReaderAt.(io.Closer); ok {
		return c.Close()
	}
	return nil
}

func (d dense) Span(off int64) (content.Span, error) {
	return content.Span{Offset: off, Length: d.length - off}, nil
}

// Cache keeps the most recently loaded values. Concurrent requests for one key load its value once.
type Cache[V any] struct {
	Limit int // the number of values

	mu     sync.Mutex
	values map[int64]func() (V, error)
	order  []int64 // oldest first
}

// Get returns the value of a key, and calls load if it is not cached.
func (c *Cache[V]) Get(key int64, load func() (V, error)) (V, error) {
	c.mu.Lock()
	get, ok := c.values[key]
	if !ok {
		if c.values == nil {
			c.values = map[int64]func() (V, error){}
		}
		if len(c.order) >= max(1, c.Limit) {
			delete(c.values, c.order[0])
			c.order = c.order[1:]
		}
		get = sync.OnceValues(load)
		c.values[key], c.order = get, append(c.order, key)
	}
	c.mu.Unlock()
	return get()
}

// Findings collects the damage that a check finds.
type Findings struct {
	Limit int
	List  []string
	Err   error // the first error that is not damage, such as a failed read
}

// Add records err, which is damage if it is fault.Invalid. It reports whether err is nil.
func (f *Findings) Add(err error) bool {
	switch {
	case err == nil || f.Done():
	case errors.Is(err, fault.Invalid):
		f.List = append(f.List, err.Error())
	default:
		f.Err = err
	}
	return err == nil
}

// Done reports whether the check should stop.
func (f *Findings) Done() bool { return f.Err != nil || len(f.List) >= f.Limit }
