package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/tests/harness/loop"
)

// nodeDisk is a disk of a node: a sparse file behind a loop device.
type nodeDisk struct {
	Node   string `json:"node"`
	Device string `json:"device"`
	File   string `json:"file"`
}

// AddDisk adds a blank disk to a node. All nodes see all of the host's devices, so the operator needs DisksFlag to assign them to nodes.
func (c *Cluster) AddDisk(ctx context.Context, node string, size storage.Bytes) error {
	// The file's name is the disk's serial number, so the name of a lost disk is never reused.
	state := c.state.snapshot()
	disk := nodeDisk{Node: node, File: filepath.Join(c.diskDir(), fmt.Sprintf("%s-%d", node, len(state.Disks)+state.LostDisks))}
	if err := os.MkdirAll(c.diskDir(), 0o700); err != nil {
		return fmt.Errorf("make a directory of disks: %w", err)
	}
	if err := os.WriteFile(disk.File, nil, 0o600); err != nil {
		return fmt.Errorf("make a disk: %w", err)
	}
	if err := os.Truncate(disk.File, int64(size)); err != nil {
		return fmt.Errorf("make a disk: %w", err)
	}
	if err := c.state.update(func(s *stateData) { s.Disks = append(s.Disks, disk) }); err != nil {
		return err
	}
	return c.attachDisk(ctx, disk.File)
}

// attachDisk attaches a disk under a new device name.
func (c *Cluster) attachDisk(ctx context.Context, file string) error {
	device, err := loop.Attach(file, "--partscan")
	if err != nil {
		return err
	}
	return c.recordDevice(ctx, file, device)
}

// recordDevice records the name of a disk that was attached, and reads its partition table, which not every kernel does itself.
func (c *Cluster) recordDevice(ctx context.Context, file, device string) error {
	_, _ = c.Runner.Run(ctx, command.Cmd{Name: "partx", Args: []string{"--update", device}}) // fails for a disk without a table
	return c.state.update(func(s *stateData) {
		for i := range s.Disks {
			if s.Disks[i].File == file {
				s.Disks[i].Device = device
			}
		}
	})
}

// GrowDisk enlarges a node's first disk while it is in use, as a hypervisor can.
func (c *Cluster) GrowDisk(ctx context.Context, node string, size storage.Bytes) error {
	for _, d := range c.state.snapshot().Disks {
		if d.Node != node {
			continue
		}
		if err := os.Truncate(d.File, int64(size)); err != nil {
			return fmt.Errorf("make a disk larger: %w", err)
		}
		if _, err := c.Runner.Run(ctx, command.Cmd{Name: "losetup", Args: []string{"--set-capacity", d.Device}}); err != nil {
			return fmt.Errorf("make a disk larger: %w", err)
		}
		return nil
	}
	return fault.New(fault.NotFound, "node %s has no disk", node)
}

// RenameDisks changes the device names of a powered-off node's disks, as a reboot may. The first disk gets a new name, and every other disk
// gets the former name of the disk before it.
func (c *Cluster) RenameDisks(ctx context.Context, node string) error {
	former := ""
	for _, d := range c.state.snapshot().Disks {
		var err error
		switch {
		case d.Node != node:
			continue
		case former == "":
			err = c.attachDisk(ctx, d.File)
		default:
			err = errors.Join(loop.Replace(former, d.File, "--partscan"), c.recordDevice(ctx, d.File, former))
		}
		if err != nil {
			return err
		}
		former = d.Device
	}
	return loop.Detach(former)
}

// LoseDisk permanently removes the first disk of a powered-off node.
func (c *Cluster) LoseDisk(node string) error {
	disks := c.state.snapshot().Disks
	i := slices.IndexFunc(disks, func(d nodeDisk) bool { return d.Node == node })
	if i < 0 {
		return fault.New(fault.NotFound, "node %s has no disk", node)
	}
	if err := loop.Detach(disks[i].Device); err != nil {
		return err
	}
	if err := os.Remove(disks[i].File); err != nil {
		return fmt.Errorf("lose a disk: %w", err)
	}
	return c.state.update(func(s *stateData) {
		s.Disks = slices.DeleteFunc(s.Disks, func(d nodeDisk) bool { return d.File == disks[i].File })
		s.LostDisks++
	})
}

// DevicesOf returns the current paths of a node's disks, in the order in which they were added.
func (c *Cluster) DevicesOf(node string) (devices []string) {
	for _, d := range c.state.snapshot().Disks {
		if d.Node == node {
			devices = append(devices, d.Device)
		}
	}
	return devices
}

// DisksFlag returns the operator flag that assigns devices to nodes.
func (c *Cluster) DisksFlag() string {
	var list []string
	for _, d := range c.state.snapshot().Disks {
		list = append(list, d.Node+"="+d.Device)
	}
	return "--devices=" + strings.Join(list, ",")
}

// removeDisks detaches the disks. It finds them by backing file, because a device name may have been reused.
func (c *Cluster) removeDisks(ctx context.Context) error {
	var failures []error
	for _, d := range c.state.snapshot().Disks {
		result, err := c.Runner.Run(ctx, command.Cmd{Name: "losetup", Args: []string{"--noheadings", "--output", "NAME", "--associated", d.File}})
		failures = append(failures, err)
		for device := range strings.FieldsSeq(string(result.Stdout)) {
			failures = append(failures, loop.Detach(device))
		}
	}
	return errors.Join(append(failures, os.RemoveAll(c.diskDir()))...)
}

func (c *Cluster) diskDir() string { return filepath.Join(c.Dir, "disks") }
