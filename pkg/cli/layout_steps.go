package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/layout"
)

// diskNames assigns unique, consecutive names to new disks.
type diskNames struct {
	last   int
	zeroed bool
}

func (n *diskNames) disk(text string) (layout.Disk, error) {
	size, err := parseBytes(text)
	if err != nil {
		return layout.Disk{}, err
	}
	n.last++
	return layout.Disk{ID: diskName(n.last), Size: size, Zeroed: n.zeroed}, nil
}

// change reads a step such as "add:8TB,8TB" or "replace:4TB=8TB" for the pool l.
func (n *diskNames) change(l layout.Layout, text string) (layout.Change, error) {
	kind, list, ok := strings.Cut(text, ":")
	if !ok || list == "" {
		return layout.Change{}, errors.New("expected add:SIZE, replace:DISK=SIZE or grow:DISK=SIZE, or a comma-separated list of them")
	}
	var c layout.Change
	taken := map[string]bool{}
	for _, item := range strings.Split(list, ",") {
		switch kind {
		case layout.StepAdd:
			d, err := n.disk(item)
			if err != nil {
				return c, err
			}
			c.Add = append(c.Add, d)
		case layout.StepReplace, layout.StepGrow:
			which, size, ok := strings.Cut(item, "=")
			if !ok {
				return c, fmt.Errorf("invalid value %q: expected DISK=SIZE, such as 4TB=8TB or disk1=8TB", item)
			}
			old, err := findDisk(l, which, taken)
			if err != nil {
				return c, err
			}
			taken[old] = true
			if kind == layout.StepGrow {
				grown, err := parseBytes(size)
				if err != nil {
					return c, err
				}
				c.Grown = append(c.Grown, layout.Disk{ID: old, Size: grown, Zeroed: n.zeroed})
				continue
			}
			d, err := n.disk(size)
			if err != nil {
				return c, err
			}
			c.Replace = append(c.Replace, layout.Replacement{Old: old, New: d})
		default:
			return c, fmt.Errorf("the step type %q is not one of add, replace, grow", kind)
		}
	}
	return c, nil
}

// findDisk finds a disk by name. If given a size, it returns the first disk of that size that is not in taken.
func findDisk(l layout.Layout, which string, taken map[string]bool) (string, error) {
	size, err := parseBytes(which)
	var existing []string
	for _, d := range l.Disks {
		if !taken[d.ID] && (d.ID == which || err == nil && d.Size == size) {
			return d.ID, nil
		}
		existing = append(existing, fmt.Sprintf("%s (%s)", d.ID, d.Size.Decimal()))
	}
	return "", fmt.Errorf("disk %q does not exist; available disks: %s", which, strings.Join(existing, ", "))
}
