package supervisor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
)

func (s *startup) osdsCreated(context.Context) (bool, error) {
	for _, osd := range s.ownOSDs() {
		if !s.isCreated(config.OSDRef(osd.ID)) {
			return false, nil
		}
	}
	return true, nil
}

// agentOSDs returns the OSDs that the agent starts. These OSDs have a directory on this machine, but cluster.json does not assign them to
// the supervisor.
func (in *installation) agentOSDs() []config.Ref {
	entries, err := os.ReadDir(in.dir)
	if err != nil {
		return nil // an unreadable directory counts as having no OSDs
	}
	var list []config.Ref
	own := in.ownOSDs()
	for _, entry := range entries {
		text, isOSD := strings.CutPrefix(entry.Name(), string(config.OSD)+".")
		id, err := strconv.Atoi(text)
		isOwn := slices.ContainsFunc(own, func(o OSDState) bool { return o.ID == id })
		if isOSD && err == nil && entry.IsDir() && !isOwn {
			list = append(list, config.OSDRef(id))
		}
	}
	return list
}

// makeOSDs creates the missing stores in parallel.
func (s *startup) makeOSDs(ctx context.Context) error {
	if err := s.takeDisks(ctx); err != nil {
		return err
	}
	own := s.ownOSDs()
	errs := make([]error, len(own))
	var wg sync.WaitGroup
	for i, osd := range own {
		if !s.isCreated(config.OSDRef(osd.ID)) {
			wg.Go(func() { errs[i] = s.makeOSD(ctx, osd) })
		}
	}
	wg.Wait()
	return errors.Join(errs...)
}

// makeOSD creates one store. It first deletes the remains of an interrupted mkfs. That is safe, because an OSD whose store is not marked as
// finished has never run. A cluster that has formed does not get here, even if a marker is lost.
func (s *startup) makeOSD(ctx context.Context, osd OSDState) error {
	if osd.Disk != "" {
		return s.makeOnDisk(ctx, osd)
	}
	r := config.OSDRef(osd.ID)
	data := s.paths.Data(r)
	if err := os.RemoveAll(data); err != nil {
		return fmt.Errorf("clear the unfinished BlueStore data of %s: %w", r.Name(), err)
	}
	if err := os.Mkdir(data, 0o750); err != nil {
		return fmt.Errorf("create the BlueStore data of %s: %w", r.Name(), err)
	}
	if _, err := s.tools.Runner.Run(ctx, sizing.WithDefaults(s.config.OSDMkfsCommand(r, osd.UUID), s.paths, r)); err != nil {
		return fmt.Errorf("create the BlueStore data of %s: %w", r.Name(), err)
	}
	return daemon.Mark(s.paths, r)
}

// takeDisks checks that every disk without a finished store is free. It records each such disk as taken before anything is written to it.
func (s *startup) takeDisks(ctx context.Context) error {
	changed := false
	for i := range s.state.OSDs {
		osd := &s.state.OSDs[i]
		if osd.Disk == "" || osd.HandedOver || s.isCreated(config.OSDRef(osd.ID)) {
			continue
		}
		d, err := openDisk(osd.Disk)
		if err != nil {
			return err
		}
		disks := d.disks(s.state.FSID)
		found, err := d.find(ctx, disks)
		if err != nil {
			return err
		}
		if err := d.checkIdentity(found, osd.DiskID); err != nil {
			return err
		}
		if osd.Taken && hasStoreOf(found, osd.UUID) {
			continue
		}
		if err := d.checkFree(ctx, disks, found); err != nil {
			return err
		}
		changed = changed || !osd.Taken
		osd.Taken = true
	}
	if changed {
		return s.state.save(s.dir)
	}
	return nil
}

// makeOnDisk creates a store with package osd. The supervisor starts the daemon.
func (s *startup) makeOnDisk(ctx context.Context, o OSDState) error {
	r := config.OSDRef(o.ID)
	d, err := openDisk(o.Disk)
	if err != nil {
		return err
	}
	disks := d.disks(s.state.FSID)
	found, err := d.find(ctx, disks)
	if err != nil {
		return err
	}
	cluster, err := s.access.connect(ctx)
	if err != nil {
		return err
	}
	if err := s.register(ctx, o); err != nil {
		return err
	}
	node := &osd.Node{Cluster: cluster, Run: s.tools.Runner, Disks: disks, FSID: s.state.FSID, Paths: s.paths}
	if err := node.Make(ctx, osd.Request{UUID: o.UUID, Disk: found.ID}); err != nil {
		return fmt.Errorf("create the BlueStore data of %s: %w", r.Name(), err)
	}
	return finishOnDisk(s.paths, o)
}

// finishOnDisk prepares the directory of an OSD for the supervisor, which starts it without looking for its disk.
func finishOnDisk(paths config.Paths, o OSDState) error {
	r := config.OSDRef(o.ID)
	link := paths.Block(o.ID) // after a boot the device may have another name
	if err := errors.Join(os.Remove(link), os.Symlink(o.Disk, link)); err != nil {
		return fmt.Errorf("link the block device of %s: %w", r.Name(), err)
	}
	return daemon.Mark(paths, r)
}

// register adds the OSD to the OSD map. It is idempotent.
func (s *startup) register(ctx context.Context, o OSDState) error {
	c, err := s.access.connect(ctx)
	if err == nil {
		err = commands.OSDCreate(ctx, c, o.UUID, o.ID)
	}
	if err != nil {
		return fmt.Errorf("register osd.%d: %w", o.ID, err)
	}
	return nil
}
