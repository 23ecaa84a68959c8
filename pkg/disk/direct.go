package disk

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"unsafe"
)

// block sets the alignment of direct reads, in bytes. No disk has larger logical sectors.
const block = 4096

// directReader bypasses the page cache. It sees writes that went through another path, does not evict useful pages, and takes less CPU.
type directReader struct {
	file    *os.File
	size    int64
	scratch []byte
}

// ReadAt implements io.ReaderAt. Errors omit the device name, which may change at the next boot.
func (r *directReader) ReadAt(buf []byte, at int64) (int, error) {
	if at < 0 || at >= r.size {
		return 0, io.EOF
	}
	if at%block == 0 && len(buf)%block == 0 && misaligned(buf) == 0 {
		n, err := r.file.ReadAt(buf, at)
		return n, unwrapPathError(err)
	}
	start := at &^ (block - 1)
	end := min((at+int64(len(buf))+block-1)&^(block-1), r.size)
	r.grow(int(end - start))
	n, err := r.file.ReadAt(r.scratch[:end-start], start)
	got := copy(buf, r.scratch[min(int64(n), at-start):n])
	if got == len(buf) {
		return got, nil
	}
	if err == nil {
		err = io.EOF
	}
	return got, unwrapPathError(err)
}

// grow makes the aligned scratch buffer at least n bytes long.
func (r *directReader) grow(n int) {
	if len(r.scratch) >= n {
		return
	}
	raw := make([]byte, n+2*block)
	skip := (block - misaligned(raw)) % block
	r.scratch = raw[skip : skip+n]
}

// misaligned returns the buffer's offset from the previous multiple of block.
func misaligned(buf []byte) int {
	return int(uintptr(unsafe.Pointer(unsafe.SliceData(buf))) % block) //nolint:gosec // an address is asked for, nothing is reached by it
}

func unwrapPathError(err error) error {
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		return path.Err
	}
	return err
}
