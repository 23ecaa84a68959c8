package disk

import (
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// Inspect reads the size and the contents of any block device, as thoroughly as Claim does. It needs no access to the host's /sys or /dev.
// It returns fault.Busy if the device is mounted or a daemon has opened it. fsid is that of the caller's cluster.
func Inspect(path, fsid string) (d storage.Disk, err error) {
	file, err := filelock.OpenDevice(path, os.O_RDONLY)
	if errors.Is(err, unix.EBUSY) {
		return d, fault.New(fault.Busy, "%s is mounted, or another process is using it", path)
	}
	if err != nil {
		return d, err
	}
	defer file.Close()
	size, err := file.Seek(0, io.SeekEnd)
	if err == nil {
		d.Contents, err = signature.Probe(file, size)
	}
	if err == nil && len(d.Contents) == 0 {
		var at int64
		if at, err = findDataAtEnds(file); at >= 0 {
			d.Contents = []storage.Content{{Kind: signature.Data, Offset: at}}
		}
	}
	if err != nil {
		return storage.Disk{}, fmt.Errorf("inspect %s: %w", path, err)
	}
	d.Size = storage.Bytes(size)
	for _, c := range d.Contents {
		code, text := describe(c, fsid)
		d.Reasons = append(d.Reasons, storage.Reason{Code: code, Message: text})
	}
	return d, nil
}
