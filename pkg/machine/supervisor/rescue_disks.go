package supervisor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/ceph/rescue"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/runner"
	inventory "github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// foundOSD is the store of an OSD on this machine: on a disk, on a stack's volume, or in a file of the data directory.
type foundOSD struct {
	storage.OSD // the content of the OSD's label

	disk   storage.Disk // the zero value for a file
	path   string       // the path of the device or the file
	db     string       // the path of the OSD's separate DB device; "" if there is none
	stable string       // the disk's name below /dev/disk; "" if it has none
	state  string       // supervisorapi.OSDFound, ...; "" until the store has been read
	why    string
}

func (o foundOSD) isFile() bool { return o.disk.Name == "" }

// isPlainDisk reports whether the supervisor can start the OSD from a stable path, without the agent.
func (o foundOSD) isPlainDisk() bool {
	return o.stable != "" && !o.Encrypted && !o.SeparateDB && !o.disk.ID.OfPart()
}

func (o foundOSD) name() string {
	switch {
	case o.stable != "":
		return o.stable
	case o.disk.ID != "":
		return string(o.disk.ID)
	}
	return o.path
}

// device returns the path of the device or file that holds BlueStore's data.
func (o foundOSD) device() string {
	if o.Encrypted {
		return osd.DecryptedDevice(o.UUID)
	}
	return o.path
}

func (o foundOSD) store() rescue.OSD { return rescue.OSD{Disk: o.name(), Device: o.device(), DB: o.db} }

// findDiskOSDs lists the OSDs of all clusters on this machine's disks. The names argument holds paths below /dev/disk, which count as disks
// even if they are loop devices. If several names lead to the same OSD, the first name is used.
func findDiskOSDs(ctx context.Context, dir string, names []string) ([]foundOSD, error) {
	scanner, err := osdScanner(dir, "", names)
	if err != nil {
		return nil, err
	}
	return scanOSDs(ctx, scanner, names)
}

func osdScanner(dir, fsid string, names []string) (*inventory.Scanner, error) {
	volumes, err := runner.VolumesOf(ledger.Of(dir))
	if err != nil {
		return nil, err
	}
	asked := slices.Concat(names, storePaths(dir))
	return inventory.NewScanner(inventory.Config{MinSize: MinOSDSize, FSID: fsid, Asked: asked, Volumes: volumes}), nil
}

func scanOSDs(ctx context.Context, scanner *inventory.Scanner, names []string) (list []foundOSD, err error) {
	all, err := scanner.Scan(ctx)
	if err != nil {
		return nil, fmt.Errorf("search the disks for OSDs: %w", err)
	}
	for _, d := range all.Disks {
		label := inventory.OSDLabel(d)
		if label == nil || label.FSID == "" {
			continue
		}
		o := foundOSD{OSD: *label, disk: d, path: scanner.Path(d)}
		o.db = scanner.DBPath(all.Disks, o.UUID)
		if j := slices.IndexFunc(names, func(name string) bool { return leadsTo(name, o.path) }); j >= 0 {
			o.stable = names[j]
		} else if len(d.ByID) > 0 && !d.ID.OfVolume() {
			o.stable = inventory.ByID + d.ByID[0]
		}
		list = append(list, o)
	}
	return list, nil
}

func leadsTo(link, device string) bool {
	target, err := filepath.EvalSymlinks(link)
	return err == nil && target == device
}

// storePaths returns the backing file or the device link of each OSD that has a directory.
func storePaths(dir string) (paths []string) {
	entries, _ := os.ReadDir(dir) // a missing directory contains no OSDs
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), string(config.OSD)+".") && entry.IsDir() {
			paths = append(paths, filepath.Join(dir, entry.Name(), config.BlockFile))
		}
	}
	return paths
}

func isRegular(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode().IsRegular()
}

// findFileOSDs lists the OSDs whose data is in the data directory.
func findFileOSDs(dir string) (list []foundOSD) {
	for _, path := range slices.DeleteFunc(storePaths(dir), func(path string) bool { return !isRegular(path) }) {
		file, err := os.Open(path)
		if err != nil {
			continue // the OSD is reported as missing
		}
		head, _ := io.ReadAll(io.LimitReader(file, signature.LabelSize))
		file.Close()
		if label, ok := signature.ParseLabel(head); ok {
			list = append(list, foundOSD{OSD: *label.OSD, path: path})
		}
	}
	return list
}

// disks returns the names of the disks that hold the supervisor's OSDs.
func (s *State) disks() (names []string) {
	for _, o := range s.OSDs {
		if o.Disk != "" {
			names = append(names, o.Disk)
		}
	}
	return names
}

// inUse reports whether a process has the store open. BlueStore opens a device exclusively, and locks a device or a file by fcntl or flock.
func (o foundOSD) inUse() bool {
	path := o.device()
	if _, err := os.Stat(path); err != nil {
		path = o.path
	}
	open := os.Open
	if !o.isFile() {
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

// checkStopped returns an error if the cluster is running, even if it runs from another data directory.
func checkStopped(ctx context.Context, fsid string, osds []foundOSD) error {
	processes, err := process.List("/")
	if err != nil {
		return err
	}
	for _, p := range processes {
		conf := process.Flag(p.Args, "--conf")
		isDaemon := slices.Contains([]string{"ceph-mon", "ceph-osd", "ceph-mgr", "ceph-mds"}, p.Program())
		if !isDaemon || !slices.Contains(p.Args, "--foreground") {
			continue
		}
		if text, err := os.ReadFile(conf); err == nil && strings.Contains(string(text), fsid) {
			return fault.New(fault.Busy, "the cluster %s is running (%s, pid %d), so nothing was changed. If it needs a rescue, run `%s` first",
				fsid, p.Program(), p.PID, facts{dir: filepath.Dir(conf)}.command("down"))
		}
	}
	limited, cancel := context.WithTimeout(ctx, lockTimeout) // a tool started by a killed rescue may still be running
	defer cancel()
	var busy int
	if wait.Poll(limited, wait.Interval, func(context.Context) (bool, error) {
		busy = slices.IndexFunc(osds, foundOSD.inUse)
		return busy < 0, nil
	}) == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return fault.New(fault.Busy, "%s is in use, so nothing was changed: the cluster %s may be running. Stop the processes that "+
		"`fuser -v %s` lists",
		osds[busy].name(), fsid, shell.Quote(osds[busy].device()))
}

// unlock opens an encrypted OSD. The returned function closes it again, unless it was open before.
func (o foundOSD) unlock(ctx context.Context, runner command.Runner, key string) (lock func(), err error) {
	if _, err := os.Stat(o.device()); err == nil {
		return func() {}, nil
	}
	if err := osd.OpenEncryption(ctx, runner, o.path, o.UUID, storage.NewSecret(key)); err != nil {
		return nil, err
	}
	// A failure is harmless, because the agent can use an open device.
	return func() { _ = osd.CloseEncryption(context.WithoutCancel(ctx), runner, o.UUID) }, nil
}
