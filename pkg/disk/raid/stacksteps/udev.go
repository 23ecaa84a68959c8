package stacksteps

import (
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// After a program has written to a disk, udev makes the kernel reread the partition table, which briefly removes the device nodes of all
// unused partitions. udev takes an exclusive lock on the disk for this, and skips the reread while another process holds a lock (systemd:
// src/udev, reread_partition_table; https://systemd.io/BLOCK_DEVICE_LOCKING).

// lockDisk takes a shared lock on a disk, so that its partitions keep their nodes until the file is closed.
func (m *Machine) lockDisk(ctx context.Context, path string) (*filelock.File, error) {
	file, err := filelock.Open(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, udevBusyTimeout)
	defer cancel()
	err = wait.Until(ctx, m.Interval, func() (bool, error) {
		return !errors.Is(file.TryLock(filelock.Shared), fault.Busy), nil
	})
	if err != nil {
		return nil, errors.Join(fault.New(fault.Busy, "another program has locked %s: %w", path, err), file.Close())
	}
	return file, nil
}

// withNodes runs fn while preventing udev from removing the partitions' device nodes.
func (m *Machine) withNodes(ctx context.Context, partitions []stack.Partition, fn func() error) error {
	for _, p := range partitions {
		d, err := m.Devices.Find(ctx, p.Disk)
		if errors.Is(err, fault.NotFound) {
			continue // fn decides whether it needs the disk
		}
		if err != nil {
			return err
		}
		lock, err := m.lockDisk(ctx, d.Path)
		if errors.Is(err, fault.Busy) {
			return fmt.Errorf("disk %s: %w", p.Disk, err)
		}
		if err == nil { // a disk that cannot be opened has no device nodes to protect
			defer lock.Close()
		}
	}
	return fn()
}

// statNode checks that a partition's device node exists. If the node is missing, statNode locks the disk, so that udev cannot be rereading
// the partition table, and checks again.
func (m *Machine) statNode(ctx context.Context, disk, node string) error {
	if _, err := os.Stat(node); err == nil {
		return nil
	}
	if lock, err := m.lockDisk(ctx, disk); err == nil {
		defer lock.Close()
	}
	_, err := os.Stat(node)
	return err
}
