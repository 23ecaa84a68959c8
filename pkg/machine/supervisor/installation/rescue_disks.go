package installation

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/ceph/rescue"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/runner"
	inventory "github.com/holdfast-storage/holdfast/pkg/disk"
)

// FoundOSD is the store of an OSD on this machine: on a disk, on a stack's volume, or in a file of the data directory.
type FoundOSD struct {
	storage.OSD // the content of the OSD's label

	Disk   storage.Disk // the zero value for a file
	Path   string       // the path of the device or the file
	db     string       // the path of the OSD's separate DB device; "" if there is none
	Stable string       // the disk's name below /dev/disk; "" if it has none
	State  string       // supervisorapi.OSDFound, ...; "" until the store has been read
	Why    string
}

// IsFile reports whether the OSD is in a file.
func (o FoundOSD) IsFile() bool { return o.Disk.Name == "" }

// IsPlainDisk reports whether the supervisor can start the OSD from a stable path, without the agent.
func (o FoundOSD) IsPlainDisk() bool {
	return o.Stable != "" && !o.Encrypted && !o.SeparateDB && !o.Disk.ID.OfPart()
}

// Name returns the name of the OSD's disk or file.
func (o FoundOSD) Name() string {
	switch {
	case o.Stable != "":
		return o.Stable
	case o.Disk.ID != "":
		return string(o.Disk.ID)
	}
	return o.Path
}

// Device returns the path of the device or file that holds BlueStore's data.
func (o FoundOSD) Device() string {
	if o.Encrypted {
		return osd.DecryptedDevice(o.UUID)
	}
	return o.Path
}

// Store returns the OSD as Ceph's rescue tools need it.
func (o FoundOSD) Store() rescue.OSD { return rescue.OSD{Disk: o.Name(), Device: o.Device(), DB: o.db} }

// FindDiskOSDs lists the OSDs of all clusters on this machine's disks. The names argument holds paths below /dev/disk, which count as disks
// even if they are loop devices. If several names lead to the same OSD, the first name is used.
func FindDiskOSDs(ctx context.Context, dir string, names []string) ([]FoundOSD, error) {
	scanner, err := OSDScanner(dir, "", names)
	if err != nil {
		return nil, err
	}
	return ScanOSDs(ctx, scanner, names)
}

// OSDScanner returns a scanner for the named disks.
func OSDScanner(dir, fsid string, names []string) (*inventory.Scanner, error) {
	volumes, err := runner.VolumesOf(ledger.Of(dir))
	if err != nil {
		return nil, err
	}
	asked := slices.Concat(names, StorePaths(dir))
	return inventory.NewScanner(inventory.Config{MinSize: MinOSDSize, FSID: fsid, Asked: asked, Volumes: volumes}), nil
}

// ScanOSDs returns the OSDs on the disks.
func ScanOSDs(ctx context.Context, scanner *inventory.Scanner, names []string) (list []FoundOSD, err error) {
	all, err := scanner.Scan(ctx)
	if err != nil {
		return nil, fmt.Errorf("search the disks for OSDs: %w", err)
	}
	for _, d := range all.Disks {
		label := inventory.OSDLabel(d)
		if label == nil || label.FSID == "" {
			continue
		}
		o := FoundOSD{OSD: *label, Disk: d, Path: scanner.Path(d)}
		o.db = scanner.DBPath(all.Disks, o.UUID)
		if j := slices.IndexFunc(names, func(name string) bool { return LeadsTo(name, o.Path) }); j >= 0 {
			o.Stable = names[j]
		} else if len(d.ByID) > 0 && !d.ID.OfVolume() {
			o.Stable = inventory.ByID + d.ByID[0]
		}
		list = append(list, o)
	}
	return list, nil
}

// LeadsTo reports whether a link refers to a device.
func LeadsTo(link, device string) bool {
	target, err := filepath.EvalSymlinks(link)
	return err == nil && target == device
}

// StorePaths returns the backing file or the device link of each OSD that has a directory.
func StorePaths(dir string) (paths []string) {
	entries, _ := os.ReadDir(dir) // a missing directory contains no OSDs
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), string(config.OSD)+".") && entry.IsDir() {
			paths = append(paths, filepath.Join(dir, entry.Name(), config.BlockFile))
		}
	}
	return paths
}

// Disks returns the names of the disks that hold the supervisor's OSDs.
func (s *State) Disks() (names []string) {
	for _, o := range s.OSDs {
		if o.Disk != "" {
			names = append(names, o.Disk)
		}
	}
	return names
}

// InUse reports whether a process has the store open. BlueStore opens a device exclusively, and locks a device or a file by fcntl or flock.
func (o FoundOSD) InUse() bool {
	path := o.Device()
	if _, err := os.Stat(path); err != nil {
		path = o.Path
	}
	open := os.Open
	if !o.IsFile() {
		open = func(path string) (*os.File, error) { return filelock.OpenDevice(path, os.O_RDONLY) }
	}
	opened, err := open(path)
	if err != nil {
		return errors.Is(err, unix.EBUSY)
	}
	file := filelock.Wrap(opened)
	defer file.Close()
	lock := unix.Flock_t{Type: unix.F_RDLCK}
	if unix.FcntlFlock(file.Fd(), unix.F_OFD_GETLK, &lock) == nil && lock.Type != unix.F_UNLCK {
		return true
	}
	return errors.Is(file.TryLock(filelock.Shared), fault.Busy)
}

// Unlock opens an encrypted OSD. The returned function closes it again, unless it was open before.
func (o FoundOSD) Unlock(ctx context.Context, runner command.Runner, key string) (lock func(), err error) {
	if _, err := os.Stat(o.Device()); err == nil {
		return func() {}, nil
	}
	if err := osd.OpenEncryption(ctx, runner, o.Path, o.UUID, storage.NewSecret(key)); err != nil {
		return nil, err
	}
	// A failure is harmless, because the agent can use an open device.
	return func() { _ = osd.CloseEncryption(context.WithoutCancel(ctx), runner, o.UUID) }, nil
}
