// Package rbdcopy reads the differences between snapshots of an RBD volume, and writes them to its standby copy.
//
// Invariant: it writes only to a volume that has the mirror's mark. Encrypted volumes are copied as ciphertext, with their LUKS header.
package rbdcopy

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"math/rand/v2"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/content"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

const (
	// window is the part of an image whose extents are in memory at once.
	window = uint64(16 * storage.GiB)
	// inFlight is the number of reads or writes that run at once.
	inFlight = 6
	// granule is BlueStore's allocation unit.
	granule = 4096

	samples      = 16
	sampleLength = 16 << 10
)

// Volume implements content.Volume.
type Volume struct {
	Images ceph.Images
	Image  string
	IsCopy bool
}

// eachExtent calls fn for the changed extents after an offset, in ascending order and in whole granules.
func (v *Volume) eachExtent(ctx context.Context, s content.Span, from uint64, fn func(ceph.Extent) error) error {
	size, err := v.Images.Size(ctx, v.Image) // the volume may have grown since its record was read
	if err != nil {
		return err
	}
	for start := from; start < uint64(size); start += window {
		var listed, sorted []ceph.Extent
		add := func(e ceph.Extent) error {
			first, end := max(e.Offset/granule*granule, start), min((e.Offset+e.Length+granule-1)/granule*granule, start+window, uint64(size))
			if first < end {
				listed = merge(listed, ceph.Extent{Offset: first, Length: end - first, Zero: e.Zero})
			}
			return nil
		}
		if err := v.Images.Diff(ctx, v.Image, s.Since, s.Until, start, start+window, add); err != nil {
			return err
		}
		for _, r := range s.Repairs {
			_ = add(ceph.Extent{Offset: r.Offset, Length: r.Length})
		}
		slices.SortFunc(listed, func(a, b ceph.Extent) int { return cmp.Compare(a.Offset, b.Offset) })
		for _, e := range listed {
			sorted = merge(sorted, e)
		}
		for _, e := range sorted {
			if err := fn(e); err != nil {
				return err
			}
		}
	}
	return nil
}

// merge appends an extent without the part that the last one has. A shared granule counts as data if either has data.
func merge(list []ceph.Extent, e ceph.Extent) []ceph.Extent {
	if len(list) == 0 || e.Offset < list[len(list)-1].Offset {
		return append(list, e)
	}
	last := &list[len(list)-1]
	lastEnd, end := last.Offset+last.Length, e.Offset+e.Length
	switch {
	case e.Offset > lastEnd:
		return append(list, e)
	case last.Zero == e.Zero || !e.Zero && (e.Offset == last.Offset || end < lastEnd):
		last.Length, last.Zero = max(lastEnd, end)-last.Offset, e.Zero
	case last.Zero:
		last.Length = e.Offset - last.Offset
		return append(list, e)
	case end > lastEnd:
		return append(list, ceph.Extent{Offset: lastEnd, Length: end - lastEnd, Zero: true})
	}
	return list
}

// Measure needs no estimate.
func (v *Volume) Measure(ctx context.Context, s content.Span, _ storage.Bytes) (space storage.Bytes, differs bool, err error) {
	err = v.eachExtent(ctx, s, 0, func(e ceph.Extent) error {
		differs = true
		if !e.Zero {
			space += content.Cost(e.Offset, e.Length)
		}
		return nil
	})
	return space, differs, err
}

// readChanged calls fn, in order, with the content that an image has where a span has changed. A nil image is empty. It reads the extents
// that Ceph calls zero too, because those of a clone may show its parent.
func (v *Volume) readChanged(ctx context.Context, s content.Span, from uint64, image ceph.OpenImage, fn func(Frame) error) error {
	group, ctx := errgroup.WithContext(ctx)
	ordered, free := make(chan chan Frame, inFlight), newBuffers()
	group.Go(func() error {
		defer close(ordered)
		return v.eachExtent(ctx, s, from, func(e ceph.Extent) error {
			for at, end := e.Offset, e.Offset+e.Length; at < end; {
				offset, next := at, min(end, at/MaxLength*MaxLength+MaxLength)
				buffer, err := free.take(ctx, int(next-at))
				if err != nil {
					return err
				}
				result := make(chan Frame, 1)
				ordered <- result
				group.Go(func() error {
					defer close(result)
					err := readPadded(ctx, image, buffer, offset)
					if err == nil {
						result <- Frame{Kind: Data, Offset: offset, Length: uint32(len(buffer)), Payload: buffer}
					}
					return err
				})
				at = next
			}
			return nil
		})
	})
	group.Go(func() error {
		for result := range ordered {
			f, ok := <-result
			if !ok {
				return nil // the read returns its error
			}
			if err := splitAtZeros(f, fn); err != nil {
				return err
			}
			free <- f.Payload
		}
		return nil
	})
	return group.Wait()
}

// splitAtZeros passes on data with its runs of zeros as frames of their own. Ceph reports a sparse object as one extent.
func splitAtZeros(whole Frame, fn func(Frame) error) error {
	const step = 64 << 10
	for offset, rest := whole.Offset, whole.Payload; len(rest) > 0; {
		n := min(len(rest), int(step-offset%step))
		isHole := isZero(rest[:n])
		for n < len(rest) && isZero(rest[n:min(len(rest), n+step)]) == isHole {
			n = min(len(rest), n+step)
		}
		f := Frame{Kind: Data, Offset: offset, Length: uint32(n), Payload: rest[:n]}
		if isHole {
			f.Kind, f.Payload = Zero, nil
		}
		if err := fn(f); err != nil {
			return err
		}
		offset, rest = f.End(), rest[n:]
	}
	return nil
}

// buffers limits the memory and the concurrency of a transfer.
type buffers chan []byte

func newBuffers() buffers {
	free := make(buffers, inFlight)
	for range inFlight {
		free <- nil
	}
	return free
}

func (free buffers) take(ctx context.Context, length int) ([]byte, error) {
	select {
	case buffer := <-free:
		if cap(buffer) < length {
			buffer = make([]byte, length)
		}
		return buffer[:length], nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func isZero(data []byte) bool {
	return len(data) == 0 || data[0] == 0 && bytes.Equal(data[1:], data[:len(data)-1])
}

// readPadded reads zeros beyond the end, because a volume may have grown since a snapshot.
func readPadded(ctx context.Context, image ceph.OpenImage, into []byte, offset uint64) error {
	n := uint64(0)
	if image != nil {
		n = min(uint64(len(into)), max(uint64(image.Size()), offset)-offset)
	}
	clear(into[n:])
	if n == 0 {
		return nil
	}
	return image.ReadAt(ctx, into[:n], offset)
}

func checksum(ctx context.Context, image ceph.OpenImage, offset uint64, length uint32) ([]byte, error) {
	data := make([]byte, length)
	if err := readPadded(ctx, image, data, offset); err != nil {
		return nil, err
	}
	sum := sha256.Sum256(data)
	return sum[:], nil
}

// Sums implements content.Comparer.
func (v *Volume) Sums(ctx context.Context, snapshot string, offset uint64, count int) (_ [][]byte, err error) {
	image, err := v.Images.Open(ctx, v.Image, snapshot)
	if err != nil {
		return nil, err
	}
	sums := make([][]byte, count)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(inFlight / 2)
	for i := range sums {
		group.Go(func() (err error) {
			sums[i], err = checksum(ctx, image, offset+uint64(i)*content.Chunk, content.Chunk)
			return err
		})
	}
	return sums, errors.Join(group.Wait(), image.Close())
}

// Describe returns the size of a snapshot's image. Its record may have an earlier size, if the volume grew at that moment.
func (v *Volume) Describe(ctx context.Context, snapshot string) (storage.Bytes, uint64, error) {
	image, err := v.Images.Open(ctx, v.Image, snapshot)
	if err != nil {
		return 0, 0, err
	}
	return image.Size(), uint64(image.Size()), image.Close()
}

// Send implements content.Volume.
func (v *Volume) Send(ctx context.Context, out io.Writer, s content.Span, from uint64, progress func(uint64)) (content.Summary, error) {
	return content.Summary{}, v.send(ctx, out, s, from, progress)
}

func (v *Volume) send(ctx context.Context, out io.Writer, s content.Span, from uint64, progress func(uint64)) (err error) {
	image, err := v.Images.Open(ctx, v.Image, s.Until)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, image.Close()) }()
	size := uint64(image.Size())
	err = v.readChanged(ctx, s, from, image, func(f Frame) error {
		progress(f.End())
		if f.Kind == Zero && s.Since == "" {
			return nil
		}
		return WriteFrame(out, f)
	})
	for i := 0; i < samples && err == nil; i++ { // the first one covers the superblock or the LUKS header
		block := min(uint64(i), 1) * rand.Uint64N(size/sampleLength) //nolint:gosec // the samples need not be secret
		f := Frame{Kind: Sample, Offset: block * sampleLength, Length: sampleLength}
		if f.Payload, err = checksum(ctx, image, f.Offset, f.Length); err == nil {
			err = WriteFrame(out, f)
		}
	}
	if err != nil {
		return err
	}
	return WriteFrame(out, Frame{Kind: End})
}
