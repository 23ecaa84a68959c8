package disk

import (
	"context"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Reader reads a disk without the page cache. After a read has timed out, all further reads fail. It is not safe for concurrent use.
type Reader struct {
	direct   directReader
	patience time.Duration
	hung     error
}

// Open opens a disk for reading. The caller must close the Reader.
func (s *Scanner) Open(d storage.Disk) (*Reader, error) {
	file, err := s.openDirect(&facts{Disk: d})
	if err != nil {
		return nil, fmt.Errorf("open disk %s: %w", d.Name, err)
	}
	return &Reader{direct: directReader{file: file, size: int64(d.Size)}, patience: s.cfg.Patience}, nil
}

// Reserve opens a disk read-only and exclusively. While the file is open, the kernel lets no file system, array or volume use the disk.
func (s *Scanner) Reserve(d storage.Disk) (*os.File, error) {
	return s.openFor(&facts{Disk: d}, os.O_RDONLY|unix.O_EXCL)
}

// ReadAt implements io.ReaderAt.
func (r *Reader) ReadAt(buf []byte, at int64) (int, error) {
	if r.hung != nil {
		return 0, r.hung
	}
	var n int
	var err error
	own := make([]byte, len(buf)) // a hung read may finish after the caller has reused buf
	read, started := startRead(r.direct.file.Name(), r.patience, func() { n, err = r.direct.ReadAt(own, at) })
	if !started || !read.waitFor(context.Background(), r.patience) {
		r.hung = fault.New(fault.Unavailable, "a read has not finished after %s", r.patience)
		return 0, r.hung
	}
	return copy(buf, own[:n]), err
}

// Close closes the disk.
func (r *Reader) Close() error { return r.direct.file.Close() }
