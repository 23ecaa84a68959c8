package pathid

import (
	"path/filepath"
	"slices"

	"github.com/moby/sys/mountinfo"
)

// Place is a directory or file with all its names. Its methods take paths without links, such as those in the kernel's tables or the
// results of Resolve, and access no file system.
type Place struct {
	names []string // one for each mount through which the place is reached
	parts []string // the mount points of bind mounts of things below the place
}

// Find returns the place that a path leads to. If the mount table cannot be read, only links are considered.
func Find(path string) Place {
	mounts, _ := mountinfo.GetMounts(nil)
	return FindIn(mounts, path)
}

// FindIn is like Find, for a mount table that the caller has read.
func FindIn(mounts []*mountinfo.Info, path string) Place {
	path = Resolve(path)
	p := Place{names: []string{path}}
	home := mountOf(mounts, path)
	if home == nil {
		return p
	}
	rest, _ := relative(path, home.Mountpoint)
	inside := filepath.Join(home.Root, rest) // the path within its file system
	for _, m := range mounts {
		if m == home || m.Major != home.Major || m.Minor != home.Minor {
			continue
		}
		if rest, ok := relative(inside, m.Root); ok {
			if name := filepath.Join(m.Mountpoint, rest); mountOf(mounts, name) == m {
				p.names = append(p.names, name)
			}
		} else if _, ok := relative(m.Root, inside); ok && mountOf(mounts, m.Mountpoint) == m {
			p.parts = append(p.parts, m.Mountpoint)
		}
	}
	return p
}

// MountOf returns the mount that contains the place that a path leads to, or nil if the table has none, as in a chroot.
func MountOf(mounts []*mountinfo.Info, path string) *mountinfo.Info {
	return mountOf(mounts, Resolve(path))
}

// mountOf descends the tree of mounts as a path lookup does, so that it skips the mounts that a later mount has hidden.
func mountOf(mounts []*mountinfo.Info, path string) (found *mountinfo.Info) {
	var rest []*mountinfo.Info
	for _, m := range mounts {
		if _, ok := relative(path, m.Mountpoint); ok {
			rest = append(rest, m)
		}
	}
	for {
		var next *mountinfo.Info
		for _, m := range rest {
			hasParent := slices.ContainsFunc(rest, func(other *mountinfo.Info) bool { return other != m && other.ID == m.Parent })
			isNext := found == nil && !hasParent || found != nil && m != found && m.Parent == found.ID
			if isNext && (next == nil || len(m.Mountpoint) <= len(next.Mountpoint)) {
				next = m
			}
		}
		if next == nil {
			return found
		}
		found = next
	}
}

// Names returns the paths that lead to the place without a link.
func (p Place) Names() []string { return slices.Clone(p.names) }

// Is reports whether a path is one of the place's names.
func (p Place) Is(path string) bool { return slices.Contains(p.names, path) }

// Contains reports whether a path is the place or is below it.
func (p Place) Contains(path string) bool {
	return isWithinAny(path, p.names) || isWithinAny(path, p.parts)
}

// IsAncestorOf reports whether a path is below one of the place's names, so that a walk from that name reaches it.
func (p Place) IsAncestorOf(path string) bool { return !p.Is(path) && isWithinAny(path, p.names) }

func isWithinAny(path string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { _, ok := relative(path, dir); return ok })
}
