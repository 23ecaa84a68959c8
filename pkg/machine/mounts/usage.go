package mounts

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/clientfile"
)

// Host describes this machine and its cluster, to find and release the volumes.
type Host struct {
	Dir, AttachDir, NodeDir string // the data directory, and the state directories of the attachers and the node service
	FSID                    string
	Monitors                []string         // HOST:PORT, of both protocols
	Client                  *clientfile.File // nil unless this machine is a client
	Runner                  command.Runner
	Log                     *slog.Logger
	Notify                  func(string) // shows a note to the user
}

// Usage lists the cluster's volumes that are in use on this machine. The data comes from the kernel's tables, so it is available even when
// no service is running.
type Usage struct {
	mounts     []string // mount points of volumes, innermost last
	Chosen     []string // those of mounts that are outside the data directory, and so were chosen by the user
	roots      []string // mount points of user-space attachers, below DIR/run
	loops      []string // loop devices on attached images
	Mapped     []string // kernel RBD devices ("0" for /dev/rbd0)
	rawDevices []string // unmounted loop and RBD devices, which are raw block volumes
	Helpers    []process.Process

	KernelCephFS bool // the kernel has mounted a CephFS volume
}

// Usage finds all mount points of the devices that are attached from this cluster.
func (h Host) Usage() (Usage, error) {
	var u Usage
	if _, err := os.Lstat(pathid.Resolve(h.Dir)); errors.Is(err, fs.ErrNotExist) {
		return u, fault.New(fault.Precondition, "cannot find the mounted volumes, because the cluster was started as %s, and that path no "+
			"longer exists: create a symbolic link there that leads to the data directory", h.Dir)
	}
	all, err := mountinfo.GetMounts(nil)
	if err != nil {
		return u, fmt.Errorf("read mounts: %w", err)
	}
	devices := map[string]bool{} // "major:minor"
	dataDir, attachDir := pathid.FindIn(all, h.Dir), pathid.FindIn(all, h.AttachDir)
	staged := h.stagingPaths()
	for _, m := range all {
		if !strings.HasPrefix(m.FSType, "fuse") {
			continue
		}
		root := attachDir.IsAncestorOf(m.Mountpoint)
		if root {
			u.roots = append(u.roots, m.Mountpoint)
		}
		if root || staged[m.Mountpoint] || dataDir.IsAncestorOf(m.Mountpoint) {
			devices[fmt.Sprintf("%d:%d", m.Major, m.Minor)] = true
		}
	}
	u.loops = loopsBelow(attachDir)
	u.Mapped = h.mappedImages()
	blocks := map[string]string{} // maps a device number to its name
	for _, name := range u.loops {
		blocks[deviceNumber(name)] = name
	}
	for _, id := range u.Mapped {
		blocks[deviceNumber("/dev/rbd"+id)] = "/dev/rbd" + id
	}
	for number := range blocks {
		devices[number] = true
	}
	for _, m := range all {
		if slices.Contains(u.roots, m.Mountpoint) {
			continue
		}
		number := fmt.Sprintf("%d:%d", m.Major, m.Minor)
		if devices[number] || h.isKernelCephFS(m) {
			u.mounts, u.KernelCephFS = append(u.mounts, m.Mountpoint), u.KernelCephFS || m.FSType == "ceph"
			delete(blocks, number)
		}
	}
	u.Chosen = slices.DeleteFunc(slices.Clone(u.mounts), dataDir.IsAncestorOf)
	u.rawDevices = slices.Sorted(maps.Values(blocks))
	u.Helpers, err = process.All((config.Paths{Dir: h.Dir}).Run(), func(p process.Process) bool {
		conf := helperConf(p.Args)
		return conf != "" && attachDir.IsAncestorOf(pathid.Resolve(conf))
	})
	return u, err
}

// helperConf returns the path of the ceph.conf in the command line of a user-space attacher, or "" for any other command line.
func helperConf(args []string) string {
	if len(args) == 0 {
		return ""
	}
	var disk struct {
		Conf string `json:"conf"`
	}
	switch filepath.Base(args[0]) {
	case "ceph-fuse":
		disk.Conf = process.Flag(args, "-c")
	case "qemu-storage-daemon":
		_ = json.Unmarshal([]byte(process.Flag(args, "--blockdev")), &disk) // Holdfast's attachers always get JSON
	}
	if !filepath.IsAbs(disk.Conf) {
		return ""
	}
	return disk.Conf
}

// stagingPaths reads the staging paths from the node service's records. A ceph-fuse mount is moved to its staging path and exists nowhere
// else.
func (h Host) stagingPaths() map[string]bool {
	paths := map[string]bool{}
	files, _ := filepath.Glob(filepath.Join(h.NodeDir, "*", "*.json")) // DIR/<driver>/<volume>.json
	for _, file := range files {
		var record struct {
			Staging string `json:"staging"`
		}
		if data, err := os.ReadFile(file); err == nil && json.Unmarshal(data, &record) == nil && record.Staging != "" {
			paths[record.Staging] = true
		}
	}
	return paths
}

// deviceNumber returns "major:minor" of a block device.
func deviceNumber(dev string) string {
	data, err := os.ReadFile("/sys/block/" + filepath.Base(dev) + "/dev")
	if err != nil {
		return "gone"
	}
	return strings.TrimSpace(string(data))
}

// loopsBelow lists the loop devices whose backing file is below a directory.
func loopsBelow(dir pathid.Place) []string {
	var list []string
	files, _ := filepath.Glob("/sys/block/loop*/loop/backing_file")
	for _, file := range files {
		backing, err := os.ReadFile(file)
		if err == nil && dir.IsAncestorOf(strings.TrimSpace(string(backing))) {
			list = append(list, "/dev/"+strings.Split(file, "/")[3])
		}
	}
	return list
}

// mappedImages lists the kernel's RBD devices of this cluster (ABI/testing/sysfs-bus-rbd).
func (h Host) mappedImages() []string {
	var list []string
	files, _ := filepath.Glob("/sys/bus/rbd/devices/*/cluster_fsid")
	for _, file := range files {
		data, _ := os.ReadFile(file) // the device may be gone
		namespace, _ := os.ReadFile(filepath.Join(filepath.Dir(file), "pool_ns"))
		own := h.Client == nil || strings.TrimSpace(string(namespace)) == h.Client.Name.Namespace()
		if own && strings.TrimSpace(string(data)) == h.FSID {
			list = append(list, filepath.Base(filepath.Dir(file)))
		}
	}
	return list
}

// isKernelCephFS reports whether m is a kernel mount of this cluster's CephFS. The source of such a mount names the monitors or the fsid
// (mount.ceph(8)).
func (h Host) isKernelCephFS(m *mountinfo.Info) bool {
	if m.FSType != "ceph" {
		return false
	}
	text := m.Source + "," + m.VFSOptions
	if file := h.Client; file != nil { // the machine may also have mounts of the cluster itself, or of another client
		named := func(a netip.AddrPort) bool { return strings.Contains(text, a.String()) }
		return strings.Contains(m.Source, "/volumes/"+file.Name.Namespace()+"/") &&
			(strings.Contains(text, h.FSID) || slices.ContainsFunc(file.Addresses(), named))
	}
	if strings.Contains(text, h.FSID) {
		return true
	}
	return slices.ContainsFunc(h.Monitors, func(address string) bool { return strings.Contains(text, address) })
}
