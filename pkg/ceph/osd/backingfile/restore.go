package backingfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// Result describes what Restore has done. It is also set if Restore fails.
type Result struct {
	Copied   bool     // the file was copied and the OSD killed, so that it restarts on the copy
	Stranded string   // the complete copy, if it could not be moved to the OSD's path
	Outdated []string // the files that this or an earlier run found at the OSD's path, under their new names
}

// Restore puts the file back at the OSD's path. It can be killed at any point and repeated; until then the OSD may stay frozen.
func (s *Stray) Restore(ctx context.Context, runner command.Runner, path string) (r Result, err error) {
	path = pathid.Resolve(path)
	dir, err := filelock.Open(filepath.Dir(path), os.O_RDONLY, 0)
	if err != nil {
		return r, directoryError(err)
	}
	defer dir.Close()
	if err := dir.TryLock(filelock.Exclusive); err != nil {
		return r, fmt.Errorf("another command may be restoring a file in %s: %w", dir.Name(), err)
	}
	defer func() { r.Outdated = outdatedFiles(path) }()
	if s.isAt(path) { // another run has restored it since Find
		return r, nil
	}
	if err := s.checkInTheWay(path); err != nil {
		return r, err
	}
	if s.MovedTo != "" && s.isAt(s.MovedTo) {
		if err := s.moveBack(path); !errors.Is(err, unix.EXDEV) {
			return r, err
		}
	}
	r.Copied = true
	r.Stranded, err = s.copyFrozen(ctx, runner, path)
	return r, err
}

// Check returns the error that Restore would return before it changes anything.
func (s *Stray) Check(path string) error {
	path = pathid.Resolve(path)
	if err := s.checkInTheWay(path); err != nil {
		return err
	}
	var file, dir unix.Stat_t
	if err := unix.Stat(filepath.Dir(path), &dir); err != nil {
		return directoryError(fmt.Errorf("%s: %w", filepath.Dir(path), err))
	}
	if err := unix.Stat(s.descriptor, &file); err != nil {
		return err
	}
	if s.MovedTo != "" && file.Dev == dir.Dev { // a rename needs no space
		return nil
	}
	return checkSpace(s.descriptor, path+partialSuffix)
}

func directoryError(err error) error {
	return fault.New(fault.Precondition, "%w: move the directory back, and repeat the command", err)
}

// checkInTheWay refuses to treat anything as an outdated copy that is not one: a device, or the file of another OSD.
func (s *Stray) checkInTheWay(path string) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return fault.New(fault.Precondition, "the OSD's path leads to %s, which is not a file: remove the link or move it away", path)
	}
	other, err := ownerOf(path)
	if err != nil || other == "" {
		return err
	}
	own, err := ownerOf(s.descriptor)
	if err == nil && own != other {
		return fault.New(fault.Precondition, "%s belongs to another OSD (UUID %s): restore that OSD's file first, or move it away", path, other)
	}
	return err
}

// ownerOf returns the UUID in the BlueStore label of a file, or "".
func ownerOf(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	head := make([]byte, signature.LabelSize)
	if _, err := file.ReadAt(head, 0); err != nil && !errors.Is(err, io.EOF) {
		return "", err
	}
	label, _ := signature.ParseLabel(head)
	return label.UUID, nil
}

func (s *Stray) moveBack(path string) error {
	if err := setAside(path); err != nil {
		return err
	}
	return rename(s.MovedTo, path)
}

// copyFrozen freezes the OSD, so that the copy is like the file after a power cut: it has every write that the OSD has acknowledged.
func (s *Stray) copyFrozen(ctx context.Context, runner command.Runner, path string) (stranded string, err error) {
	p, err := process.Identify(s.owner)
	if err != nil {
		return "", err
	}
	osd, err := process.Open(p)
	if err != nil {
		return "", err
	}
	defer osd.Close()
	source, err := os.Open(s.descriptor) // keeps the data even if the OSD exits
	if err != nil {
		return "", err
	}
	defer source.Close()
	held := filepath.Join("/proc", strconv.Itoa(os.Getpid()), "fd", strconv.Itoa(int(source.Fd())))
	if !s.isAt(held) {
		return "", fault.New(fault.Precondition, "the OSD has closed its file")
	}
	partial := path + partialSuffix
	defer func() {
		if err != nil {
			err = errors.Join(err, osd.Signal(unix.SIGCONT))
		}
	}()
	if err := os.Remove(partial); err != nil && !errors.Is(err, fs.ErrNotExist) { // left by a run that was killed
		return "", err
	}
	if err := checkSpace(held, partial); err != nil {
		return "", err
	}
	if err := setAside(path); err != nil {
		return "", err
	}
	if err := freeze(ctx, osd); err != nil {
		return "", err
	}
	if err := s.copyUnchanged(ctx, runner, held, partial); err != nil {
		_ = os.Remove(partial) // it may not exist
		return "", err
	}
	if err := rename(partial, path); err != nil {
		if _, missing := os.Lstat(partial); missing == nil { // otherwise only the sync after the rename has failed
			stranded = partial
		}
		return stranded, err
	}
	return "", osd.Signal(unix.SIGKILL)
}

// freeze returns when all threads of the process have stopped.
func freeze(ctx context.Context, osd *process.Handle) error {
	if err := osd.Signal(unix.SIGSTOP); err != nil {
		return err
	}
	return wait.Until(ctx, 10*time.Millisecond, func() (bool, error) { return isStopped(osd.PID), nil })
}

func isStopped(pid int) bool {
	threads, _ := os.ReadDir(filepath.Join("/proc", strconv.Itoa(pid), "task")) // a process that has exited does not write either
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name()) // the kernel uses only numbers
		if _, state, err := process.State(id); err == nil && state != 'T' && state != 'Z' {
			return false
		}
	}
	return true
}

// reserve is the free space that a copy leaves for the monitors and the other OSDs.
const reserve = storage.GiB

// checkSpace returns an error if a file cannot be copied to the given path. An earlier copy at that path counts as free space.
func checkSpace(file, to string) error {
	var stat, earlier unix.Stat_t
	_ = unix.Stat(to, &earlier) // it usually does not exist
	dir := filepath.Dir(to)
	free, err := filesystem.FreeSpace(dir)
	if err = errors.Join(err, unix.Stat(file, &stat)); err != nil {
		return err
	}
	if need := storage.Bytes(max(0, stat.Blocks-earlier.Blocks))*512 + reserve; need > free {
		return fault.New(fault.Exhausted, "the copy needs %s of free space, but %s has only %s: free up space", need, dir, free)
	}
	return nil
}

// copyUnchanged copies the file of the frozen OSD, and fails if the OSD has continued in the meantime.
func (s *Stray) copyUnchanged(ctx context.Context, runner command.Runner, from, to string) error {
	before, err := os.Stat(from)
	if err != nil {
		return err
	}
	if _, err := runner.Run(ctx, command.Cmd{Name: "cp", Args: []string{"-p", "--sparse=always", from, to}}); err != nil {
		return err
	}
	copied, err := os.Open(to)
	if err != nil {
		return err
	}
	if err := errors.Join(copied.Sync(), copied.Close()); err != nil {
		return err
	}
	after, err := os.Stat(from)
	if err == nil && (!isStopped(s.owner) || !after.ModTime().Equal(before.ModTime())) {
		return fault.New(fault.Aborted, "the OSD was resumed during the copy: repeat the command")
	}
	return err
}

// rename replaces no file, because an OSD may have started on it.
func rename(from, to string) error {
	if _, err := os.Lstat(to); err == nil {
		return fault.New(fault.Precondition, "another file has appeared at %s", to)
	}
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(to))
}

const (
	outdatedSuffix = ".outdated-"
	partialSuffix  = ".partial"
)

// setAside renames the file at the OSD's path, if one exists.
func setAside(path string) error {
	err := rename(path, path+outdatedSuffix+time.Now().UTC().Format("20060102-150405.000000"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func outdatedFiles(path string) (files []string) {
	entries, _ := os.ReadDir(filepath.Dir(path)) // the list is only advice
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), filepath.Base(path)+outdatedSuffix) {
			files = append(files, filepath.Join(filepath.Dir(path), entry.Name()))
		}
	}
	return files
}
