package supervisor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

func (s *startup) osdsCreated(context.Context) (bool, error) {
	for _, osd := range s.in.OwnOSDs() {
		if !s.in.IsCreated(config.OSDRef(osd.ID)) {
			return false, nil
		}
	}
	return true, nil
}

// makeOSDs creates the missing stores in parallel.
func (s *startup) makeOSDs(ctx context.Context) error {
	if err := s.takeDisks(ctx); err != nil {
		return err
	}
	own := s.in.OwnOSDs()
	errs := make([]error, len(own))
	var wg sync.WaitGroup
	for i, osd := range own {
		if !s.in.IsCreated(config.OSDRef(osd.ID)) {
			wg.Go(func() { errs[i] = s.makeOSD(ctx, osd) })
		}
	}
	wg.Wait()
	return errors.Join(errs...)
}

// makeOSD creates one store. It first deletes the remains of an interrupted mkfs. That is safe, because an OSD whose store is not marked as
// finished has never run. A cluster that has formed does not get here, even if a marker is lost.
func (s *startup) makeOSD(ctx context.Context, osd installation.OSDState) error {
	if osd.Disk != "" {
		return s.makeOnDisk(ctx, osd)
	}
	r := config.OSDRef(osd.ID)
	data := s.in.Paths.Data(r)
	if err := os.RemoveAll(data); err != nil {
		return fmt.Errorf("clear the unfinished BlueStore data of %s: %w", r.Name(), err)
	}
	if err := os.Mkdir(data, 0o750); err != nil {
		return fmt.Errorf("create the BlueStore data of %s: %w", r.Name(), err)
	}
	if _, err := s.in.Tools.Runner.Run(ctx, sizing.WithDefaults(s.in.Config.OSDMkfsCommand(r, osd.UUID), s.in.Paths, r)); err != nil {
		return fmt.Errorf("create the BlueStore data of %s: %w", r.Name(), err)
	}
	return daemon.Mark(s.in.Paths, r)
}

// takeDisks checks that every disk without a finished store is free. It records each such disk as taken before anything is written to it.
func (s *startup) takeDisks(ctx context.Context) error {
	changed := false
	for i := range s.in.State.OSDs {
		osd := &s.in.State.OSDs[i]
		if osd.Disk == "" || osd.HandedOver && !osd.Encrypted || osd.HasStarted || s.in.IsCreated(config.OSDRef(osd.ID)) {
			continue
		}
		d, err := installation.OpenDisk(osd.Disk)
		if err != nil {
			return err
		}
		disks := d.Disks(s.in.State.FSID)
		found, err := d.Find(ctx, disks)
		if err != nil {
			return err
		}
		if err := d.CheckIdentity(found, osd.DiskID); err != nil {
			return err
		}
		if osd.Taken && hasStoreOf(found, osd.UUID) {
			continue
		}
		if err := d.CheckFree(ctx, disks, found); err != nil {
			return err
		}
		changed = changed || !osd.Taken
		osd.Taken = true
	}
	if changed {
		return s.in.State.Save(s.in.Dir)
	}
	return nil
}

// nodeOf finds an OSD's disk, and returns it with a node that can work on it.
func (s *startup) nodeOf(ctx context.Context, o installation.OSDState) (*osd.Node, storage.Disk, error) {
	d, err := installation.OpenDisk(o.Disk)
	if err != nil {
		return nil, storage.Disk{}, err
	}
	disks := d.Disks(s.in.State.FSID)
	found, err := d.Find(ctx, disks)
	if err != nil {
		return nil, found, err
	}
	cluster, err := s.access.Connect(ctx)
	return &osd.Node{Cluster: cluster, Run: s.in.Tools.Runner, Disks: disks, FSID: s.in.State.FSID, Paths: s.in.Paths}, found, err
}

// makeOnDisk creates a store with package osd. The supervisor starts the daemon.
func (s *startup) makeOnDisk(ctx context.Context, o installation.OSDState) error {
	r := config.OSDRef(o.ID)
	node, found, err := s.nodeOf(ctx, o)
	if err != nil {
		return err
	}
	if err := s.register(ctx, o); err != nil {
		return err
	}
	if err := node.Make(ctx, osd.Request{UUID: o.UUID, Disk: found.ID}); err != nil {
		return fmt.Errorf("create the BlueStore data of %s: %w", r.Name(), err)
	}
	return finishOnDisk(s.in.Paths, o)
}

// finishOnDisk prepares the directory of an OSD for the supervisor, which starts it without looking for its disk.
func finishOnDisk(paths config.Paths, o installation.OSDState) error {
	r := config.OSDRef(o.ID)
	link := paths.Block(o.ID) // after a boot the device may have another name
	if err := errors.Join(os.Remove(link), os.Symlink(o.Disk, link)); err != nil {
		return fmt.Errorf("link the block device of %s: %w", r.Name(), err)
	}
	return daemon.Mark(paths, r)
}

// register adds the OSD to the OSD map. It is idempotent.
func (s *startup) register(ctx context.Context, o installation.OSDState) error {
	c, err := s.access.Connect(ctx)
	if err == nil {
		err = commands.OSDCreate(ctx, c, o.UUID, o.ID)
	}
	if err != nil {
		return fmt.Errorf("register osd.%d: %w", o.ID, err)
	}
	return nil
}

// hasStoreOf reports whether the disk contains the store of the OSD with this UUID, even an incomplete one.
func hasStoreOf(d storage.Disk, uuid string) bool {
	return slices.ContainsFunc(d.Contents, func(c storage.Content) bool { return c.OSD != nil && c.OSD.UUID == uuid })
}
