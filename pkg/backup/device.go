package backup

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

const (
	// deviceSampleSize is how much of a raw volume a test restores. restic can only read a file from its start.
	deviceSampleSize = 64 * storage.MiB
	// blockSize is the unit in which a restore skips zeros.
	blockSize = int(storage.MiB)
)

func (s *saver) saveDevice(ctx context.Context) error {
	device, size, err := openDevice(s.Source, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer device.Close()
	hash, head, zeros := sha256.New(), min(size, deviceSampleSize), &zeroWatcher{}
	stream := io.MultiReader(
		io.TeeReader(io.NewSectionReader(device, 0, int64(head)), hash), io.NewSectionReader(device, int64(head), int64(size-head)))
	summary, err := s.write(ctx, restic.Source{Name: RawFile, Stream: bufio.NewReaderSize(io.TeeReader(stream, zeros), blockSize)}, size)
	if err == nil && summary.Bytes != size {
		err = fault.New(fault.Aborted, "restic stored %d of the volume's %d bytes", int64(summary.Bytes), int64(size))
	}
	if err == nil {
		s.result.Empty, s.result.samples = !zeros.sawData, []sample{{path: "/" + RawFile, bytes: head, sum: digest(hash)}}
	}
	return err
}

// zeroWatcher records whether a stream has anything but zeros.
type zeroWatcher struct{ sawData bool }

func (w *zeroWatcher) Write(p []byte) (int, error) {
	w.sawData = w.sawData || bytes.Count(p, []byte{0}) < len(p)
	return len(p), nil
}

// DeviceSize returns the size of a block device.
func DeviceSize(path string) (storage.Bytes, error) {
	device, size, err := openDevice(path, os.O_RDONLY)
	if err != nil {
		return 0, err
	}
	return size, device.Close()
}

func openDevice(path string, flags int) (*os.File, storage.Bytes, error) {
	device, err := os.OpenFile(path, flags, 0)
	if err != nil {
		return nil, 0, err
	}
	size, err := device.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, 0, errors.Join(err, device.Close())
	}
	return device, storage.Bytes(size), nil
}

// RestoreDevice restores a raw volume to a block device, and reports the bytes written so far. Blocks of zeros that the device already
// returns are skipped, so they take no space. Set dense for an encrypted device: its unwritten blocks are zeros for librbd, but not for
// dm-crypt.
func RestoreDevice(ctx context.Context, repo restic.Repository, b Backup, path string, dense bool, progress func(storage.Bytes)) error {
	device, size, err := openDevice(path, os.O_RDWR)
	if err != nil {
		return err
	}
	defer device.Close()
	if size < b.Volume.Bytes {
		return fault.New(fault.Range, "the device has %s, but the backup needs %s", size, b.Volume.Bytes)
	}
	sparse := &sparseWriter{device: device, dense: dense, progress: progress, zeros: make([]byte, blockSize), old: make([]byte, blockSize)}
	blocks := bufio.NewWriterSize(sparse, blockSize)
	err = repo.Dump(ctx, b.ID, "/"+RawFile, struct{ io.Writer }{blocks}) // without ReadFrom, all writes are whole blocks
	if flushed := blocks.Flush(); flushed != nil {
		return fmt.Errorf("write the volume: %w", flushed)
	}
	if err == nil && sparse.offset < int64(b.Volume.Bytes) {
		err = fault.New(fault.Aborted, "the backup ends after %d of %d bytes", sparse.offset, int64(b.Volume.Bytes))
	}
	return errors.Join(err, device.Sync())
}

type sparseWriter struct {
	device     *os.File
	dense      bool
	offset     int64
	zeros, old []byte
	progress   func(storage.Bytes)
}

func (w *sparseWriter) Write(p []byte) (int, error) {
	if !w.isZeroAlready(p) {
		if n, err := w.device.WriteAt(p, w.offset); err != nil {
			return n, err
		}
	}
	w.offset += int64(len(p))
	w.progress(storage.Bytes(w.offset))
	return len(p), nil
}

func (w *sparseWriter) isZeroAlready(p []byte) bool {
	if w.dense || !bytes.HasPrefix(w.zeros, p) {
		return false
	}
	_, err := w.device.ReadAt(w.old[:len(p)], w.offset)
	return err == nil && bytes.HasPrefix(w.old, p)
}
