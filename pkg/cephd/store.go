package cephd

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/durable"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/preflight"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// Store is what a monitor's store has, as it lies on a node without the monitor.
type Store struct {
	ID string `json:"id"` // the monitor's
	// Version is the number of the last change that the store has. All monitors of a cluster count alike.
	Version uint64 `json:"version,omitempty"`
	// Members are the monitors that the store knows.
	Members []string `json:"members,omitempty"`
	// Rebuilt names the collection of what OSDs know that the store was made of; "": monitors made it.
	Rebuilt string `json:"rebuilt,omitempty"`
	// Wrong says why no monitor can go on with the store; "": one can.
	Wrong string `json:"wrong,omitempty"`
}

// The last key that every monitor's store has, and where the store says which change is its last.
const (
	paxosPrefix = "paxos"
	paxosLast   = "last_committed"
)

// firstMap is a key that a store has until its monitor's first quorum has agreed on a monitor map.
const firstMap = "mkfs\tmonmap\n"

// Examine reads a monitor's store from its first key to its last. fault.Busy: the monitor runs. fault.Exhausted: the node lacks the space or the
// memory to read the store, which may be whole.
func Examine(ctx context.Context, runner command.Runner, p daemon.Paths, r daemon.Ref) (s Store, err error) {
	data := p.Data(r)
	s.ID = r.ID
	db := filepath.Join(data, "store.db")
	switch running, err := locked(filepath.Join(db, "LOCK")); {
	case errors.Is(err, fs.ErrNotExist):
		s.Wrong = "there is no store in its directory"
		return s, nil
	case err != nil:
		return s, fmt.Errorf("examine the store of %s: %w", r.Name(), err)
	case running:
		return s, fault.New(fault.Busy, "%s runs", r.Name())
	case !Made(p, r):
		s.Wrong = "it was never made to its end"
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
		return s, fmt.Errorf("examine the store of %s: %w", r.Name(), err)
	}
	defer os.RemoveAll(scratch)
	defer func() { err = errors.Join(err, giveBack(data)) }() // to open a store is to write to it
	version, monmap := filepath.Join(scratch, "version"), filepath.Join(scratch, "monmap")
	listed, err := runner.Run(ctx, command.Cmd{Name: "ceph-kvstore-tool", Args: []string{"rocksdb", db, "list"}})
	if err == nil && !bytes.Contains(listed.Stdout, []byte(paxosPrefix+"\t"+paxosLast+"\n")) {
		s.Wrong = "it is damaged: not all of it can be read" // the tool ends at such a place without an error
		if bytes.Contains(listed.Stdout, []byte(firstMap)) {
			s.Wrong = "its monitor ended before it had learned anything of the cluster"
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
			return s, fmt.Errorf("examine the store of %s: %w", r.Name(), err)
		}
		s.Wrong = "it is damaged: it cannot be opened"
		return s, nil
	}
	if err != nil {
		return s, fmt.Errorf("examine the store of %s: %w", r.Name(), err)
	}
	number, err := os.ReadFile(version)
	if err != nil || len(number) != 8 {
		return s, fault.New(fault.Invalid, "the store of %s says no version: %d bytes, %w", r.Name(), len(number), err)
	}
	s.Version = binary.LittleEndian.Uint64(number)
	s.Members, err = members(ctx, runner, monmap)
	return s, err
}

// roomToOpen is ample for what RocksDB writes when it opens a store: its log, of some 32 MiB, as a table.
const roomToOpen = 256 * storage.MiB

// shortage returns fault.Exhausted if a tool may have failed for want of memory or space. Ceph's tools end alike on a full disk and on a damaged store.
func shortage(exit *command.ExitError, data, scratch string) error {
	if exit.Killed {
		return fault.New(fault.Exhausted, "Ceph's tool was killed: see whether the node lacks memory")
	}
	for _, room := range []struct {
		of, dir string
		need    storage.Bytes
	}{{"the store", data, roomToOpen}, {"temporary files", scratch, storage.MiB}} {
		free, err := preflight.FreeSpace(room.dir)
		if err != nil {
			return err
		}
		if free < room.need {
			return fault.New(fault.Exhausted, "the file system of %s has less than %s free: free some space on the node, and delete nothing of the store", room.of, room.need)
		}
	}
	return nil
}

// giveBack makes all files of a store those of the user who has its directory.
func giveBack(data string) error {
	info, err := os.Stat(data)
	if err != nil {
		return fmt.Errorf("find whose %s is: %w", data, err)
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return nil
	}
	return Give(data, int(owner.Uid), int(owner.Gid))
}

// Give makes a directory with all in it a user's, if this process may.
func Give(dir string, uid, gid int) error {
	if os.Geteuid() != 0 {
		return nil
	}
	root, err := os.OpenRoot(dir) // the user may write to it: no link leads out of it
	if err != nil {
		return fmt.Errorf("give %s to its user: %w", dir, err)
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

// member is a line of `monmaptool --print`: "0: [v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0] mon.a".
var member = regexp.MustCompile(`(?m)^\d+: .* mon\.(\S+)$`)

// members are the IDs of the monitors in a monitor map.
func members(ctx context.Context, runner command.Runner, file string) (ids []string, err error) {
	printed, err := runner.Run(ctx, command.Cmd{Name: "monmaptool", Args: []string{"--print", file}})
	if err != nil {
		return nil, fmt.Errorf("read a monitor map: %w", err)
	}
	for _, found := range member.FindAllStringSubmatch(string(printed.Stdout), -1) {
		ids = append(ids, found[1])
	}
	return ids, nil
}

// restoredMark is the file in a store that names the last restore which has made its monitor the only one.
const restoredMark = "holdfast-restored"

// goOnAlone makes a monitor the only one of its cluster, once for each restore: its store knows monitors that are lost, and none would have a quorum without
// them.
func (c Container) goOnAlone(ctx context.Context, config daemon.Config) error {
	restore, mark := c.own().Restored, filepath.Join(config.Paths.Data(c.Ref), restoredMark)
	if restore == "" {
		return nil
	}
	if done, err := os.ReadFile(mark); err == nil && string(done) == restore {
		return nil
	}
	if slices.Contains(c.Cluster.Blank, c.Ref.ID) { // its store was lost after the restore, and the others have a quorum, which the new store joins
		return durable.WriteFile(mark, []byte(restore), 0o644)
	}
	monitor := func(what ...string) command.Cmd {
		return command.Cmd{Name: c.Ref.Program(), Args: append([]string{"--conf", config.Paths.Conf(), "--id", c.Ref.ID}, what...)}
	}
	file := config.Paths.MonMap() + "-alone"
	if _, err := c.Runner.Run(ctx, monitor("--extract-monmap", file)); err != nil {
		return fmt.Errorf("read which monitors %s knows: %w", c.Ref.Name(), err)
	}
	ids, err := members(ctx, c.Runner, file)
	if err != nil {
		return err
	}
	args := []string{file}
	for _, id := range ids {
		args = append(args, "--rm", id)
	}
	for _, cmd := range []command.Cmd{
		{Name: "monmaptool", Args: args},
		{Name: "monmaptool", Args: []string{file, "--addv", c.Ref.ID, config.Addresses(c.own().daemon())}}, // which may be a new one
		monitor("--inject-monmap", file),
	} {
		if _, err := c.Runner.Run(ctx, cmd); err != nil {
			return fmt.Errorf("make %s the only monitor: %w", c.Ref.Name(), err)
		}
	}
	return durable.WriteFile(mark, []byte(restore), 0o644)
}

// Stores are the monitors that have a directory on a node.
func Stores(p daemon.Paths) (list []daemon.Ref, err error) {
	entries, err := os.ReadDir(p.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, entry := range entries {
		if id, ok := strings.CutPrefix(entry.Name(), string(daemon.Mon)+"."); ok && entry.IsDir() {
			list = append(list, daemon.Ref{Kind: daemon.Mon, ID: id})
		}
	}
	return list, err
}
