// Package unpack decompresses images and reads the members of tar archives. Unpacked data goes to a temporary file without a name, so no
// name in an archive ever becomes a path, and even a killed process leaves nothing behind.
package unpack

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/ulikunitz/xz"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/blob"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/osfile"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/raw"
)

const (
	// DefaultLimit is the most bytes that one file may unpack to, including zeros, unless Config.Limit is set.
	DefaultLimit = 2 << 40
	// reserve is the free space that unpacking leaves to other programs, in bytes.
	reserve = 256 << 20
	// maxWindow limits the memory of zstd, in bytes. `zstd --long=31` needs this much.
	maxWindow = 2 << 30
	// usualWindow is the window that `zstd` accepts without options, in bytes.
	usualWindow = 128 << 20
	// hole is the smallest run of zeros that is not written, in bytes.
	hole = 32 << 10
)

// Config controls unpacking.
type Config struct {
	Dir      string                  // for the temporary files; "" means osfile.TempDir
	Limit    int64                   // 0 means DefaultLimit
	Progress func(done, total int64) // in compressed bytes; may be nil
}

// Method returns "gzip", "xz" or "zstd" for the start of a compressed file, and otherwise "".
func Method(head []byte) string {
	for magic, method := range map[string]string{
		"\x1f\x8b\x08": "gzip", "\xfd7zXZ\x00": "xz", "\x28\xb5\x2f\xfd": "zstd",
		"\x50\x2a\x4d\x18\x04\x00\x00\x00": "zstd", // pzstd starts with a skippable frame
	} {
		if bytes.HasPrefix(head, []byte(magic)) {
			return method
		}
	}
	return ""
}

// Decompress returns the content of a compressed file, whose checksums it verifies. The file stays open.
func (c Config) Decompress(file content.Disk, method string) (content.Disk, error) {
	if method == "xz" && !hasXZFooter(file) {
		return nil, damaged(method, io.ErrUnexpectedEOF)
	}
	section := io.NewSectionReader(file, 0, file.Size())
	from, done, err := c.decompressor(bufio.NewReaderSize(section, 256<<10), method)
	if err != nil {
		return nil, damaged(method, err)
	}
	defer done()
	return c.spool(from, method, func() {
		if at, err := section.Seek(0, io.SeekCurrent); err == nil && c.Progress != nil {
			c.Progress(at, file.Size())
		}
	})
}

// hasXZFooter reports whether a file ends with the footer of an xz stream, and optional padding. The xz library does not detect a file
// that is truncated between two blocks.
func hasXZFooter(file content.Disk) bool {
	const footer = 12 // a CRC-32 of the next six bytes, and a signature
	length := min(file.Size(), 1<<20)
	tail, err := blob.Read(file, file.Size()-length, length, "the footer")
	if tail = bytes.TrimRight(tail, "\x00"); err != nil || len(tail) < footer {
		return false
	}
	tail = tail[len(tail)-footer:]
	return string(tail[10:]) == "YZ" && binary.LittleEndian.Uint32(tail) == crc32.ChecksumIEEE(tail[4:10])
}

func (c Config) decompressor(from *bufio.Reader, method string) (r io.Reader, done func(), err error) {
	switch method {
	case "gzip":
		z, err := gzip.NewReader(from)
		if err == nil {
			z.Multistream(false)
		}
		return &gzipMembers{z, from}, func() {}, err
	case "xz":
		r, err = xz.NewReader(from)
		return r, func() {}, err
	}
	// The decoder allocates the window that the header claims before it reads any data, so a lower limit also lowers the window.
	window := min(max(cmp.Or(c.Limit, DefaultLimit), usualWindow), maxWindow)
	z, err := zstd.NewReader(from, zstd.WithDecoderMaxWindow(uint64(window)))
	return z, func() { z.Close() }, err
}

// gzipMembers reads the members of a gzip file and, like gzip(1), ignores other data after them. OpenWrt appends its signature there.
type gzipMembers struct {
	member *gzip.Reader
	file   *bufio.Reader
}

func (g *gzipMembers) Read(p []byte) (int, error) {
	n, err := g.member.Read(p)
	if !errors.Is(err, io.EOF) {
		return n, err
	}
	if next, _ := g.file.Peek(2); string(next) != "\x1f\x8b" {
		return n, io.EOF
	}
	if err = g.member.Reset(g.file); errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	g.member.Multistream(false)
	return n, err
}

func damaged(method string, err error) error {
	return fault.New(fault.Invalid, "unpack the %s data: %v: the file is truncated or damaged; if `%s` can unpack it, use the unpacked "+
		"file instead",
		method, err, method)
}

// spool copies a stream to a sparse temporary file. It calls step after each block.
func (c Config) spool(from io.Reader, method string, step func()) (content.Disk, error) {
	dir := cmp.Or(c.Dir, osfile.TempDir())
	file, err := osfile.CreateUnnamed(dir)
	if err != nil {
		return nil, fmt.Errorf("create a temporary file for unpacking: %w: specify another directory with --temp-dir", err)
	}
	var size int64
	buffer := make([]byte, 1<<20)
	for ended := false; !ended && err == nil; step() {
		n, readErr := fill(from, buffer)
		switch ended = errors.Is(readErr, io.EOF); {
		case readErr != nil && !ended:
			err = damaged(method, readErr)
		case size+int64(n) > cmp.Or(c.Limit, DefaultLimit):
			err = fault.New(fault.Range, "the file unpacks to more than %s: if you trust it, raise --unpack-limit",
				storage.Bytes(cmp.Or(c.Limit, DefaultLimit)))
		default:
			err = store(file, dir, buffer[:n], size)
		}
		size += int64(n)
	}
	if err == nil {
		err = file.Truncate(size)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return raw.Section(file, 0, size), nil
}

// fill is io.ReadFull, but passes on the reader's own error: the caller must be able to tell a truncated stream from a short last block.
func fill(from io.Reader, p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var more int
		more, err = from.Read(p[n:])
		n += more
	}
	return n, err
}

func store(file *os.File, dir string, block []byte, at int64) error {
	pieces := content.Pack(block, hole, nil)
	if len(pieces) == 0 {
		return nil
	}
	if free, known := osfile.FreeSpace(dir); known && free < reserve {
		return fault.New(fault.Exhausted, "only %s are free in %s after unpacking %s: specify another directory with --temp-dir",
			storage.Bytes(free), dir, storage.Bytes(at))
	}
	for _, p := range pieces {
		if _, err := file.WriteAt(p.Data, at+int64(p.At)); err != nil {
			return fmt.Errorf("unpack to a temporary file in %s: %w", dir, err)
		}
	}
	return nil
}
