package csiclient

import (
	"fmt"

	"github.com/moby/sys/mountinfo"

	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
)

// mountTable is the kernel's mount table: the topmost mount on each path. Reading it touches no mounted file system.
type mountTable map[string]*mountinfo.Info

func readMountTable() (mountTable, error) {
	list, err := mountinfo.GetMounts(nil)
	if err != nil {
		return nil, fmt.Errorf("read the mount table: %w", err)
	}
	table := mountTable{}
	for _, m := range list {
		table[m.Mountpoint] = m
	}
	return table, nil
}

// at returns the mount on a path, or nil.
func (t mountTable) at(path string) *mountinfo.Info { return t[pathid.Resolve(path)] }

// split divides the recorded targets of a volume into those where the kernel has the volume mounted, and the rest.
func (t mountTable) split(m mountRecord, staging string) (present, missing []string) {
	if len(m.Targets) == 0 {
		return nil, nil
	}
	staged := t.at(staging)
	for _, target := range m.Targets {
		if isVolume(t.at(target), m.Block, staged) {
			present = append(present, target)
		} else {
			missing = append(missing, target)
		}
	}
	return present, missing
}

// isVolume reports whether a mount belongs to the volume, given the volume's staging mount.
func isVolume(at *mountinfo.Info, block bool, staged *mountinfo.Info) bool {
	switch {
	case at == nil:
		return false
	case block:
		return at.Root != "/" // a device is a bind mount of one file
	}
	return staged != nil && at.Major == staged.Major && at.Minor == staged.Minor
}
