package backup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// restic before 0.16 changes a link's target that is not UTF-8, and drops a link's extended attributes. LinksFile has both, whatever the
// version, because another restic may restore the backup.

// link is a symbolic link. Its texts are bytes, because JSON would change a string that is not UTF-8.
type link struct {
	Path       []byte      `json:"path"` // below DataDir
	Target     []byte      `json:"target"`
	Attributes []attribute `json:"attributes,omitempty"`
}

type attribute struct {
	Name  []byte `json:"name"`
	Value []byte `json:"value"`
}

func (l link) isSpecial() bool { return !utf8.Valid(l.Target) || len(l.Attributes) > 0 }

func readLink(file, name string) (link, error) {
	target, err := os.Readlink(file)
	if err != nil {
		return link{}, err
	}
	l := link{Path: []byte(name), Target: []byte(target)}
	names, err := readSized(func(into []byte) (int, error) { return unix.Llistxattr(file, into) })
	for name := range strings.SplitSeq(string(names), "\x00") {
		if name != "" && name != "security.selinux" && err == nil { // the mount provides that one
			a := attribute{Name: []byte(name)}
			a.Value, err = readSized(func(into []byte) (int, error) { return unix.Lgetxattr(file, name, into) })
			l.Attributes = append(l.Attributes, a)
		}
	}
	if err != nil && !errors.Is(err, unix.ENOTSUP) {
		return l, &fs.PathError{Op: "read the extended attributes of", Path: file, Err: err}
	}
	return l, nil
}

// readSized calls a function that returns the size that it needs if it gets no buffer.
func readSized(read func([]byte) (int, error)) ([]byte, error) {
	size, err := read(nil)
	if err != nil || size == 0 {
		return nil, err
	}
	data := make([]byte, size)
	size, err = read(data)
	return data[:max(size, 0)], err
}

func (s *saver) writeLinks(dir string, links []link) error {
	text, err := json.Marshal(links)
	if err = cmp.Or(err, os.WriteFile(filepath.Join(dir, LinksFile), text, 0o600)); err != nil {
		return fmt.Errorf("list the symbolic links: %w", err)
	}
	s.ownFiles = append(s.ownFiles, storage.Bytes(len(text)))
	return nil
}

// Extract writes a file or directory of the restic snapshot, with its parents, below a directory.
func (b Backup) Extract(ctx context.Context, repo restic.Repository, name, into string) error {
	if err := repo.Restore(ctx, b.ID, name, into); err != nil || !b.traits.listsLinks {
		return err
	}
	var text bytes.Buffer
	if err := repo.Dump(ctx, b.ID, "/"+LinksFile, &text); err != nil {
		return err
	}
	var links []link
	if json.Unmarshal(text.Bytes(), &links) != nil {
		return restic.Damaged("the list of symbolic links in backup %s cannot be read", b.ShortID())
	}
	for _, l := range links {
		stored := path.Join("/", DataDir, string(l.Path))
		if !strings.HasPrefix(stored+"/", name+"/") {
			continue
		}
		if err := l.restore(into, stored); err != nil {
			return fmt.Errorf("restore the symbolic link %s: %w", Printable(string(l.Path)), err)
		}
	}
	return nil
}

// restore corrects a link that restic has created. It changes nothing but a link, and follows none, because the list may be forged.
func (l link) restore(into, stored string) error {
	dir, err := openBelow(into, path.Dir(stored))
	if err != nil {
		return err
	}
	defer unix.Close(dir)
	parent := fmt.Sprintf("/proc/self/fd/%d/", dir) // the calls for attributes take no directory
	file := parent + path.Base(stored)
	target, err := os.Readlink(file)
	if err == nil && target != string(l.Target) {
		err = retarget(parent, file, string(l.Target))
	}
	for _, a := range l.Attributes {
		if err == nil {
			err = unix.Lsetxattr(file, string(a.Name), a.Value, 0)
		}
		if errors.Is(err, unix.ENOTSUP) || errors.Is(err, unix.EPERM) { // the destination or the user cannot have it, as for any file
			err = nil
		}
	}
	return err
}

// openBelow opens a clean absolute path as a directory below root.
func openBelow(root, name string) (dir int, err error) {
	const flags = unix.O_PATH | unix.O_DIRECTORY | unix.O_CLOEXEC
	dir, err = unix.Open(root, flags, 0)
	for part := range strings.SplitSeq(name[1:], "/") {
		if err == nil {
			parent := dir
			dir, err = unix.Openat(parent, part, flags|unix.O_NOFOLLOW, 0)
			_ = unix.Close(parent) // nothing was written
		}
	}
	return dir, err
}

// retarget replaces a link. It keeps the link's owner and times, and the mode and times of its directory.
func retarget(parent, file, target string) (err error) {
	var dir, old unix.Stat_t
	if err := cmp.Or(unix.Stat(parent, &dir), unix.Lstat(file, &old)); err != nil {
		return err
	}
	if dir.Mode&unix.S_IWUSR == 0 {
		if err := unix.Chmod(parent, dir.Mode|unix.S_IWUSR); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, unix.Chmod(parent, dir.Mode)) }()
	}
	if err := cmp.Or(os.Remove(file), os.Symlink(target, file)); err != nil {
		return err
	}
	return errors.Join(os.Lchown(file, int(old.Uid), int(old.Gid)),
		unix.UtimesNanoAt(unix.AT_FDCWD, file, []unix.Timespec{old.Atim, old.Mtim}, unix.AT_SYMLINK_NOFOLLOW),
		unix.UtimesNano(parent, []unix.Timespec{dir.Atim, dir.Mtim}))
}
