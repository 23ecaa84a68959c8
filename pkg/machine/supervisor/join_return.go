package supervisor

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd/osdhold"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// This file has both sides of the join of a reinstalled machine, which takes back its name and its OSDs.

// laterStart leaves the start of an OSD to its owner, which waits for the comparison of its history.
type laterStart struct{}

func (laterStart) Start(context.Context, int) error { return nil }
func (laterStart) Stop(context.Context, int) error  { return nil }

// restoreOSDDirectories recreates the directories and keys of the returning OSDs from their disks. It does not write to the disks.
func (s *startup) restoreOSDDirectories(ctx context.Context) error {
	state := s.in.Load()
	names := state.Disks()
	returning := slices.DeleteFunc(state.OSDs, func(o installation.OSDState) bool { return !o.Returned })
	scanner, err := installation.OSDScanner(s.in.Dir, s.in.State.FSID, names)
	if err != nil {
		return err
	}
	found, err := installation.ScanOSDs(ctx, scanner, names)
	if err != nil {
		return err
	}
	c, err := s.access.Connect(ctx)
	if err != nil {
		return err
	}
	node := &osd.Node{Cluster: c, Daemons: laterStart{}, Run: s.in.Tools.Runner, Disks: scanner, FSID: s.in.State.FSID, Paths: s.in.Paths}
	for _, o := range returning {
		if !s.in.IsCreated(config.OSDRef(o.ID)) {
			err = errors.Join(err, restoreOSDDirectory(ctx, node, o, found))
		}
	}
	return err
}

func restoreOSDDirectory(ctx context.Context, node *osd.Node, o installation.OSDState, found []installation.FoundOSD) error {
	i := slices.IndexFunc(found, func(f installation.FoundOSD) bool { return f.UUID == o.UUID })
	if i < 0 {
		return fault.New(fault.NotFound, "the disk of osd.%d is no longer connected: connect it", o.ID)
	}
	if err := osdhold.Set(node.Paths.Data(config.OSDRef(o.ID)), osdhold.Hold{State: osdhold.Unverified}); err != nil {
		return err
	}
	if err := node.Start(ctx, osd.Adoption{ID: o.ID, UUID: o.UUID, Disk: found[i].Disk.ID}); err != nil {
		return fmt.Errorf("take back osd.%d: %w", o.ID, err)
	}
	if !found[i].IsPlainDisk() { // the agent starts it
		return nil
	}
	return finishOnDisk(node.Paths, o)
}
