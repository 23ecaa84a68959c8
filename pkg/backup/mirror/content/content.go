// Package content is the contract between a mirror and the packages that copy one type of volume. It does no I/O.
package content

import (
	"context"
	"errors"
	"io"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Volume reads the differences between a volume's snapshots, and writes them to a standby copy. Each method can be interrupted and
// repeated. Snapshots have their names in Ceph.
type Volume interface {
	// Describe returns the size that the copy of a snapshot needs, and the approximate offset at which its stream ends.
	Describe(ctx context.Context, snapshot string) (size storage.Bytes, length uint64, err error)
	// Send writes the stream that turns one snapshot into the other, from an offset on. progress gets the offset that has been reached.
	Send(ctx context.Context, out io.Writer, s Span, from uint64, progress func(uint64)) (Summary, error)
	// Receive applies a stream. It returns nil only if the stream was complete, and the result has passed its comparison.
	Receive(ctx context.Context, t Transfer) (Summary, error)
	// Revert gives a copy the content of one of its snapshots, or empties it. It writes only where they differ. If Measure needs an
	// estimate, it returns the space that it has written, also with an error.
	Revert(ctx context.Context, snapshot string) (storage.Bytes, error)
	// Measure returns the space of the data that was written in a span, and whether anything may have changed. If it would have to read
	// that data, it returns the caller's estimate.
	Measure(ctx context.Context, s Span, estimate storage.Bytes) (space storage.Bytes, differs bool, err error)
}

// Span names two snapshots. An empty Since means an empty volume, and an empty Until the present content.
type Span struct {
	Since, Until string
	// Repairs are sent although Ceph does not list them as changed. Only a Comparer has any.
	Repairs []Range
}

// Range is a part of a block volume, in bytes.
type Range struct {
	Offset uint64 `json:"offset"`
	Length uint64 `json:"length"`
}

// Chunk is the length of the data that one checksum of a Comparer covers.
const Chunk = 4 << 20

// Comparer is a Volume whose copy can be compared with it by checksums.
type Comparer interface {
	// Sums returns the checksums of consecutive chunks of a snapshot, which counts as zeros beyond its end.
	Sums(ctx context.Context, snapshot string, offset uint64, count int) ([][]byte, error)
}

// Summary describes all files of a snapshot. It is zero for a block volume.
type Summary struct {
	// Space is an upper bound.
	Space storage.Bytes
	// Omitted counts the device files that cannot be copied.
	Omitted int
}

// Transfer is a stream on its way into a copy.
type Transfer struct {
	In io.Reader
	// From is the offset at which the stream continues, and Size the size of the sender's volume.
	From, Size uint64
	// Charge is called before data is written. Its error stops the transfer.
	Charge func(storage.Bytes) error
	// Checkpoint is called now and then, and at the end, with the offset up to which the stream is on the OSDs.
	Checkpoint func(offset uint64) error
}

// MaxThinness is how many times a volume, or a sparse file, may be larger than the space that is charged for it.
const MaxThinness = 100

// granule is BlueStore's allocation unit.
const granule = 4096

// Cost returns the space that an extent occupies, before replication.
func Cost(offset, length uint64) storage.Bytes {
	return storage.Bytes((offset+length+granule-1)/granule-offset/granule) * granule
}

// ErrDiffers is returned if the result of a transfer differs from the sender's snapshot.
var ErrDiffers = fault.New(fault.Aborted, "the copy differs from its source, so the next transfer sends all of the volume")

// ErrNotACopy is returned for a write to a volume without the mirror's mark.
var ErrNotACopy = errors.New("the volume is not a standby copy")

// ReadFull reads a part of a stream. A stream that stops too early is fault.Unavailable.
func ReadFull(in io.Reader, into []byte) error {
	_, err := io.ReadFull(in, into)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return fault.New(fault.Unavailable, "the transfer was interrupted: %v", err)
	}
	return nil
}
