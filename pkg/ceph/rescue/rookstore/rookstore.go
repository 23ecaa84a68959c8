// Package rookstore moves the store of a stopped monitor between Rook's directory and Holdfast's.
//
// Invariant: one rename decides which copy is current. While Rook's directory has the subdirectory "data.before-holdfast", it is
// Holdfast's; otherwise it is "data". No monitor may start before the call for its side has succeeded, so each call can be interrupted,
// repeated, or followed by the opposite one.
package rookstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
)

// The entries of Rook's directory.
const (
	current   = "data"
	setAside  = "data.before-holdfast"
	returning = "data.returning"
	outdated  = "data.outdated"
)

// notice replaces Rook's store as a regular file. A pod of Rook then fails, instead of creating an empty store.
const notice = "Holdfast runs this monitor. Keep this file until `kubectl holdfast takeover finish`; `takeover back` returns the store.\n"

// reserve is the space that a monitor needs to open its store.
const reserve = 256 * storage.MiB

// Monitor is one monitor's pair of directories.
type Monitor struct {
	Ref config.Ref
	// Rook is Rook's directory of the monitor, such as /var/lib/rook/mon-a.
	Rook     string
	Holdfast config.Paths

	// afterStep lets tests stop a move.
	afterStep func() error
}

func (m Monitor) rook(entry string) string { return filepath.Join(m.Rook, entry) }
func (m Monitor) own() string              { return m.Holdfast.Data(m.Ref) }

func (m Monitor) isTaken() (bool, error) {
	_, err := os.Lstat(m.rook(setAside))
	if errors.Is(err, fs.ErrNotExist) {
		if text, _ := os.ReadFile(m.rook(current)); string(text) != notice {
			return false, nil
		}
		return true, nil // a user has deleted the outdated store
	}
	return err == nil, err
}

// ensureMark recreates an outdated store that a user has deleted, before the notice goes.
func (m Monitor) ensureMark() error {
	if err := os.MkdirAll(m.rook(setAside), 0o700); err != nil {
		return err
	}
	return durable.SyncDir(m.Rook)
}

// Check changes nothing. It fails unless Rook's store can be taken.
func (m Monitor) Check() error {
	if taken, err := m.isTaken(); err != nil || taken {
		return errors.Join(err, m.checkOwn())
	}
	return checkCopy(m.rook(current), m.Holdfast.Dir)
}

func (m Monitor) checkOwn() error {
	if !daemon.Made(m.Holdfast, m.Ref) {
		return fault.New(fault.Precondition, "the store of %s was moved to Holdfast's directory on this node, but is not there: restore it. "+
			"Rook's %s is outdated", m.Ref.Name(), setAside)
	}
	return nil
}

// checkCopy fails unless from is a store for which the file system of into has space.
func checkCopy(from, into string) error {
	if _, err := os.Stat(filepath.Join(from, "store.db", "CURRENT")); err != nil {
		return fault.New(fault.Precondition, "find the monitor's store: %w", err)
	}
	size, err := sizeOf(from)
	if err != nil {
		return fmt.Errorf("read the monitor's store: %w", err)
	}
	free, err := filesystem.FreeSpace(into)
	if err == nil && free < size+reserve {
		err = fault.New(fault.Exhausted, "a copy of the monitor's store needs %s, and %s is free: free some space on the node", size+reserve,
			free)
	}
	return err
}

// Take makes Holdfast's directory the current store, with the given owner.
func (m Monitor) Take(uid, gid int) error {
	taken, err := m.isTaken()
	if err != nil {
		return err
	}
	if taken {
		return m.run(m.checkOwn, m.ensureMark, m.leaveNotice)
	}
	unlock, err := lock(m.rook(current))
	if err != nil {
		return err
	}
	defer unlock()
	return m.run(
		m.clearOwn,
		func() error { return checkCopy(m.rook(current), m.own()) },
		func() error { return copyStore(m.rook(current), m.own()) },
		func() error { return daemon.Mark(m.Holdfast, m.Ref) },
		func() error { return daemon.Give(m.own(), uid, gid) },
		func() error { return m.rename(current, setAside) },
		m.leaveNotice,
	)
}

// Return makes Rook's directory the current store, and empties Holdfast's. Rook's pod corrects the files' owner.
func (m Monitor) Return() error {
	removeOutdated := func() error { return os.RemoveAll(m.rook(outdated)) }
	taken, err := m.isTaken()
	if err != nil {
		return err
	}
	if !taken {
		if _, err := os.Stat(m.rook(current + "/store.db/CURRENT")); err != nil { // Holdfast's copy may then be the only one
			return fault.New(fault.Precondition, "find Rook's store of %s: %w", m.Ref.Name(), err)
		}
		return m.run(m.clearOwn, removeOutdated)
	}
	if err := m.checkOwn(); err != nil {
		return err
	}
	unlock, err := lock(m.own())
	if err != nil {
		return err
	}
	defer unlock()
	return m.run(
		removeOutdated,
		m.ensureMark,
		m.removeUnfinishedReturn,
		func() error { return checkCopy(m.own(), m.Rook) },
		func() error { return os.Mkdir(m.rook(returning), 0o700) },
		func() error { return copyStore(m.own(), m.rook(returning)) },
		func() error { return m.rename(returning, current) },
		func() error { return m.rename(setAside, outdated) },
		m.clearOwn,
		removeOutdated,
	)
}

func (m Monitor) run(steps ...func() error) error {
	for _, step := range steps {
		err := step()
		if err == nil && m.afterStep != nil {
			err = m.afterStep()
		}
		if err != nil {
			return fmt.Errorf("move the store of %s: %w", m.Ref.Name(), err)
		}
	}
	return nil
}

func (m Monitor) rename(from, to string) error {
	if err := os.Rename(m.rook(from), m.rook(to)); err != nil {
		return err
	}
	return durable.SyncDir(m.Rook)
}

// removeUnfinishedReturn is only called while Holdfast's store is the current one.
func (m Monitor) removeUnfinishedReturn() error {
	return errors.Join(os.RemoveAll(m.rook(returning)), os.RemoveAll(m.rook(current)))
}

func (m Monitor) leaveNotice() error {
	if err := m.removeUnfinishedReturn(); err != nil {
		return err
	}
	return durable.WriteFile(m.rook(current), []byte(notice), 0o644)
}

// clearOwn keeps the directory itself, which may be a mount.
func (m Monitor) clearOwn() error {
	if err := os.MkdirAll(m.own(), 0o700); err != nil {
		return err
	}
	entries, err := os.ReadDir(m.own())
	for _, entry := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(m.own(), entry.Name())))
	}
	return errors.Join(err, os.Chmod(m.own(), 0o700))
}
