package layoutdisks

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// logged is the device whose writes are logged.
const logged = "logged"

// OpenLog uses dm-log-writes to record all writes to `device` on a second device, `log`, in the order in which they became durable. It
// returns the device that the caller should write to.
func OpenLog(device, log string, size storage.Bytes) (string, error) {
	return "/dev/mapper/" + logged, dmsetup("create", logged, "--table", fmt.Sprintf("0 %d log-writes %s %s", size/512, device, log))
}

// AddSlice creates a disk backed by the next range of a device. All disks of one log share one device, so that their writes have a single
// order.
func (d *Disks) AddSlice(id plan.DiskID, device string, size storage.Bytes) error {
	var start storage.Bytes
	for _, one := range d.list {
		start += one.size
	}
	if err := d.addPart(id, device, start, size); err != nil {
		return err
	}
	return d.caches(id)
}

// Layout of device-mapper's requests (linux/dm-ioctl.h): struct dm_ioctl, then struct dm_target_msg.
const (
	dmTargetMsg = 0xc138fd0e // _IOWR(0xfd, 14, struct dm_ioctl)
	dmHeader    = 312
	dmName      = 48
)

// Mark writes a mark to the log. All entries before the mark had been flushed when Mark was called. Mark uses the ioctl directly, because
// running dmsetup would take longer than the operation being marked.
func Mark(text string) error {
	control, err := os.OpenFile("/dev/mapper/control", os.O_RDWR, 0)
	if err != nil {
		return err
	}
	message := append([]byte("mark "+text), 0)
	request := make([]byte, dmHeader+8+len(message))
	for i, n := range []uint32{4, 0, 0, uint32(len(request)), dmHeader} { // version, size, data offset
		binary.LittleEndian.PutUint32(request[4*i:], n)
	}
	copy(request[dmName:], logged)
	copy(request[dmHeader+8:], message) // to the target at sector 0
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, control.Fd(), dmTargetMsg, uintptr(unsafe.Pointer(unsafe.SliceData(request))))
	if errno != 0 {
		err = fmt.Errorf("mark %q: %w", bytes.TrimRight(message, "\x00"), errno)
	}
	return errors.Join(err, control.Close())
}
