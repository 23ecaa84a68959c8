package sizing

import (
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Machine is the input of the settings.
type Machine struct {
	Memory   Memory
	IsMember bool
	Disks    map[config.Ref]Disk // of the OSDs that are not in files
	// LacksTcmalloc is set if ceph-osd is not linked to that allocator, as on Debian 12.
	LacksTcmalloc bool
	// Err is why the memory or the limit is unknown. The daemons then keep the small caches.
	Err error
}

// Disk has the sizes of an OSD's devices. A size is 0 if it is unknown, or if there is no such device.
type Disk struct{ Data, DB storage.Bytes }

// Read describes the machine that has a data directory. It opens no device.
func Read(paths config.Paths) Machine { return read("/", paths) }

func read(root string, paths config.Paths) Machine {
	id, _ := config.ReadIdentity(paths.Dir) // no cluster starts without it
	m := Machine{IsMember: id.Member != "", Disks: map[config.Ref]Disk{}}
	entries, listErr := os.ReadDir(paths.Dir)
	for _, entry := range entries {
		number, isOSD := strings.CutPrefix(entry.Name(), string(config.OSD)+".")
		id, err := strconv.Atoi(number)
		if !isOSD || err != nil {
			continue
		}
		if _, err := os.Lstat(paths.Block(id)); err != nil {
			continue
		}
		m.Memory.OSDs++
		if file, err := os.Stat(paths.Block(id)); err != nil || !file.Mode().IsRegular() { // the link to a missing disk leads nowhere
			r := config.OSDRef(id)
			m.Disks[r] = Disk{deviceSize(root, paths.Block(id)), deviceSize(root, filepath.Join(paths.Data(r), config.DBLink))}
		}
	}
	total, totalErr := TotalMemory(root)
	limit, limitErr := ReadLimit(paths.Dir)
	if m.Err = errors.Join(listErr, totalErr, limitErr); m.Err == nil {
		m.Memory.Total, m.Memory.Limit = total, limit
	}
	return m
}

func deviceSize(root, path string) storage.Bytes {
	var device unix.Stat_t
	if unix.Stat(path, &device) != nil || device.Mode&unix.S_IFMT != unix.S_IFBLK {
		return 0
	}
	number := fmt.Sprintf("%d:%d", unix.Major(device.Rdev), unix.Minor(device.Rdev))
	text, _ := os.ReadFile(filepath.Join(root, "sys/dev/block", number, "size"))
	sectors, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64) // 0 if the device is gone
	return storage.Bytes(sectors) * 512
}

// lacksTcmalloc is true if that is unknown.
func lacksTcmalloc(program string) bool {
	path, _ := command.Path(program)
	file, err := elf.Open(path)
	if err != nil {
		return true
	}
	libraries, _ := file.ImportedLibraries()
	_ = file.Close()
	return !slices.ContainsFunc(libraries, func(name string) bool { return strings.HasPrefix(name, "libtcmalloc") })
}

// isDemo reports whether the whole cluster is in files on this machine.
func (m Machine) isDemo() bool { return !m.IsMember && len(m.Disks) == 0 }

// Cache returns the value of CacheOption for a daemon.
func (m Machine) Cache(r config.Ref) storage.Bytes {
	if _, isOnDisk := m.Disks[r]; r.Kind == config.OSD && !isOnDisk {
		return MinOSDMemory
	} else if m.isDemo() {
		return smallMDSCache
	}
	return m.Memory.Cache(r.Kind)
}

// WhySmallCaches returns why the OSDs on disks keep small fixed caches, or "" if they do not.
func (m Machine) WhySmallCaches() string {
	switch {
	case len(m.Disks) == 0 || !m.Memory.IsLow():
		return ""
	case m.Err != nil:
		return m.Err.Error()
	}
	return m.Memory.Shortage()
}

// WithDefaults adds a daemon's settings to the command that runs it or creates its store. It changes nothing in a directory that is not
// of `holdfast up` or `join`, because Holdfast does not configure that cluster.
//
// The settings are in the environment, because a running daemon is recognized by its command line.
func WithDefaults(cmd command.Cmd, paths config.Paths, r config.Ref) command.Cmd {
	if _, err := config.ReadIdentity(paths.Dir); errors.Is(err, fault.NotFound) {
		return cmd
	}
	var args []string
	m := Read(paths)
	m.LacksTcmalloc = r.Kind == config.OSD && lacksTcmalloc("ceph-osd")
	for _, o := range m.Defaults(r) {
		args = append(args, o.DefaultArgument())
	}
	cmd.Env = append(slices.Clone(cmd.Env), "CEPH_ARGS="+strings.Join(args, " "))
	return cmd
}

// ExpandStoreCommand lets a stopped OSD use all of its device or file. The tool needs the OSD's settings, because with Ceph's write buffers
// it allocates 280 MiB, and aborts if a full OSD lacks them.
func ExpandStoreCommand(paths config.Paths, id int) command.Cmd {
	r := config.OSDRef(id)
	args := []string{"bluefs-bdev-expand", "--path", paths.Data(r), "--no-mon-config"}
	return WithDefaults(command.Cmd{Name: "ceph-bluestore-tool", Args: args}, paths, r)
}
