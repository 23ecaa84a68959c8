package rescue

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
)

// The methods in this file are for a caller on the node itself, because a single-machine cluster has no operator.

// Gather collects the monitors' database from the given OSDs, and returns the database's directory. It also returns one error per OSD,
// which is nil if that OSD was read successfully.
func (n *Node) Gather(ctx context.Context, list []OSD) (database string, failed []error, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.clearScratch(); err != nil {
		return "", nil, err
	}
	failed = make([]error, len(list))
	for i, o := range list {
		_, failed[i] = n.add(ctx, o, false)
	}
	return n.scratch(databaseDir), failed, ctx.Err()
}

// WhyNotOpen returns why the installed release of Ceph must not open an OSD's store, or "".
func (n *Node) WhyNotOpen(ctx context.Context, o OSD, installed config.Version) string {
	label, _ := osd.ReadReleases(ctx, n.Runner, o.Device) // no tool opens a store without a label
	return label.WhyNot(installed)
}

// Prime creates an OSD's data directory from the label of its device, and links it to o.Device.
func (n *Node) Prime(ctx context.Context, o OSD, dir string) error {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return fmt.Errorf("create the directory of an OSD: %w", err)
	}
	if _, err := n.prime(ctx, o, dir); err != nil {
		return fmt.Errorf("read the BlueStore label of %s: %w", o.Disk, err)
	}
	return linkDevices(dir, o)
}

func linkDevices(dir string, o OSD) error {
	for name, device := range map[string]string{config.BlockFile: o.Device, config.DBLink: o.DB} {
		link := filepath.Join(dir, name)
		if info, err := os.Lstat(link); err == nil && info.Mode().IsRegular() {
			return fault.New(fault.Precondition, "%s contains the data of an OSD", link)
		}
		if device == "" {
			continue
		}
		if err := errors.Join(os.RemoveAll(link), os.Symlink(device, link)); err != nil {
			return err
		}
	}
	return nil
}

// NewestEpoch returns the epoch of the newest OSD map that a stopped OSD has.
func (n *Node) NewestEpoch(ctx context.Context, o OSD) (uint64, error) {
	dir, err := os.MkdirTemp(n.Paths.Dir, "osd-")
	if err != nil {
		return 0, fmt.Errorf("create the directory of an OSD: %w", err)
	}
	defer os.RemoveAll(dir)
	if err := n.Prime(ctx, o, dir); err != nil {
		return 0, err
	}
	_, newest, err := daemon.StoppedOSD{Runner: n.Runner, Dir: dir}.Epochs(ctx)
	if err != nil {
		return 0, fmt.Errorf("read the superblock of %s: %w", o.Disk, err)
	}
	return newest, nil
}
