package rookstore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// lock keeps a monitor from opening a store, and returns fault.Busy if one has it open. RocksDB takes a POSIX lock. This one belongs to the
// descriptor instead, so that it survives the copying of the file.
func lock(store string) (unlock func(), err error) {
	file, err := os.OpenFile(filepath.Join(store, "store.db", "LOCK"), os.O_RDWR, 0)
	if err != nil {
		return nil, fault.New(fault.Precondition, "find the monitor's store: %w", err)
	}
	if err := unix.FcntlFlock(file.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}); err != nil {
		return nil, errors.Join(fault.New(fault.Busy, "the monitor still has its store open: %w", err), file.Close())
	}
	return func() { _ = file.Close() }, nil
}

// sizeOf also works on the store of a running monitor, whose files come and go.
func sizeOf(store string) (size storage.Bytes, err error) {
	err = filepath.WalkDir(store, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if info, err := entry.Info(); err == nil {
			size += storage.Bytes(info.Size())
		}
		return checkType(entry)
	})
	return size, err
}

func checkType(entry fs.DirEntry) error {
	if !entry.IsDir() && !entry.Type().IsRegular() {
		return fault.New(fault.Precondition, "%s is neither a file nor a directory", entry.Name())
	}
	return nil
}

// copyStore copies and syncs everything except Holdfast's own marks. The destination is an empty directory.
func copyStore(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		source, target := filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name())
		switch err = checkType(entry); {
		case err != nil, strings.HasPrefix(entry.Name(), "holdfast-"):
		case entry.IsDir():
			if err = os.Mkdir(target, 0o700); err == nil {
				err = copyStore(source, target)
			}
		default:
			err = copyFile(source, target)
		}
		if err != nil {
			return err
		}
	}
	return durable.SyncDir(to)
}

func copyFile(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	if err = errors.Join(err, target.Sync(), target.Close()); err != nil {
		return fmt.Errorf("copy %s: %w", filepath.Base(from), err)
	}
	return nil
}
