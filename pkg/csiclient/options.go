package csiclient

import (
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/fault"
)

// admit returns the options of a further mount, or an error if they conflict with those of the volume's mounts.
func (m mountRecord) admit(v Volume, o MountOptions) (MountOptions, error) {
	switch {
	case len(m.Targets) == 0:
	case m.Block != o.Block || m.ReadOnly != o.ReadOnly:
		return o, fault.New(fault.Precondition,
			"volume %s is mounted at %v with different options (block=%v, read-only=%v): unmount it there first",
			v.Name, m.Targets, m.Block, m.ReadOnly)
	case o.Temporary || m.Confined && m.find(o.Target) != "": // the command may repair a mount of the web page
		o.Confined = m.Confined
	case m.Confined && !o.Confined && m.Temporary:
		return o, fault.New(fault.Busy, "the web page is restoring files into volume %s, or reading it: wait for that", v.Name)
	case m.Confined != o.Confined:
		return o, fault.New(fault.Precondition, "volume %s is mounted at %v with different options (nosuid,nodev=%v): unmount it there first",
			v.Name, m.Targets, m.Confined)
	}
	return o, nil
}

// requireFlags checks that the kernel has applied mount options.
func requireFlags(point string, flags []string) error {
	if len(flags) == 0 {
		return nil
	}
	table, err := readMountTable()
	for _, flag := range flags {
		if at := table.at(point); err == nil && (at == nil || !slices.Contains(strings.Split(at.Options, ","), flag)) {
			err = fault.New(fault.Precondition, "the volume was attached without the option %s: check its parameters", flag)
		}
	}
	return err
}

// IsConfined reports whether the volume's mounts on this machine have MountOptions.Confined.
func (c *Client) IsConfined(v Volume) bool { return c.mounts(v.ID).Confined }
