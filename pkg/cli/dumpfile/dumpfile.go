// Package dumpfile reads a saved dump of a cluster: plain, compressed with gzip or zstd, or in UTF-16 (which PowerShell uses for redirected
// output).
//
// Invariant: it returns at most Limit bytes, and it allocates nothing for content that would exceed Limit when decompressed.
package dumpfile

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Limit is the maximum size of a dump, both compressed and decompressed.
const Limit = 512 * storage.MiB

// maxWindow is the window size that `zstd --long` uses.
const maxWindow = 128 << 20

func tooLarge(limit storage.Bytes) error {
	return fault.New(fault.Invalid, "the dump is larger than the limit of %s: use `-f json` instead of `-f json-pretty`; "+
		"a PG dump that is still too large can be left out, or reduced to pgid, state and stat_sum", limit)
}

// Read returns the content of a file, which may be a pipe. Text is returned in UTF-8, without a byte order mark.
func Read(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	data, err := readAll(file, info.Size(), Limit)
	if err != nil {
		return nil, err
	}
	return decode(data, Limit)
}

// Collect returns the output of a program, which run must write to its argument.
func Collect(run func(io.Writer) error) ([]byte, error) {
	var out boundedWriter
	err := run(&out)
	if out.exceeded {
		return nil, tooLarge(Limit)
	}
	return bytes.Join(out.chunks, nil), err
}

// boundedWriter collects output up to a limit. It stores chunks, because a growing buffer would need three times the memory.
type boundedWriter struct {
	chunks   [][]byte
	size     storage.Bytes
	exceeded bool
}

func (w *boundedWriter) Write(p []byte) (int, error) {
	if w.size += storage.Bytes(len(p)); w.size > Limit {
		w.exceeded = true
		return 0, io.ErrShortWrite
	}
	w.chunks = append(w.chunks, bytes.Clone(p))
	return len(p), nil
}

// readAll reads all content. The caller passes the expected size, or 0 if it is unknown.
func readAll(r io.Reader, expected int64, limit storage.Bytes) ([]byte, error) {
	if expected > int64(limit) {
		return nil, tooLarge(limit)
	}
	if expected == 0 {
		return Collect(func(w io.Writer) error {
			_, err := io.Copy(w, r)
			return err
		})
	}
	data := make([]byte, expected)
	_, err := io.ReadFull(r, data)
	return data, err
}

// decode unpacks data, and then converts UTF-16.
func decode(data []byte, limit storage.Bytes) ([]byte, error) {
	var err error
	switch {
	case bytes.HasPrefix(data, []byte("\x1f\x8b")):
		data, err = expand(data, limit, "gzip", func(r io.Reader) (io.ReadCloser, error) { return gzip.NewReader(r) })
	case bytes.HasPrefix(data, []byte("\x28\xb5\x2f\xfd")):
		data, err = expand(data, limit, "zstd", openZstd)
	case bytes.HasPrefix(data, []byte("\xfd7zXZ")), bytes.HasPrefix(data, []byte("BZh")), bytes.HasPrefix(data, []byte("PK\x03\x04")):
		err = fault.New(fault.Invalid, "it is compressed by xz, bzip2 or zip: unpack it first; only gzip and zstd are read directly")
	}
	if err != nil {
		return nil, err
	}
	return expand(data, limit, "text", func(r io.Reader) (io.ReadCloser, error) {
		return io.NopCloser(transform.NewReader(r, unicode.BOMOverride(transform.Nop))), nil
	})
}

func openZstd(r io.Reader) (io.ReadCloser, error) {
	decoder, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
	if err != nil {
		return nil, err
	}
	return decoder.IOReadCloser(), nil
}

// expand decompresses data. It makes two passes, the first of which only measures the size of the result.
func expand(data []byte, limit storage.Bytes, format string, open func(io.Reader) (io.ReadCloser, error)) ([]byte, error) {
	var size int64
	r, err := open(bytes.NewReader(data))
	if err == nil {
		size, err = io.Copy(io.Discard, io.LimitReader(r, int64(limit)+1))
		_ = r.Close() // Close only releases memory
	}
	if err == nil {
		r, err = open(bytes.NewReader(data))
	}
	if err != nil {
		return nil, fault.New(fault.Invalid, "its %s data is damaged or cut off (%w): copy the file again", format, err)
	}
	defer r.Close()
	return readAll(r, size, limit)
}
