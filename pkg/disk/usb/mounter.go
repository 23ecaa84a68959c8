package usb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
)

// ErrNotConnected is the cause if no disk has a file system.
var ErrNotConnected = errors.New("its disk is not connected: plug it in")

const (
	// IdleTime is how long a disk stays mounted after its last use.
	IdleTime = 30 * time.Second
	// probeLife limits how long a disk that was formatted or exchanged unnoticed is overlooked.
	probeLife = time.Hour
)

// Mounter mounts a disk only while it is used, so that it can be unplugged at any other time.
type Mounter struct {
	Finder

	mu     sync.Mutex
	uses   map[string]*use  // by UUID
	probed map[string]probe // by the result of mediumOf
}

type use struct {
	holders int
	ended   time.Time
	medium  string // the result of mediumOf when the disk was mounted
	unclean string // the result of whyUnclean
}

type probe struct {
	at    time.Time
	uuids []string
}

// mediumOf changes when another disk is attached. Linux has diskseq since 5.15.
func mediumOf(d storage.Disk) string {
	sequence, _ := os.ReadFile(filepath.Join("/sys/block", d.Name, "diskseq"))
	return fmt.Sprint(d.ID, " ", d.Name, " ", int64(d.Size), " ", string(sequence))
}

// MayBeConnected is for polling: it reads each disk once, so that other disks can sleep. It is true for a location outside of Root.
func (m *Mounter) MayBeConnected(ctx context.Context, location string) bool {
	uuid := UUIDOf(location)
	if uuid == "" {
		return true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	_, all, err := m.connected(ctx)
	return err != nil || slices.ContainsFunc(all, func(d storage.Disk) bool {
		known := m.probed[mediumOf(d)]
		return time.Since(known.at) > probeLife || slices.Contains(known.uuids, uuid)
	})
}

// Hold mounts the disk of a location below Root, and keeps it mounted until release is called. It does nothing for another location. A
// file system that is not clean is mounted read-only, so that a restore still works; see CheckWritable.
func (m *Mounter) Hold(ctx context.Context, location string) (release func(), _ error) {
	uuid := UUIDOf(location)
	if uuid == "" {
		return func() {}, nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.uses == nil {
		m.uses = map[string]*use{}
	}
	u := cmp.Or(m.uses[uuid], &use{})
	if err := m.mount(ctx, uuid, u); err != nil {
		return nil, err
	}
	pin, err := os.Open(filepath.Join(Root, uuid)) // the supervisor of another cluster cannot unmount it meanwhile
	if err != nil {
		return nil, err
	}
	m.uses[uuid] = u
	u.holders++
	release = func() {
		pin.Close()
		m.mu.Lock()
		defer m.mu.Unlock()
		u.holders, u.ended = u.holders-1, time.Now()
	}
	return release, nil
}

// CheckWritable returns fault.Precondition with the cause if the disk of a location, which the caller holds, is mounted read-only.
func (m *Mounter) CheckWritable(location string) error {
	uuid := UUIDOf(location)
	var stat unix.Statfs_t
	if uuid == "" || unix.Statfs(filepath.Join(Root, uuid), &stat) != nil || stat.Flags&unix.ST_RDONLY == 0 {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	const other = "it is write-protected, has had errors, or is NTFS without the package ntfs-3g: `dmesg` may show which"
	return fault.New(fault.Precondition, "the disk can only be read, because %s", cmp.Or(cmp.Or(m.uses[uuid], &use{}).unclean, other))
}

// isStillThere reports whether a mount's disk was neither pulled nor exchanged. A card reader keeps its device for the next card.
func (m *Mounter) isStillThere(ctx context.Context, mount *mountinfo.Info, u *use) bool {
	if _, err := os.Stat(filepath.Join("/sys/class/block", filepath.Base(mount.Source))); err != nil || u.medium == "" {
		return err == nil
	}
	_, all, err := m.connected(ctx)
	return err != nil || slices.ContainsFunc(all, func(d storage.Disk) bool { return mediumOf(d) == u.medium })
}

// mounts returns the mounts below Root by their UUIDs.
func mounts() (map[string]*mountinfo.Info, error) {
	root, byUUID := pathid.Resolve(Root), map[string]*mountinfo.Info{}
	all, err := mountinfo.GetMounts(func(m *mountinfo.Info) (skip, stop bool) { return filepath.Dir(m.Mountpoint) != root, false })
	for _, m := range all {
		byUUID[filepath.Base(m.Mountpoint)] = m
	}
	return byUUID, err
}

// IsMounted reports whether the disk of a location is mounted below Root. It is true if that is unknown.
func IsMounted(location string) bool {
	all, err := mounts()
	return UUIDOf(location) != "" && (err != nil || all[UUIDOf(location)] != nil)
}

func (m *Mounter) mount(ctx context.Context, uuid string, u *use) error {
	point := filepath.Join(Root, uuid)
	existing, err := mounts()
	if err != nil {
		return fmt.Errorf("list the mounts: %w", err)
	}
	if old := existing[uuid]; old != nil {
		if m.isStillThere(ctx, old, u) {
			return confine(point)
		}
		if err := unix.Unmount(point, unix.MNT_DETACH); err != nil {
			return fmt.Errorf("unmount %s: %w", point, err)
		}
	}
	found, err := m.find(ctx, uuid)
	u.medium = found.medium
	if err != nil {
		return err
	}
	if u.unclean, err = m.whyUnclean(ctx, found); err != nil {
		return fmt.Errorf("check the disk's %s file system: %w", found.Kind, err)
	}
	if err := createMountPoint(point); err != nil {
		return err
	}
	options := "nosuid,nodev,noexec,noatime"
	if u.unclean != "" {
		options += ",ro"
	}
	args := []string{"--types", found.Kind, "--options", options, "--source", found.Device, "--target", point}
	if _, err := m.Run.Run(ctx, command.Cmd{Name: "mount", Args: args}); err != nil {
		return errors.Join(fmt.Errorf("mount the disk's %s file system: %w", found.Kind, err), os.Remove(point))
	}
	return confine(point)
}

// find reads the disks, and records what each one has.
func (m *Mounter) find(ctx context.Context, uuid string) (found Filesystem, _ error) {
	all, err := m.List(ctx)
	if err != nil {
		return found, err
	}
	var matches []Disk
	m.probed = map[string]probe{}
	for _, d := range all {
		seen := probe{at: time.Now()}
		for _, f := range d.Filesystems {
			seen.uuids = append(seen.uuids, f.UUID)
			if f.UUID == uuid {
				found, matches = f, append(matches, d)
				found.medium = mediumOf(d.Disk)
			}
		}
		if len(d.Filesystems) > 0 || d.InUse == "" || len(d.Contents) > 0 { // a disk that could not be read is tried again
			m.probed[mediumOf(d.Disk)] = seen
		}
	}
	switch {
	case len(matches) == 0:
		return found, fault.As(fault.Unavailable, ErrNotConnected)
	case len(matches) > 1:
		return found, fault.New(fault.Precondition, "%s and %s have the same file system: unplug the copy", matches[0].Title(),
			matches[1].Title())
	case matches[0].InUse != "":
		return found, fault.New(fault.Busy, "disk %s is in use (%s): stop that use first", matches[0].Title(), matches[0].InUse)
	}
	return found, nil
}

func createMountPoint(point string) error {
	var stat unix.Stat_t
	if err := cmp.Or(os.MkdirAll(filepath.Dir(Root), 0o755), os.MkdirAll(Root, 0o700), unix.Lstat(Root, &stat)); err != nil {
		return fmt.Errorf("create %s: %w", Root, err)
	}
	if int(stat.Uid) != os.Geteuid() || stat.Mode&0o077 != 0 { // a link has the mode 0777
		return fault.New(fault.Denied, "%s must be a directory that only root can enter: remove it", Root)
	}
	return os.MkdirAll(point, 0o700)
}

// confine keeps links on the disk from leading elsewhere. Not all helpers of mount know that option, and Linux ignores it before 5.10.
func confine(point string) error {
	const flags = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC | unix.MS_NOATIME | unix.MS_NOSYMFOLLOW
	if err := unix.Mount("", point, "", unix.MS_REMOUNT|unix.MS_BIND|flags, ""); err != nil {
		return fmt.Errorf("restrict the mount at %s: %w", point, err)
	}
	if _, err := os.Readlink(filepath.Join(point, "holdfast")); err == nil {
		return fault.New(fault.Denied, "the disk's folder holdfast is a symbolic link: remove it")
	}
	return nil
}

// UnmountIdle unmounts the disks that have not been used for some time, and those that an earlier process has left. It removes the mount
// points, so that nothing can be written to the system disk in their place.
func (m *Mounter) UnmountIdle(idle time.Duration) error {
	entries, _ := os.ReadDir(Root) // it may not exist
	if len(entries) == 0 {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	existing, err := mounts()
	if err != nil {
		return fmt.Errorf("list the mounts: %w", err)
	}
	for _, e := range entries {
		if u := m.uses[e.Name()]; !validUUID.MatchString(e.Name()) || u != nil && (u.holders > 0 || time.Since(u.ended) < idle) {
			continue
		}
		point := filepath.Join(Root, e.Name())
		if existing[e.Name()] != nil {
			if failed := filesystem.Unmount(point); failed != nil {
				err = errors.Join(err, failed)
				continue
			}
		}
		delete(m.uses, e.Name())
		err = errors.Join(err, os.Remove(point))
	}
	return err
}
