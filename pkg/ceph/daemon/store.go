package daemon

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
)

// Store describes the store of a stopped monitor.
type Store struct {
	ID string `json:"id"` // the monitor's ID
	// Version is the store's last committed version. It is comparable between the monitors of a cluster.
	Version uint64 `json:"version,omitempty"`
	// Members lists the monitors in the store's monitor map.
	Members []string `json:"members,omitempty"`
	// OffersV1 is true if the monitor has an address for the protocol v1, which an encrypted cluster on Kubernetes lacks.
	OffersV1 bool `json:"offers_v1,omitempty"`
	// Rebuilt identifies the database, collected from the OSDs, from which the store was built. It is "" if the store was not rebuilt.
	Rebuilt string `json:"rebuilt,omitempty"`
	// Wrong explains why the store is unusable; "" if it is usable.
	Wrong string `json:"wrong,omitempty"`
}

// The prefix and name of the key with the last committed version. That key sorts after all others in a monitor's store.
const (
	paxosPrefix = "paxos"
	paxosLast   = "last_committed"
)

// firstMap is a key that a new store contains only until the first quorum has committed a monitor map.
const firstMap = "mkfs\tmonmap\n"

// Examine reads all keys of a monitor's store. It returns fault.Busy if the monitor is running, and fault.Exhausted if the node lacks the
// space or memory to read the store, which may be intact.
func Examine(ctx context.Context, runner command.Runner, p config.Paths, r config.Ref) (s Store, err error) {
	data := p.Data(r)
	s.ID = r.ID
	db := filepath.Join(data, "store.db")
	switch running, err := locked(filepath.Join(db, "LOCK")); {
	case errors.Is(err, fs.ErrNotExist):
		s.Wrong = "its directory contains no store"
		return s, nil
	case err != nil:
		return s, fmt.Errorf("examine the monitor store of %s: %w", r.Name(), err)
	case running:
		return s, fault.New(fault.Busy, "%s runs", r.Name())
	case !Made(p, r):
		s.Wrong = "the monitor store was never completely created"
		return s, nil
	}
	if rebuilt, err := os.ReadFile(filepath.Join(data, rebuiltMark)); err == nil {
		s.Rebuilt = string(rebuilt)
	}
	scratch, err := os.MkdirTemp("", "store-")
	if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		err = fault.New(fault.Exhausted, "%w: free some space on the node", err)
	}
	if err != nil {
		return s, fmt.Errorf("examine the monitor store of %s: %w", r.Name(), err)
	}
	defer os.RemoveAll(scratch)
	defer func() { err = errors.Join(err, restoreOwner(data)) }() // opening a store may create files with the wrong owner
	version, monmap := filepath.Join(scratch, "version"), filepath.Join(scratch, "monmap")
	listed, err := runner.Run(ctx, command.Cmd{Name: "ceph-kvstore-tool", Args: []string{"rocksdb", db, "list"}})
	if err == nil && !bytes.Contains(listed.Stdout, []byte(paxosPrefix+"\t"+paxosLast+"\n")) {
		s.Wrong = "the monitor store is damaged: parts of it cannot be read" // the tool stops at damage without reporting an error
		if bytes.Contains(listed.Stdout, []byte(firstMap)) {
			s.Wrong = "the monitor stopped before it received any cluster data"
		}
		return s, nil
	}
	for _, cmd := range []command.Cmd{
		{Name: "ceph-kvstore-tool", Args: []string{"rocksdb", db, "get", paxosPrefix, paxosLast, "out", version}},
		{Name: "ceph-monstore-tool", Args: []string{data, "get", "monmap", "--", "--out", monmap}},
	} {
		if err == nil {
			_, err = runner.Run(ctx, cmd)
		}
	}
	if exit := (*command.ExitError)(nil); errors.As(err, &exit) && ctx.Err() == nil {
		if err := shortage(exit, data, scratch); err != nil {
			return s, fmt.Errorf("examine the monitor store of %s: %w", r.Name(), err)
		}
		s.Wrong = "the monitor store is damaged: it cannot be opened"
		return s, nil
	}
	if err != nil {
		return s, fmt.Errorf("examine the monitor store of %s: %w", r.Name(), err)
	}
	number, err := os.ReadFile(version)
	if err != nil {
		return s, fault.New(fault.Invalid, "cannot read the version of the monitor store of %s: %w", r.Name(), err)
	}
	if len(number) != 8 {
		return s, fault.New(fault.Invalid, "the version of the monitor store of %s has %d bytes instead of 8", r.Name(), len(number))
	}
	s.Version = binary.LittleEndian.Uint64(number)
	stored, err := readMonitorMap(ctx, runner, monmap)
	s.Members, s.OffersV1 = stored.ids, strings.Contains(stored.addresses[r.ID], "v1:")
	return s, err
}

// minFreeToOpen is the amount of free space that is certainly enough to open a store. Opening needs space because RocksDB converts its log,
// about 32 MiB, to a table.
const minFreeToOpen = 256 * storage.MiB

// shortage returns fault.Exhausted if a tool may have failed for lack of memory or space. Ceph's tools fail in the same way on a full disk
// and on a damaged store.
func shortage(exit *command.ExitError, data, scratch string) error {
	if exit.Killed {
		return fault.New(fault.Exhausted, "the Ceph tool that reads the monitor store was killed: check whether the node is out of memory")
	}
	for _, room := range []struct {
		of, dir string
		need    storage.Bytes
	}{{"the store", data, minFreeToOpen}, {"temporary files", scratch, storage.MiB}} {
		free, err := filesystem.FreeSpace(room.dir)
		if err != nil {
			return err
		}
		if free < room.need {
			return fault.New(fault.Exhausted,
				"the file system of %s has less than %s free: free some space on the node, but do not delete any files of the monitor store",
				room.of, room.need)
		}
	}
	return nil
}

// restoreOwner changes the owner of a store's files to the owner of its directory.
func restoreOwner(data string) error {
	info, err := os.Stat(data)
	if err != nil {
		return fmt.Errorf("look up the owner of %s: %w", data, err)
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return nil
	}
	return Give(data, int(owner.Uid), int(owner.Gid))
}

// Give recursively changes the owner of a directory. It does nothing without root.
func Give(dir string, uid, gid int) error {
	if os.Geteuid() != 0 {
		return nil
	}
	root, err := os.OpenRoot(dir) // the user can write to dir, so symlinks must not escape it
	if err != nil {
		return fmt.Errorf("change the owner of %s: %w", dir, err)
	}
	defer func() { _ = root.Close() }()
	return fs.WalkDir(root.FS(), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return root.Lchown(path, uid, gid)
	})
}

// locked reports whether a process has a file locked.
func locked(path string) (bool, error) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return false, err
	}
	defer file.Close()
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	err = unix.FcntlFlock(file.Fd(), unix.F_GETLK, &lock)
	return lock.Type != unix.F_UNLCK, err
}

// restoredMark is a file in a monitor's store. It holds the ID of the last restore for which the other monitors were removed from the
// store's monitor map.
const restoredMark = "holdfast-restored"

// removeOtherMonitors removes all other monitors from a monitor's map, once per restore. Otherwise the monitor could not form a quorum,
// because the other monitors are lost.
func (c Container) removeOtherMonitors(ctx context.Context, cfg config.Config) error {
	restore, mark := c.own().Restored, filepath.Join(cfg.Paths.Data(c.Ref), restoredMark)
	if restore == "" {
		return nil
	}
	if done, err := os.ReadFile(mark); err == nil && string(done) == restore {
		return nil
	}
	// This monitor's store was lost after the restore. The other monitors have a quorum, which the new store joins.
	if slices.Contains(c.Cluster.Blank, c.Ref.ID) {
		return durable.WriteFile(mark, []byte(restore), 0o644)
	}
	cfg.Monitors = []config.Monitor{c.own().Daemon()} // its address may have changed, too
	if _, err := SetMonitors(ctx, c.Runner, cfg); err != nil {
		return fmt.Errorf("make %s the only monitor: %w", c.Ref.Name(), err)
	}
	return durable.WriteFile(mark, []byte(restore), 0o644)
}

// Stores lists the monitors that have a directory on this node.
func Stores(p config.Paths) (list []config.Ref, err error) {
	entries, err := os.ReadDir(p.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, entry := range entries {
		if id, ok := strings.CutPrefix(entry.Name(), string(config.Mon)+"."); ok && entry.IsDir() {
			list = append(list, config.Ref{Kind: config.Mon, ID: id})
		}
	}
	return list, err
}
