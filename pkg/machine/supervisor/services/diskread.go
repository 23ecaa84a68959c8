package services

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// diskReadTimeout is how long a status request waits for a disk. A slower disk is not reported as dead, because it may be spinning up.
const diskReadTimeout = time.Second

// diskHead is the result of reading the first block of a device.
type diskHead struct {
	block []byte
	size  storage.Bytes
	err   error
}

// fault returns why the device cannot serve its OSD, or "". labelled means that the OSD's label should be in the first block.
func (h diskHead) fault(labelled bool) string {
	isDead := func(errno unix.Errno) bool { return errors.Is(h.err, errno) }
	label, isLabel := signature.ParseLabel(h.block)
	switch {
	case slices.ContainsFunc([]unix.Errno{unix.EIO, unix.ENXIO, unix.ENODEV, unix.ENOMEDIUM, unix.ENODATA}, isDead):
		return fmt.Sprintf("cannot be read (%v)", h.err)
	case h.err != nil || !labelled:
	case !slices.ContainsFunc(h.block, func(b byte) bool { return b != 0 }):
		return "has only zeros where the OSD's label was"
	case isLabel && h.size < label.OSD.Size:
		return fmt.Sprintf("has shrunk from %s to %s", label.OSD.Size, h.size)
	}
	return ""
}

// readFault reads the first block of a device, and returns its fault or "". Without a clear result, it returns the last fault.
func (w *diskWatch) readFault(ctx context.Context, device string, labelled bool, last string) string {
	result := make(chan diskHead, 1)
	earlier, running := w.reading.LoadOrStore(device, result)
	if running {
		result, _ = earlier.(chan diskHead)
	} else {
		go func() { result <- readHead(device) }() // may hang in the kernel, so only one read runs per device
	}
	ctx, cancel := context.WithTimeout(ctx, diskReadTimeout)
	defer cancel()
	select {
	case head := <-result:
		w.reading.Delete(device)
		if reason := head.fault(labelled); reason != "" || head.err == nil {
			return reason
		}
	case <-ctx.Done():
	}
	return last
}

func readHead(device string) diskHead {
	fd, err := unix.Open(device, unix.O_RDONLY|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	if err != nil {
		return diskHead{err: err}
	}
	defer unix.Close(fd)
	block, err := unix.Mmap(-1, 0, signature.LabelSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE) // aligned for O_DIRECT
	if err != nil {
		return diskHead{err: err}
	}
	defer func() { _ = unix.Munmap(block) }()
	n, err := unix.Pread(fd, block, 0)
	if err == nil && n == 0 {
		err = unix.ENODATA
	}
	if err != nil {
		return diskHead{err: err}
	}
	size, err := unix.Seek(fd, 0, io.SeekEnd)
	return diskHead{block: slices.Clone(block), size: storage.Bytes(size), err: err}
}
