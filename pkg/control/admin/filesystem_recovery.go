package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// Monitors that were rebuilt from the OSDs know the pools of a file system, but not the file system. `fs new --recover` restores only
// rank 0 (doc/cephfs/recover-fs-after-mon-store-loss.rst). Any other rank then counts as new: it discards its journal and resets its inode
// table (MDSRank::boot_create), so that new files get the inode numbers, and with them the data objects, of existing files.

// recoveryKey is a key prefix, to which a file system's name is appended. The key marks a file system that is being recreated on existing
// pools and is not joinable yet. Its value lists the file system's data pools; older versions stored true.
const recoveryKey = "holdfast/filesystem-again/"

// NeedsFilesystemRecovery reports whether the cluster's last file system was removed and has left its metadata pool, or its recovery was
// interrupted. The check never waits for an OSD.
func NeedsFilesystemRecovery(ctx context.Context, c ceph.Cluster, fs Filesystem) (bool, error) {
	list, err := c.Filesystems(ctx)
	if err != nil {
		return false, fmt.Errorf("list the file systems: %w", err)
	}
	if len(list) > 0 {
		_, marked, err := readRecoveryMark(ctx, c, fs.Name)
		return marked, err
	}
	m, err := commands.OSDDump(ctx, c)
	if err != nil {
		return false, fmt.Errorf("list the pools: %w", err)
	}
	pool, _ := m.Pool(fs.MetadataPool)
	return pool.Applications["cephfs"]["metadata"] == fs.Name, nil
}

func readRecoveryMark(ctx context.Context, c commands.Conn, filesystem string) (mark []byte, found bool, err error) {
	mark, err = commands.ConfigKeyGet(ctx, c, recoveryKey+filesystem)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return nil, false, fmt.Errorf("check whether file system %s is being recovered: %w", filesystem, err)
	}
	return mark, err == nil, nil
}

// hasInodeTable reports whether a rank has ever been active. The inode table is the first object that a new rank creates.
func hasInodeTable(ctx context.Context, c ceph.Cluster, metadataPool string, rank int) (bool, error) {
	_, err := c.Objects(metadataPool, "").Read(ctx, fmt.Sprintf("mds%d_inotable", rank))
	if err != nil && !errors.Is(err, fault.NotFound) {
		return false, fmt.Errorf("check whether pool %s contains the metadata of rank %d: %w", metadataPool, rank, err)
	}
	return err == nil, nil
}

// ErrNewDataPool means that a file system is not recreated, because one of its data pools may have been replaced by an empty one.
var ErrNewDataPool = errors.New("files could lack their contents")

func createOrRecover(ctx context.Context, c ceph.Cluster, fs Filesystem) error {
	exists, err := hasInodeTable(ctx, c, fs.MetadataPool, 0)
	if err != nil {
		return err
	}
	if !exists {
		return CreateFilesystem(ctx, c, fs)
	}
	m, err := commands.OSDDump(ctx, c)
	if err != nil {
		return fmt.Errorf("list the pools: %w", err)
	}
	var dataPools []string
	for _, p := range m.Pools {
		if isDataPoolOf(p, fs.Name) {
			dataPools = append(dataPools, p.Name)
		}
	}
	for _, pool := range fs.DataPools {
		if !slices.Contains(dataPools, pool) {
			return fault.New(fault.Precondition, "cannot recover file system %s from its metadata in pool %s: pool %s is not one of its "+
				`former data pools %q, so %w. See "Missing data" in docs/guides/volumes.md`, fs.Name, fs.MetadataPool, pool, dataPools, ErrNewDataPool)
		}
	}
	if err := storeJSON(ctx, c, recoveryKey+fs.Name, dataPools); err != nil {
		return err
	}
	if err := commands.FSRecover(ctx, c, fs.Name, fs.MetadataPool, fs.DataPools[0], formerID(m.Pools, fs.MetadataPool)); err != nil {
		return fmt.Errorf("recreate file system %s: %w", fs.Name, err)
	}
	return nil
}

func isDataPoolOf(p commands.Pool, filesystem string) bool {
	return p.Applications["cephfs"]["data"] == filesystem
}

// formerID infers the ID that a file system had, which is part of its volumes' handles. Ceph numbers both file systems and pools in the
// order of their creation.
func formerID(pools []commands.Pool, metadataPool string) int {
	list := slices.DeleteFunc(slices.Clone(pools), func(p commands.Pool) bool { return p.Applications["cephfs"]["metadata"] == "" })
	slices.SortFunc(list, func(a, b commands.Pool) int { return cmp.Compare(a.ID, b.ID) })
	for i, p := range list {
		if p.Name == metadataPool {
			return i + 1
		}
	}
	return len(list) + 1
}

// finishRecovery gives a recreated file system its former data pools, and makes it joinable. A file system that an administrator has made
// unjoinable has no recoveryKey mark, and is left unchanged.
func finishRecovery(ctx context.Context, c ceph.Cluster, fs Filesystem) error {
	mark, marked, err := readRecoveryMark(ctx, c, fs.Name)
	if !marked {
		return err
	}
	state, err := FindFilesystem(ctx, c, fs.Name)
	if err != nil {
		return err
	}
	if state == nil || !state.IsJoinable() { // otherwise the administrator has taken over
		if err := addFormerDataPools(ctx, c, fs.Name, mark); err != nil {
			return err
		}
		if err := checkHadOneRank(ctx, c, fs); err != nil {
			return err
		}
		if err := commands.FSSet(ctx, c, fs.Name, "joinable", "true"); err != nil {
			return fmt.Errorf("mark file system %s as joinable: %w", fs.Name, err)
		}
	}
	return commands.ConfigKeyRemove(ctx, c, recoveryKey+fs.Name)
}

// addFormerDataPools adds the pools that a recovery's mark lists, if they still exist. A pool that was once removed from the file system is
// among them, because it keeps its tag.
func addFormerDataPools(ctx context.Context, c ceph.Cluster, filesystem string, mark []byte) error {
	var pools []string
	_ = json.Unmarshal(mark, &pools) // the mark of an older version lists no pools
	m, err := commands.OSDDump(ctx, c)
	if err != nil {
		return fmt.Errorf("list the pools: %w", err)
	}
	pools = slices.DeleteFunc(pools, func(name string) bool { _, exists := m.Pool(name); return !exists })
	if err := addDataPools(ctx, c, filesystem, pools); err != nil {
		return fmt.Errorf("%w; if the file system no longer uses that pool, rename it with `ceph osd pool rename`", err)
	}
	return nil
}

// severalRanksHelp names the manual's section on a file system that had several ranks.
const severalRanksHelp = `"A file system had several active metadata servers" in docs/guides/operator-runbooks.md`

// ErrSeveralRanks means that a recreated file system is not started until an administrator has repaired it.
var ErrSeveralRanks = errors.New("it has had several active metadata servers, and Ceph can recover only one")

func checkHadOneRank(ctx context.Context, c ceph.Cluster, fs Filesystem) error {
	several, err := hasInodeTable(ctx, c, fs.MetadataPool, 1)
	if err != nil || !several {
		return err
	}
	return fault.New(fault.Precondition, "file system %s was recreated from its pools, but not started: %w, so starting it could lose "+
		"files. Its data is unchanged. See %s", fs.Name, ErrSeveralRanks, severalRanksHelp)
}

// ErrForgottenRank means that a file system cannot get more active metadata servers.
var ErrForgottenRank = errors.New("starting it as a new rank would overwrite existing files")

// checkRanksKnown returns ErrForgottenRank if one of the first ranks has metadata, but the monitors have no record of it.
func checkRanksKnown(ctx context.Context, c ceph.Cluster, fs *commands.Filesystem, ranks int) error {
	pools, err := poolsOfFilesystem(ctx, c, fs.MDSMap.Name)
	if err != nil {
		return err
	}
	for rank := max(1, fs.MDSMap.Max); rank < ranks; rank++ {
		if slices.Contains(fs.MDSMap.In, rank) || slices.Contains(fs.MDSMap.Stopped, rank) {
			continue
		}
		if forgotten, err := hasInodeTable(ctx, c, pools.MetadataPool, rank); err != nil {
			return err
		} else if forgotten {
			return fault.New(fault.Precondition, "file system %s cannot have %d active metadata servers: rank %d was active before the "+
				"monitors were rebuilt, and %w. Request %d, and see %s", fs.MDSMap.Name, ranks, rank, ErrForgottenRank, rank, severalRanksHelp)
		}
	}
	return nil
}
