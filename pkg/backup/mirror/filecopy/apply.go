package filecopy

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/content"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/filetree"
)

// applier applies valid steps to a copy, which nothing else changes meanwhile. It has seen that each part of a path is a directory before
// it uses the path, so it follows no symbolic link.
type applier struct {
	tree   filetree.Tree
	root   string
	charge func(storage.Bytes) error

	entered []string
	// file is the open file, with its path and size.
	file filetree.File
	path string
	size uint64

	unflushed []filetree.File
	failure   error
}

// maxUnflushed is the number of files whose data is written concurrently.
const maxUnflushed = 512

// flush waits until all steps are stored. Only an open file reports that its cached data was lost, and only once.
func (a *applier) flush() error {
	a.failure = cmp.Or(a.failure, a.tree.Sync())
	if a.file != nil {
		a.failure = cmp.Or(a.failure, a.file.Sync())
	}
	for _, file := range a.unflushed {
		a.failure = cmp.Or(a.failure, file.Close())
	}
	a.unflushed = nil
	return a.failure
}

func (a *applier) closeFile() {
	if a.file != nil {
		a.unflushed, a.file = append(a.unflushed, a.file), nil
	}
}

func (a *applier) apply(ctx context.Context, s step) error {
	dir := path.Join(a.root, path.Join(a.entered...))
	if (a.file != nil) != (s.Do == write || s.Do == closeFile) {
		return errInvalid
	}
	switch s.Do {
	case write:
		return a.write(s)
	case closeFile:
		a.closeFile()
		if err := a.setAttributes(a.path, filetree.Regular, s.Attributes); err != nil || len(a.unflushed) < maxUnflushed {
			return err
		}
		return a.flush()
	case leave:
		a.entered = a.entered[:max(len(a.entered)-1, 0)]
		return a.setAttributes(dir, filetree.Directory, s.Attributes)
	case enter, remove, create, patch, special, link:
		a.path = path.Join(dir, string(s.Name))
		return a.changeEntry(ctx, s)
	case end:
	}
	return errInvalid
}

func (a *applier) changeEntry(ctx context.Context, s step) error {
	old, err := a.tree.Stat(a.path)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return err
	}
	isKept := s.Do == enter && old.Type() == filetree.Directory || s.Do == patch && old.Type() == filetree.Regular
	if err == nil && !isKept {
		if err := removeAll(ctx, a.tree, a.path, old); err != nil {
			return err
		}
	}
	if !isKept && s.Do != remove {
		if err := a.charge(entryCost(attributes{})); err != nil {
			return err
		}
		old = filetree.Entry{}
	}
	switch s.Do {
	case enter:
		a.entered = append(a.entered, string(s.Name))
		if len(a.path) > len(a.root)+1+maxPath {
			return errInvalid
		}
		if !isKept {
			return a.tree.Create(a.path, filetree.Entry{Mode: filetree.Directory}, "")
		}
	case create, patch:
		return a.open(old.Size, s.Size)
	case special:
		e := filetree.Entry{Mode: s.Attributes.Mode, Device: uint64(s.Attributes.Device)}
		if err := a.tree.Create(a.path, e, string(s.Target)); err != nil {
			return err
		}
		return a.setAttributes(a.path, e.Type(), s.Attributes)
	case link:
		return a.link(string(s.Target))
	case remove, leave, write, closeFile, end:
	}
	return nil
}

// open charges for a hole too, because Ceph visits each of its objects when the file is compared or deleted.
func (a *applier) open(was, size uint64) (err error) {
	if err := a.charge(storage.Bytes(max(size, was)-was) / content.MaxThinness); err != nil {
		return err
	}
	if a.file, err = a.tree.Open(a.path, os.O_WRONLY|os.O_CREATE); err != nil {
		return err
	}
	a.size = size
	if size == was {
		return nil
	}
	return a.file.Truncate(int64(size))
}

func (a *applier) write(s step) error {
	if s.Offset > a.size || uint64(len(s.data)) > a.size-s.Offset {
		return errInvalid
	}
	err := a.charge(content.Cost(s.Offset, uint64(len(s.data))))
	for done := 0; err == nil && done < len(s.data); {
		var n int
		n, err = a.file.WriteAt(s.data[done:], int64(s.Offset)+int64(done))
		done += n
	}
	return err
}

func (a *applier) link(target string) error {
	at, kind := a.root, uint32(filetree.Directory)
	for part := range strings.SplitSeq(target, "/") {
		if kind != filetree.Directory {
			return errInvalid
		}
		at = path.Join(at, part)
		e, err := a.tree.Stat(at)
		if errors.Is(err, fault.NotFound) {
			return content.ErrDiffers
		} else if err != nil {
			return err
		}
		kind = e.Type()
	}
	if kind == filetree.Directory || kind == filetree.Symlink {
		return errInvalid
	}
	return a.tree.Link(at, a.path)
}

// setAttributes sets the owner first and the mode last, because the owner and an ACL both change the mode. It also removes an ACL that
// the file has inherited.
func (a *applier) setAttributes(file string, kind uint32, wanted attributes) error {
	err := a.charge(storage.Bytes(len(wanted.encode(nil, true))))
	if err == nil {
		err = a.tree.Chown(file, wanted.UID, wanted.GID)
	}
	var present map[string]string
	if err == nil {
		present, err = a.tree.Xattrs(file)
	}
	for _, name := range slices.Sorted(maps.Keys(present)) { // before the new ones, because their total size is limited
		if err == nil && isCopied(name) && !slices.ContainsFunc(wanted.Xattrs, func(x xattr) bool {
			return string(x.Name) == name && string(x.Value) == present[name]
		}) {
			err = a.tree.RemoveXattr(file, name)
			delete(present, name)
		}
	}
	for _, x := range wanted.Xattrs {
		if _, isSet := present[string(x.Name)]; err == nil && !isSet {
			err = a.tree.SetXattr(file, string(x.Name), string(x.Value))
		}
	}
	if err != nil || kind == filetree.Symlink {
		return err
	}
	return a.tree.SetModeAndTime(file, wanted.Mode, filetree.Time{Seconds: int64(wanted.Seconds), Nanoseconds: int64(wanted.Nanoseconds)})
}

func removeAll(ctx context.Context, tree filetree.Tree, file string, e filetree.Entry) error {
	if e.Type() == filetree.Directory {
		if err := removeEntries(ctx, tree, file); err != nil {
			return err
		}
	}
	return cmp.Or(ctx.Err(), tree.Remove(file, e.Type() == filetree.Directory))
}

var errBatchFull = errors.New("the batch is full")

// removeEntries works in batches, because a sender decides how large a directory is.
func removeEntries(ctx context.Context, tree filetree.Tree, dir string) error {
	for {
		var batch []filetree.Entry
		err := tree.List(dir, func(e filetree.Entry) error {
			if batch = append(batch, e); len(batch) == 1024 {
				return errBatchFull
			}
			return nil
		})
		isLast := !errors.Is(err, errBatchFull)
		if isLast && err != nil {
			return err
		}
		for _, e := range batch {
			if err := removeAll(ctx, tree, path.Join(dir, e.Name), e); err != nil {
				return err
			}
		}
		if isLast {
			return nil
		}
	}
}
