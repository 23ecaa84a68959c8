package vdisk

import (
	"os"

	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/osfile"
)

// uncachedWriter writes large files that will not be read soon. It starts writeback early, so the final sync is short and other data stays
// in the page cache. With RWF_DONTCACHE (Linux 6.14) the kernel writes back at once and drops the pages. On older kernels it is asked to
// start writeback periodically.
type uncachedWriter struct {
	cached bool  // the kernel does not support RWF_DONTCACHE
	since  int64 // bytes written since the last writeback request
	at     int64 // the offset of those bytes
}

// writeBack is the number of bytes between writeback requests.
const writeBack = 32 << 20

// write is like file.WriteAt, but is not safe for concurrent use.
func (w *uncachedWriter) write(file *os.File, p []byte, off int64) (int, error) {
	n := 0
	if !w.cached {
		n = osfile.WriteUncached(file, p, off)
		// After an incomplete uncached write, fall back to ordinary writes. If the cause was a real error and not a lack of kernel support,
		// the ordinary write below returns that error.
		w.cached = n < len(p)
	}
	if n == len(p) {
		return n, nil
	}
	more, err := file.WriteAt(p[n:], off+int64(n))
	if err == nil {
		w.startWriteback(file, off, int64(len(p)))
	}
	return n + more, err
}

// startWriteback counts written bytes, and requests writeback when enough have accumulated.
func (w *uncachedWriter) startWriteback(file *os.File, off, length int64) {
	if w.since == 0 {
		w.at = off
	}
	if w.since += length; w.since >= writeBack {
		osfile.StartWriteback(file, w.at, max(0, off+length-w.at))
		w.since = 0
	}
}
