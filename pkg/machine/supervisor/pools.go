package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
)

// firstPools are the pools that a cluster starts with. They have few PGs, because each costs memory and peering time.
var firstPools = []admin.Pool{
	{Name: config.PoolRBD, Application: "rbd", PGs: 16},
	{Name: config.PoolRecords, Application: admin.RecordsApplication, PGs: 8},
	{Name: config.PoolMeta, PGs: 8},
	{Name: config.PoolData, PGs: 16},
}

func (s *startup) makePools(ctx context.Context) error { return s.access.EnsurePools(ctx, firstPools) }

func (s *startup) makeFilesystem(ctx context.Context) error {
	c, err := s.access.Connect(ctx)
	if err != nil {
		return err
	}
	recovers := s.in.State.Rescue.Stage == installation.RescueStarting
	if s.in.State.Formed && !recovers { // after `ceph fs rm`, the pools still contain the files
		if recovers, err = admin.NeedsFilesystemRecovery(ctx, c, services.FirstFilesystem()); err != nil {
			return err
		}
	}
	if recovers {
		err = recoverFilesystem(ctx, c)
	} else {
		err = admin.CreateFilesystem(ctx, c, services.FirstFilesystem())
	}
	if err != nil {
		return err
	}
	if err := s.startMDS(ctx); err != nil {
		return err
	}
	if s.in.State.Formed {
		return nil
	}
	// Validate the pool for snapshots now, so that the first image does not have to wait for the validation.
	ctx, cancel := context.WithTimeout(ctx, installation.OSDsTimeout)
	defer cancel()
	_, err = s.in.Tools.Runner.Run(ctx, command.Cmd{Name: "rbd", Args: []string{
		"--conf", s.in.Paths.Conf(), "--name", config.Admin, "pool", "init", config.PoolRBD,
	}})
	return err
}

// recoverFilesystem waits until the OSDs serve the file system's metadata, and recreates the file system from it.
func recoverFilesystem(ctx context.Context, c ceph.Cluster) error {
	var last error
	err := wait.Within(ctx, installation.OSDsTimeout, "the file system's metadata cannot be read", "`holdfast status`",
		func(ctx context.Context) (bool, error) {
			last = admin.EnsureFilesystem(ctx, c, services.FirstFilesystem())
			return last == nil || errors.Is(last, admin.ErrSeveralRanks) || errors.Is(last, admin.ErrNewDataPool), last
		})
	return cmp.Or(err, last)
}

// startMDS starts the MDS after the manager. The order matters because a new manager blocklists the CephFS client of its dead predecessor.
// An MDS that starts afterwards does not wait for that client to reconnect (MDSRank::reconnect_start).
func (s *startup) startMDS(ctx context.Context) error {
	var before commands.Filesystem
	err := wait.Within(ctx, installation.MgrTimeout, "no manager became active", s.in.Paths.Log(), func(ctx context.Context) (bool, error) {
		c, err := s.access.Connect(ctx)
		if err != nil {
			return false, err
		}
		mgr, err := commands.MgrDump(ctx, c)
		if err != nil || !mgr.Available || mgr.ActiveGID == s.oldMgr {
			return false, err
		}
		before, err = s.mdsMap(ctx)
		return err == nil, err
	})
	if err != nil {
		return err
	}
	started, err := s.processes.StartDaemon(installation.MDSRef())
	for key, server := range before.MDSMap.Info {
		if started && server.Name == installation.MDSRef().ID {
			s.deadMDS = key
		}
	}
	return err
}

// mdsMap returns the zero value if the file system does not exist.
func (s *startup) mdsMap(ctx context.Context) (none commands.Filesystem, err error) {
	c, err := s.access.Connect(ctx)
	if err != nil {
		return none, err
	}
	all, err := commands.FSDump(ctx, c)
	if i := slices.IndexFunc(all, func(fs commands.Filesystem) bool { return fs.MDSMap.Name == config.Filesystem }); i >= 0 {
		return all[i], nil
	}
	return none, err
}

// awaitMDS waits for CephFS. An existing cluster starts without it, because RBD volumes and S3 do not need it.
func (s *startup) awaitMDS(ctx context.Context) error {
	isOptional := s.in.State.Formed && s.in.State.Rescue.Stage != installation.RescueStarting
	if isOptional && s.isFilesystemFailed(ctx) {
		s.life.Notify(fmt.Sprintf("CephFS stays down, because an administrator has stopped it: to start it, run `%s`",
			datadir.Command(s.in.Dir, "ceph", "fs", "set", config.Filesystem, "joinable", "true")))
		return nil
	}
	err := wait.Within(ctx, installation.MDSTimeout, "no MDS became active", s.in.Paths.Log(), func(ctx context.Context) (bool, error) {
		fs, err := s.mdsMap(ctx)
		if err != nil {
			return false, err
		}
		delete(fs.MDSMap.Info, s.deadMDS) // after a power cut, the map shows it as active until the monitors hear of the new one
		return fs.Active() > 0, fmt.Errorf("the MDS is not active yet")
	})
	if isOptional && errors.Is(err, fault.Unavailable) && ctx.Err() == nil {
		s.life.Notify("CephFS is not available, because no MDS became active: see `holdfast status`")
		return nil
	}
	return err
}

// isFilesystemFailed reports whether `ceph fs fail` is known to keep every MDS from serving the file system.
func (s *startup) isFilesystemFailed(ctx context.Context) bool {
	fs, err := s.mdsMap(ctx)
	return err == nil && fs.MDSMap.Name != "" && !fs.IsJoinable() && fs.Active() == 0
}

// recordCopies marks the pools created during bring-up as sized by Holdfast, so that they get more replicas when the cluster grows.
func (s *startup) recordCopies(ctx context.Context) error {
	c, err := s.access.Connect(ctx)
	if err != nil {
		return err
	}
	return admin.RecordCopies(ctx, c, slices.Concat(firstPools, installation.GatewayPools), s.in.Config.Copies())
}

// makeGroup creates the subvolume group. Success also proves that the mgr serves commands.
func (s *startup) makeGroup(ctx context.Context) error {
	return wait.Within(ctx, installation.MgrTimeout, "the Ceph manager does not accept commands",
		s.in.Paths.Log(), func(ctx context.Context) (bool, error) {
			r, err := s.access.CephReport(ctx)
			if err != nil || !r.MgrMap.Available {
				return false, err
			}
			if s.in.State.Formed && !r.MDSActive() { // the command would wait for an MDS
				return true, nil
			}
			c, err := s.access.Connect(ctx)
			if err == nil {
				err = admin.EnsureCSIGroup(ctx, c, config.Filesystem)
			}
			return err == nil, err
		})
}
