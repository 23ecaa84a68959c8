package csiclient

import (
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// admit returns the options of a further mount, or an error if they conflict with those of the volume's mounts.
func (m mountRecord) admit(v Volume, o MountOptions) (MountOptions, error) {
	at := strings.Join(m.Targets, ", ")
	switch {
	case o.PageCache && v.Driver != storage.CephFS:
		return o, fault.New(fault.Invalid, "volume %s is an rbd volume, which always has the page cache: omit that option", v.Name)
	case len(m.Targets) == 0:
		o.AllowSetuid = o.AllowSetuid && !o.Confined
		return o, nil
	case m.Block != o.Block || m.ReadOnly != o.ReadOnly:
		return o, fault.New(fault.Precondition,
			"volume %s is mounted at %s with different options (block=%v, read-only=%v): unmount it there first",
			v.Name, at, m.Block, m.ReadOnly)
	case o.AllowSetuid && !m.allowsSetuid():
		return o, fault.New(fault.Precondition, "volume %s is mounted at %s with nosuid,nodev: unmount it there first", v.Name, at)
	case o.PageCache && !m.PageCache:
		return o, fault.New(fault.Precondition, "volume %s is mounted at %s without the page cache: unmount it there first", v.Name, at)
	case o.Temporary || m.Confined && m.find(o.Target) != "": // the command may repair a mount of the web page
		o.Confined = m.Confined
	case m.Confined && !o.Confined && m.Temporary:
		return o, fault.New(fault.Busy, "the web page is restoring files into volume %s, or reading it: wait for that", v.Name)
	case m.Confined != o.Confined:
		return o, fault.New(fault.Precondition, "volume %s is mounted at %s, and the web page and the commands cannot both mount a "+
			"volume: unmount it there first", v.Name, at)
	}
	o.AllowSetuid, o.PageCache = m.allowsSetuid(), m.PageCache
	return o, nil
}

// flags returns the flags of `holdfast volume mount` that recreate this kind of mount.
func (m mountRecord) flags() (list []string) {
	if m.Block {
		list = append(list, "--block")
	}
	if m.ReadOnly {
		list = append(list, "--read-only")
	}
	if m.AllowSetuid != nil && m.allowsSetuid() {
		list = append(list, "--allow-setuid")
	}
	if m.PageCache {
		list = append(list, "--page-cache")
	}
	return list
}

func (m mountRecord) allowsSetuid() bool {
	return !m.Confined && (m.AllowSetuid == nil || *m.AllowSetuid)
}

// nextSetuid returns the record's AllowSetuid after a mount that admit accepts.
func (m mountRecord) nextSetuid(o MountOptions) *bool {
	if len(m.Targets) == 0 || o.AllowSetuid {
		return &o.AllowSetuid
	}
	return m.AllowSetuid
}

// mountFlags returns the options for a mount. recorded is the result of nextSetuid. FUSE has nosuid and nodev unless it is told otherwise,
// and a mount of an older version keeps that.
func mountFlags(allowsSetuid bool, recorded *bool) []string {
	switch {
	case !allowsSetuid:
		return []string{"nosuid", "nodev"}
	case recorded != nil:
		return []string{"suid", "dev"}
	}
	return nil
}

func cacheFlags(o MountOptions) []string {
	if o.PageCache {
		return []string{attach.PageCacheOption}
	}
	return nil
}

// HasPageCache reports whether the volume's mounts on this machine have MountOptions.PageCache.
func (c *Client) HasPageCache(v Volume) bool { return c.mounts(v.ID).PageCache }

// hasUnrequestedSetuid reports whether an older version has made a mount on which the kernel honours setuid bits.
func (m mountRecord) hasUnrequestedSetuid(table mountTable) bool {
	return m.AllowSetuid == nil && !m.Block && slices.ContainsFunc(m.Targets, func(target string) bool {
		at := table.at(target)
		return at != nil && !slices.Contains(strings.Split(at.Options, ","), "nosuid")
	})
}

// HasUnrequestedSetuid reports whether a volume's mounts on this machine allow setuid programs, without MountOptions.AllowSetuid.
func (c *Client) HasUnrequestedSetuid(v Volume) (bool, error) {
	table, err := readMountTable()
	return err == nil && c.mounts(v.ID).hasUnrequestedSetuid(table), err
}

// isOpenToAll reports whether a directory has the old default, with which every account can delete its files. A share for both SMB and NFS
// writers needs that mode, and has its own group. Only cached attributes are read, so the call cannot block.
func isOpenToAll(dir string) bool {
	var s unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, dir, unix.AT_STATX_DONT_SYNC, unix.STATX_MODE|unix.STATX_GID, &s)
	return err == nil && s.Mode&(unix.S_ISVTX|0o002) == 0o002 && int(s.Gid) == os.Getgid()
}

// requireFlags checks that the kernel has applied the result of mountFlags.
func requireFlags(point string, flags []string) error {
	if len(flags) == 0 {
		return nil
	}
	table, err := readMountTable()
	if err != nil {
		return err
	}
	var options []string
	if at := table.at(point); at != nil {
		options = strings.Split(at.Options, ",")
	}
	for _, flag := range flags {
		if strings.HasPrefix(flag, "no") && !slices.Contains(options, flag) {
			return fault.Advise(fault.New(fault.Precondition, "the volume was attached without the option %s", flag), fault.CommandLine,
				": check its parameters, or add --allow-setuid")
		}
		if slices.Contains(options, "no"+flag) {
			return fault.New(fault.Precondition, "the volume is attached with the option no%s: unmount it, and mount it again", flag)
		}
	}
	return nil
}

// IsConfined reports whether the volume's mounts on this machine have MountOptions.Confined.
func (c *Client) IsConfined(v Volume) bool { return c.mounts(v.ID).Confined }
