package browse

import (
	"archive/zip"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Mounted is the Tree of a snapshot that is mounted read-only at backup.DataDir in a directory.
type Mounted struct {
	Dir    string
	Runner command.Runner
}

func (m Mounted) file(name string) string { return filepath.Join(m.Dir, backup.DataDir, name) }

func typeOf(mode fs.FileMode) string {
	return cmp.Or(map[fs.FileMode]string{0: File, fs.ModeDir: Dir, fs.ModeSymlink: "symlink"}[mode.Type()], "special")
}

// Stat implements Tree. It checks each parent, which is enough because a snapshot cannot change.
func (m Mounted) Stat(_ context.Context, name string) (Entry, error) {
	name = path.Clean("/" + name)
	e := Entry{Path: "/", Type: Dir}
	for element := range strings.SplitSeq(name[1:], "/") {
		if e.Type == "symlink" {
			return Entry{}, fault.New(fault.NotFound, "%s is a symbolic link: give the path to which it points", backup.Printable(e.Path))
		}
		if e.Type != Dir {
			return Entry{}, errNoPath(name)
		}
		e.Path = path.Join(e.Path, element)
		info, err := os.Lstat(m.file(e.Path))
		if errors.Is(err, fs.ErrNotExist) {
			err = errNoPath(name)
		}
		if err != nil {
			return Entry{}, err
		}
		e.Type, e.Mode, e.Size, e.Modified = typeOf(info.Mode()), info.Mode(), storage.Bytes(info.Size()), info.ModTime()
	}
	return e, nil
}

func (m Mounted) walk(ctx context.Context, dir string, recursive bool, each func(Entry)) error {
	return m.visit(ctx, dir, recursive, func(e Entry) error {
		each(e)
		return nil
	})
}

// visit reads directories in batches, unlike filepath.WalkDir.
func (m Mounted) visit(ctx context.Context, dir string, recursive bool, each func(Entry) error) error {
	opened, err := os.Open(m.file(dir))
	if err != nil {
		return err
	}
	defer opened.Close()
	for {
		batch, err := opened.ReadDir(1000)
		if errors.Is(err, io.EOF) {
			return nil
		}
		for i := 0; i < len(batch) && err == nil; i++ {
			e := Entry{Path: path.Join(dir, batch[i].Name()), Type: typeOf(batch[i].Type())}
			if err = cmp.Or(each(e), ctx.Err()); err == nil && recursive && e.Type == Dir {
				err = m.visit(ctx, e.Path, true, each)
			}
		}
		if err != nil {
			return err
		}
	}
}

// Write implements Tree. Like restic's archives, these have no devices, pipes or sockets.
func (m Mounted) Write(ctx context.Context, e Entry, to io.Writer) error {
	if e.Type != Dir {
		return m.writeContent(ctx, e, to)
	}
	return WriteArchive(ctx, m, []Entry{e}, to)
}

func (m Mounted) archive(ctx context.Context, e Entry, to *zip.Writer) error {
	add := func(member Entry) error {
		info, err := os.Lstat(m.file(member.Path))
		if err != nil || member.Type == "special" {
			return err
		}
		content, err := addMember(to, member.Path, info.Mode(), info.ModTime())
		if err != nil || info.IsDir() {
			return err
		}
		return m.writeContent(ctx, member, content)
	}
	if err := add(e); err != nil || e.Type != Dir {
		return err
	}
	return m.visit(ctx, e.Path, true, add)
}

// writeContent writes the data of a file, or the text of a link.
func (m Mounted) writeContent(ctx context.Context, e Entry, to io.Writer) error {
	if e.Type != File {
		text, err := os.Readlink(m.file(e.Path))
		if err == nil {
			_, err = io.WriteString(to, text)
		}
		return err
	}
	file, err := os.Open(m.file(e.Path))
	if err != nil {
		return err
	}
	defer file.Close()
	defer context.AfterFunc(ctx, func() { _ = file.Close() })()
	_, err = io.Copy(to, file)
	return err
}

func (m Mounted) extract(ctx context.Context, e Entry, into string) error {
	// With --archive only, cp would ignore the extended attributes that it cannot copy.
	args := []string{"--archive", "--preserve=xattr", "--parents", "--", path.Join(backup.DataDir, e.Path), into}
	_, err := m.Runner.Run(ctx, command.Cmd{Name: "cp", Args: args, Dir: m.Dir})
	return err
}
