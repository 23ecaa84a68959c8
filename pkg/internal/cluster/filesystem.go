package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
)

// Filesystem is the spec of a CephFS file system. Its pools must exist.
type Filesystem struct {
	Name         string
	MetadataPool string
	DataPools    []string // at least one; the first is the default and cannot change
}

// inodeTable is the first object that the first metadata server of a file system creates.
const inodeTable = "mds0_inotable"

// recoveryKey is a key prefix, to which a file system's name is appended. The key marks a file system that is being recreated on existing
// pools and is not joinable yet.
const recoveryKey = "holdfast/filesystem-again/"

// CreateFilesystem creates a file system with its first data pool, unless it exists. Ceph refuses pools that already contain a file system.
// Unlike EnsureFilesystem, CreateFilesystem never waits for an OSD.
func CreateFilesystem(ctx context.Context, c cephadmin.Conn, fs Filesystem) error {
	if err := cephadmin.FSNew(ctx, c, fs.Name, fs.MetadataPool, fs.DataPools[0]); err != nil {
		return fmt.Errorf("create file system %s: %w", fs.Name, err)
	}
	return nil
}

// EnsureFilesystem creates a missing file system and adds its missing data pools. Monitors that were rebuilt from the OSDs know the pools
// but not the file systems. So if the metadata pool already contains a file system, that file system is recreated with its files and its
// ID.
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
	if err := finishRecovery(ctx, c, fs.Name); err != nil {
		return fmt.Errorf("mark file system %s as joinable: %w", fs.Name, err)
	}
	for _, pool := range fs.DataPools[1:] {
		if slices.Contains(current, pool) {
			continue
		}
		if err := cephadmin.FSAddDataPool(ctx, c, fs.Name, pool); err != nil {
			return fmt.Errorf("add data pool %s: %w", pool, err)
		}
	}
	return nil
}

// DataPools returns the data pools of a file system, or nil if it does not exist.
func DataPools(ctx context.Context, c cephadmin.Conn, filesystem string) ([]string, error) {
	list, err := cephadmin.FSList(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("list the file systems: %w", err)
	}
	for _, fs := range list {
		if fs.Name == filesystem {
			return fs.DataPools, nil
		}
	}
	return nil, nil
}

// FindFilesystem returns the state of a file system, or nil if it does not exist.
func FindFilesystem(ctx context.Context, c cephadmin.Conn, name string) (*cephadmin.Filesystem, error) {
	list, err := cephadmin.FSDump(ctx, c)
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

func createOrRecover(ctx context.Context, c ceph.Cluster, fs Filesystem) error {
	_, err := c.Objects(fs.MetadataPool, "").Read(ctx, inodeTable)
	if errors.Is(err, fault.NotFound) {
		return CreateFilesystem(ctx, c, fs)
	}
	if err != nil {
		return fmt.Errorf("check whether pool %s contains CephFS files: %w", fs.MetadataPool, err)
	}
	if err := storeJSON(ctx, c, recoveryKey+fs.Name, true); err != nil {
		return err
	}
	id, err := formerID(ctx, c, fs.MetadataPool)
	if err != nil {
		return err
	}
	if err := cephadmin.FSRecover(ctx, c, fs.Name, fs.MetadataPool, fs.DataPools[0], id); err != nil {
		return fmt.Errorf("recreate file system %s: %w", fs.Name, err)
	}
	return nil
}

// formerID infers the ID that a file system had, which is part of its volumes' handles. Ceph numbers both file systems and pools in the
// order of their creation.
func formerID(ctx context.Context, c cephadmin.Conn, metadataPool string) (int, error) {
	m, err := cephadmin.OSDDump(ctx, c)
	if err != nil {
		return 0, fmt.Errorf("list the pools: %w", err)
	}
	list := slices.DeleteFunc(m.Pools, func(p cephadmin.Pool) bool { return p.Applications["cephfs"]["metadata"] == "" })
	slices.SortFunc(list, func(a, b cephadmin.Pool) int { return cmp.Compare(a.ID, b.ID) })
	for i, p := range list {
		if p.Name == metadataPool {
			return i + 1, nil
		}
	}
	return len(list) + 1, nil
}

// finishRecovery makes a recreated file system joinable. A file system that an administrator has made unjoinable has no recoveryKey mark,
// and is left unchanged.
func finishRecovery(ctx context.Context, c cephadmin.Conn, name string) error {
	_, err := cephadmin.ConfigKeyGet(ctx, c, recoveryKey+name)
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := cephadmin.FSSet(ctx, c, name, "joinable", "true"); err != nil {
		return err
	}
	return cephadmin.ConfigKeyRemove(ctx, c, recoveryKey+name)
}

// EnsureRanks sets the number of active metadata servers, and whether standby servers follow their journals.
func EnsureRanks(ctx context.Context, c cephadmin.Conn, fs *cephadmin.Filesystem, ranks int, standbyReplay bool) error {
	set := func(name string, current, desired any) error {
		if current == desired {
			return nil
		}
		if err := cephadmin.FSSet(ctx, c, fs.MDSMap.Name, name, fmt.Sprint(desired)); err != nil {
			return fmt.Errorf("set %s to %v: %w", name, desired, err)
		}
		return nil
	}
	if err := set("max_mds", fs.MDSMap.Max, ranks); err != nil {
		return err
	}
	// A standby-replay server cannot take any other rank, so let all ranks start first.
	allowed := fs.AllowsStandbyReplay()
	return set("allow_standby_replay", allowed, standbyReplay && (allowed || fs.Active() >= ranks))
}

// EnsureMDS creates the user of a metadata server that prefers one file system, and returns it with its key.
func EnsureMDS(ctx context.Context, c cephadmin.Conn, server daemon.Ref, filesystem string) (daemon.Entity, error) {
	user, err := EnsureUser(ctx, c, daemon.Entity{Name: server.Name(), Caps: daemon.CapsOf(server)})
	if err != nil {
		return user, err
	}
	if err := cephadmin.ConfigSet(ctx, c, server.Name(), "mds_join_fs", filesystem); err != nil {
		return user, fmt.Errorf("assign the metadata server %s to file system %s: %w", server.Name(), filesystem, err)
	}
	return user, nil
}
