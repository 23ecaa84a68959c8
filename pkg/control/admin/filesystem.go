package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Filesystem is the spec of a CephFS file system. Its pools must exist.
type Filesystem struct {
	Name         string
	MetadataPool string
	DataPools    []string // at least one; the first is the default and cannot change
}

// CreateFilesystem creates a file system with its first data pool, unless it exists. Ceph refuses pools that already contain a file system.
// Unlike EnsureFilesystem, CreateFilesystem never waits for an OSD.
func CreateFilesystem(ctx context.Context, c commands.Conn, fs Filesystem) error {
	if err := commands.FSNew(ctx, c, fs.Name, fs.MetadataPool, fs.DataPools[0]); err != nil {
		return fmt.Errorf("create file system %s: %w", fs.Name, err)
	}
	return nil
}

// EnsureFilesystem creates a missing file system and adds its missing data pools. Monitors that were rebuilt from the OSDs know the pools
// but not the file systems. So if the metadata pool already contains a file system, that file system is recreated with its files and its
// ID. The error is ErrNewDataPool or ErrSeveralRanks if it cannot be started safely.
func EnsureFilesystem(ctx context.Context, c ceph.Cluster, fs Filesystem) error {
	current, err := DataPools(ctx, c, fs.Name)
	if err != nil {
		return err
	}
	if len(current) == 0 {
		if err := createOrRecover(ctx, c, fs); err != nil {
			return err
		}
	}
	if err := addDataPools(ctx, c, fs.Name, fs.DataPools[1:]); err != nil {
		return err
	}
	return finishRecovery(ctx, c, fs)
}

// addDataPools adds the pools that a file system lacks. Ceph 18 refuses a pool that is tagged as a data pool, even of the same file system
// (_check_pool in src/mon/FSCommands.cc), so such a tag is removed first. Ceph then sets it again.
func addDataPools(ctx context.Context, c commands.Conn, filesystem string, pools []string) error {
	current, err := DataPools(ctx, c, filesystem)
	missing := slices.DeleteFunc(slices.Clone(pools), func(pool string) bool { return slices.Contains(current, pool) })
	if err != nil || len(missing) == 0 {
		return err
	}
	m, err := commands.OSDDump(ctx, c)
	if err != nil {
		return fmt.Errorf("list the pools: %w", err)
	}
	for _, pool := range missing {
		if p, _ := m.Pool(pool); isDataPoolOf(p, filesystem) {
			err = commands.PoolRemoveApplicationKey(ctx, c, pool, "cephfs", "data")
		}
		if err == nil {
			err = commands.FSAddDataPool(ctx, c, filesystem, pool)
		}
		if err != nil {
			return fmt.Errorf("add data pool %s to file system %s: %w", pool, filesystem, err)
		}
	}
	return nil
}

// DataPools returns the data pools of a file system, or nil if it does not exist.
func DataPools(ctx context.Context, c commands.Conn, filesystem string) ([]string, error) {
	pools, err := poolsOfFilesystem(ctx, c, filesystem)
	return pools.DataPools, err
}

func poolsOfFilesystem(ctx context.Context, c commands.Conn, filesystem string) (commands.FSPools, error) {
	list, err := commands.FSList(ctx, c)
	if err != nil {
		return commands.FSPools{}, fmt.Errorf("list the file systems: %w", err)
	}
	for _, fs := range list {
		if fs.Name == filesystem {
			return fs, nil
		}
	}
	return commands.FSPools{}, nil
}

// FindFilesystem returns the state of a file system, or nil if it does not exist.
func FindFilesystem(ctx context.Context, c commands.Conn, name string) (*commands.Filesystem, error) {
	list, err := commands.FSDump(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("look up file system %s: %w", name, err)
	}
	for i := range list {
		if list[i].MDSMap.Name == name {
			return &list[i], nil
		}
	}
	return nil, nil
}

// EnsureRanks sets the number of active metadata servers, and whether standby servers follow their journals. It returns
// ErrForgottenRank, and changes nothing, if an additional server would destroy files.
func EnsureRanks(ctx context.Context, c ceph.Cluster, fs *commands.Filesystem, ranks int, standbyReplay bool) error {
	set := func(name string, current, desired any) error {
		if current == desired {
			return nil
		}
		if err := commands.FSSet(ctx, c, fs.MDSMap.Name, name, fmt.Sprint(desired)); err != nil {
			return fmt.Errorf("set %s to %v: %w", name, desired, err)
		}
		return nil
	}
	if ranks > fs.MDSMap.Max {
		if err := checkRanksKnown(ctx, c, fs, ranks); err != nil {
			return err
		}
	}
	if err := set("max_mds", fs.MDSMap.Max, ranks); err != nil {
		return explainRefusedRanks(ctx, c, fs.MDSMap.Name, ranks, err)
	}
	// A standby-replay server cannot take any other rank, so let all ranks start first.
	allowed := fs.AllowsStandbyReplay()
	return set("allow_standby_replay", allowed, standbyReplay && (allowed || fs.Active() >= ranks))
}

// ErrRanksWait means that the number of active metadata servers changes once a health warning has cleared.
var ErrRanksWait = errors.New("the monitors refuse that while a metadata server has a health warning")

// explainRefusedRanks returns ErrRanksWait if a warning explains why max_mds was refused (SetHandler in src/mon/FSCommands.cc).
func explainRefusedRanks(ctx context.Context, c commands.Conn, filesystem string, ranks int, refusal error) error {
	if !errors.Is(refusal, fault.Denied) {
		return refusal
	}
	status, err := commands.GetStatus(ctx, c)
	var warnings []string
	for _, name := range slices.Sorted(maps.Keys(status.Health.Checks)) {
		if strings.HasPrefix(name, "MDS_") {
			warnings = append(warnings, name+" ("+status.Health.Checks[name].Summary.Message+")")
		}
	}
	if err != nil || len(warnings) == 0 {
		return refusal
	}
	return fault.New(fault.Precondition, "waiting to set the active metadata servers of %s to %d, because %w: %s. Fix its cause, which "+
		"`ceph health detail` shows. To continue despite the warning, run `ceph fs set %s max_mds %d --yes-i-really-mean-it`",
		filesystem, ranks, ErrRanksWait, strings.Join(warnings, ", "), shell.Quote(filesystem), ranks)
}

// EnsureMDS creates the user of a metadata server that prefers one file system, and returns it with its key.
func EnsureMDS(ctx context.Context, c commands.Conn, server config.Ref, filesystem string) (config.Entity, error) {
	user, err := EnsureUser(ctx, c, config.Entity{Name: server.Name(), Caps: config.CapsOf(server)})
	if err != nil {
		return user, err
	}
	if err := commands.ConfigSet(ctx, c, server.Name(), "mds_join_fs", filesystem); err != nil {
		return user, fmt.Errorf("assign the metadata server %s to file system %s: %w", server.Name(), filesystem, err)
	}
	return user, nil
}
