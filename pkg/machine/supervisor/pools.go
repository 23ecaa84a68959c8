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
)

// firstPools are the pools that a cluster starts with. They have few PGs, because each costs memory and peering time.
var firstPools = []admin.Pool{
	{Name: config.PoolRBD, Application: "rbd", PGs: 16},
	{Name: config.PoolRecords, Application: admin.RecordsApplication, PGs: 8},
	{Name: config.PoolMeta, PGs: 8},
	{Name: config.PoolData, PGs: 16},
}

func (s *startup) makePools(ctx context.Context) error { return s.access.ensurePools(ctx, firstPools) }

func firstFilesystem() admin.Filesystem {
	return admin.Filesystem{Name: config.Filesystem, MetadataPool: config.PoolMeta, DataPools: []string{config.PoolData}}
}

func (s *startup) makeFilesystem(ctx context.Context) error {
	c, err := s.access.connect(ctx)
	if err != nil {
		return err
	}
	recovers := s.state.Rescue.Stage == rescueStarting
	if s.state.Formed && !recovers { // after `ceph fs rm`, the pools still contain the files
		if recovers, err = admin.NeedsFilesystemRecovery(ctx, c, firstFilesystem()); err != nil {
			return err
		}
	}
	if recovers {
		err = recoverFilesystem(ctx, c)
	} else {
		err = admin.CreateFilesystem(ctx, c, firstFilesystem())
	}
	if err != nil {
		return err
	}
	if err := s.startMDS(ctx); err != nil {
		return err
	}
	if s.state.Formed {
		return nil
	}
	// Validate the pool for snapshots now, so that the first image does not have to wait for the validation.
	ctx, cancel := context.WithTimeout(ctx, osdsTimeout)
	defer cancel()
	_, err = s.tools.Runner.Run(ctx, command.Cmd{Name: "rbd", Args: []string{
		"--conf", s.paths.Conf(), "--name", config.Admin, "pool", "init", config.PoolRBD,
	}})
	return err
}

// recoverFilesystem waits until the OSDs serve the file system's metadata, and recreates the file system from it.
func recoverFilesystem(ctx context.Context, c ceph.Cluster) error {
	var last error
	err := wait.Within(ctx, osdsTimeout, "the file system's metadata cannot be read", "`holdfast status`",
		func(ctx context.Context) (bool, error) {
			last = admin.EnsureFilesystem(ctx, c, firstFilesystem())
			return last == nil || errors.Is(last, admin.ErrSeveralRanks) || errors.Is(last, admin.ErrNewDataPool), last
		})
	return cmp.Or(err, last)
}

// startMDS starts the MDS after the manager. The order matters because a new manager blocklists the CephFS client of its dead predecessor.
// An MDS that starts afterwards does not wait for that client to reconnect (MDSRank::reconnect_start).
func (s *startup) startMDS(ctx context.Context) error {
	var before commands.Filesystem
	err := wait.Within(ctx, mgrTimeout, "no manager became active", s.paths.Log(), func(ctx context.Context) (bool, error) {
		c, err := s.access.connect(ctx)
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
	started, err := s.processes.startDaemon(mdsRef())
	for key, server := range before.MDSMap.Info {
		if started && server.Name == mdsRef().ID {
			s.deadMDS = key
		}
	}
	return err
}

// mdsMap returns the zero value if the file system does not exist.
func (s *startup) mdsMap(ctx context.Context) (none commands.Filesystem, err error) {
	c, err := s.access.connect(ctx)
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
	isOptional := s.state.Formed && s.state.Rescue.Stage != rescueStarting
	if isOptional && s.isFilesystemFailed(ctx) {
		s.life.notify(fmt.Sprintf("CephFS stays down, because an administrator has stopped it: to start it, run `%s`",
			datadir.Command(s.dir, "ceph", "fs", "set", config.Filesystem, "joinable", "true")))
		return nil
	}
	err := wait.Within(ctx, mdsTimeout, "no MDS became active", s.paths.Log(), func(ctx context.Context) (bool, error) {
		fs, err := s.mdsMap(ctx)
		if err != nil {
			return false, err
		}
		delete(fs.MDSMap.Info, s.deadMDS) // after a power cut, the map shows it as active until the monitors hear of the new one
		return fs.Active() > 0, fmt.Errorf("the MDS is not active yet")
	})
	if isOptional && errors.Is(err, fault.Unavailable) && ctx.Err() == nil {
		s.life.notify("CephFS is not available, because no MDS became active: see `holdfast status`")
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
	c, err := s.access.connect(ctx)
	if err != nil {
		return err
	}
	return admin.RecordCopies(ctx, c, slices.Concat(firstPools, gatewayPools), s.config.Copies())
}

// makeGroup creates the subvolume group. Success also proves that the mgr serves commands.
func (s *startup) makeGroup(ctx context.Context) error {
	return wait.Within(ctx, mgrTimeout, "the Ceph manager does not accept commands",
		s.paths.Log(), func(ctx context.Context) (bool, error) {
			r, err := s.access.cephReport(ctx)
			if err != nil || !r.MgrMap.Available {
				return false, err
			}
			if s.state.Formed && !r.mdsActive() { // the command would wait for an MDS
				return true, nil
			}
			c, err := s.access.connect(ctx)
			if err == nil {
				err = admin.EnsureCSIGroup(ctx, c, config.Filesystem)
			}
			return err == nil, err
		})
}
