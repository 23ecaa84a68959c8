package stacksteps

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
	"github.com/holdfast-storage/holdfast/pkg/disk/lvm"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// DirtyDegraded returns the names of a stack's stopped arrays that start only with AcceptWriteHole. It changes nothing.
func (m *Machine) DirtyDegraded(ctx context.Context, s stack.Stack) (names []string, err error) {
	for _, a := range s.Arrays {
		if _, err := m.MD.Find(a.UUID); !errors.Is(err, fault.NotFound) {
			continue
		}
		devices, err := m.memberPartitions(ctx, a.UUID, s.Disks)
		if err != nil {
			return nil, err
		}
		if m.MD.IsDirtyDegraded(devices) {
			names = append(names, a.Name)
		}
	}
	return names, nil
}

// uncheckedFile exists from the forced start of an array until its file system has passed a check. Only this file records that start,
// because md marks the array as clean.
func (m *Machine) uncheckedFile(a stack.Array) string {
	return filepath.Join(m.Events, a.UUID+".unchecked")
}

// assembleDirty starts an array despite md.ErrDirtyDegraded.
func (m *Machine) assembleDirty(ctx context.Context, a stack.Array, devices []string) error {
	if err := journal.Save(m.uncheckedFile(a), ""); err != nil {
		return err
	}
	return m.MD.AssembleDirty(ctx, a.Name, a.UUID, devices)
}

// checkAfterWriteHole checks the file system of a stack before its first mount after assembleDirty. An OSD has checksums instead.
func (m *Machine) checkAfterWriteHole(ctx context.Context, s stack.Stack) error {
	unchecked := slices.DeleteFunc(slices.Clone(s.Arrays), func(a stack.Array) bool {
		_, err := os.Stat(m.uncheckedFile(a))
		return errors.Is(err, fs.ErrNotExist)
	})
	if len(unchecked) == 0 {
		return nil
	}
	device := lvm.Path(s.Volume.Group, s.Volume.Name)
	info, err := filesystem.Probe(device)
	if err != nil {
		return err
	}
	switch {
	case info.Type != s.Volume.FileSystem && s.Volume.FileSystem != "":
		err = fault.New(fault.Precondition, "%s has no %s superblock", device, s.Volume.FileSystem)
	case s.Volume.FileSystem == filesystem.Ext4:
		err = m.checkExt4(ctx, device)
	case s.Volume.FileSystem == filesystem.XFS:
		err = m.checkXFS(ctx, device)
	}
	if err != nil {
		quotedRepair := shell.Join("e2fsck", "-f", device)
		if s.Volume.FileSystem == filesystem.XFS {
			quotedRepair = shell.Join("xfs_repair", device)
		}
		return fault.New(fault.Precondition, "the file system of stack %s did not pass its check, and was not mounted: run `%s`, and then "+
			"`holdfast plan activate %s`: %w", s.Name, quotedRepair, shell.Quote(s.Name), err)
	}
	for _, a := range unchecked {
		err = errors.Join(err, os.Remove(m.uncheckedFile(a)))
	}
	return err
}

// checkExt4 makes the repairs that cannot lose data. With -p, e2fsck refuses a mounted file system.
func (m *Machine) checkExt4(ctx context.Context, device string) error {
	const repaired = 1 // e2fsck(8)
	_, err := m.FS.Run.Run(ctx, command.Cmd{Name: "e2fsck", Args: []string{"-f", "-p", device}})
	if command.ExitCode(err) == repaired {
		return nil
	}
	return err
}

// checkXFS first mounts the file system in the data directory, because only the kernel can replay its log.
func (m *Machine) checkXFS(ctx context.Context, device string) error {
	dir, err := os.MkdirTemp(m.Events, "check")
	if err != nil {
		return fmt.Errorf("replay the log of %s: %w", device, err)
	}
	defer os.Remove(dir)
	if err := filesystem.Mount(filesystem.XFS, device, dir); err != nil {
		return err
	}
	if err := filesystem.Unmount(dir); err != nil {
		return err
	}
	_, err = m.FS.Run.Run(ctx, command.Cmd{Name: "xfs_repair", Args: []string{"-n", device}})
	return err
}
