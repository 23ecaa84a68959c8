package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// nodeDisk is a disk of a node: a sparse file behind a loop device.
type nodeDisk struct {
	Node   string `json:"node"`
	Device string `json:"device"`
	File   string `json:"file"`
}

// AddDisk adds a blank disk to a node. All nodes see all of the host's devices, so the operator needs DisksFlag to assign them to nodes.
func (c *Cluster) AddDisk(ctx context.Context, node string, size storage.Bytes) error {
	disk := nodeDisk{Node: node, File: filepath.Join(c.diskDir(), fmt.Sprintf("%s-%d", node, len(c.state.snapshot().Disks)))}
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

// attachDisk attaches a disk under the next free device name, as a machine does at boot.
func (c *Cluster) attachDisk(ctx context.Context, file string) error {
	result, err := c.Runner.Run(ctx, command.Cmd{Name: "losetup", Args: []string{"--find", "--show", "--partscan", file}})
	if err != nil {
		return fmt.Errorf("attach a disk: %w", err)
	}
	// Not every kernel reads partition tables itself. The command fails for a disk that has none.
	_, _ = c.Runner.Run(ctx, command.Cmd{Name: "partx", Args: []string{"--update", strings.TrimSpace(string(result.Stdout))}})
	return c.state.update(func(s *stateData) {
		for i := range s.Disks {
			if s.Disks[i].File == file {
				s.Disks[i].Device = strings.TrimSpace(string(result.Stdout))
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

// RenameDisks changes the device names of a powered-off node's disks, as a reboot may. One disk gets the former name of another.
func (c *Cluster) RenameDisks(ctx context.Context, node string) error {
	for _, d := range c.state.snapshot().Disks {
		if d.Node != node {
			continue
		}
		if err := c.attachDisk(ctx, d.File); err != nil { // attach before detaching, so that the old name is not reused
			return err
		}
		if _, err := c.Runner.Run(ctx, command.Cmd{Name: "losetup", Args: []string{"--detach", d.Device}}); err != nil {
			return fmt.Errorf("detach a disk: %w", err)
		}
	}
	return nil
}

// LoseDisk permanently removes the first disk of a powered-off node.
func (c *Cluster) LoseDisk(ctx context.Context, node string) error {
	disks := c.state.snapshot().Disks
	i := slices.IndexFunc(disks, func(d nodeDisk) bool { return d.Node == node })
	if i < 0 {
		return fault.New(fault.NotFound, "node %s has no disk", node)
	}
	if _, err := c.Runner.Run(ctx, command.Cmd{Name: "losetup", Args: []string{"--detach", disks[i].Device}}); err != nil {
		return fmt.Errorf("detach a disk: %w", err)
	}
	if err := os.Remove(disks[i].File); err != nil {
		return fmt.Errorf("lose a disk: %w", err)
	}
	return c.state.update(func(s *stateData) {
		s.Disks = slices.DeleteFunc(s.Disks, func(d nodeDisk) bool { return d.File == disks[i].File })
	})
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
		for _, device := range strings.Fields(string(result.Stdout)) {
			_, err := c.Runner.Run(ctx, command.Cmd{Name: "losetup", Args: []string{"--detach", device}})
			failures = append(failures, err)
		}
	}
	return errors.Join(append(failures, os.RemoveAll(c.diskDir()))...)
}

func (c *Cluster) diskDir() string { return filepath.Join(c.Dir, "disks") }
