package calccmd

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
)

// diskNames assigns unique, consecutive names to new disks.
type diskNames struct {
	last   int
	zeroed bool
	warn   io.Writer // receives notes on how a size was interpreted
}

func (n *diskNames) disk(size storage.Bytes) layout.Disk {
	n.last++
	return layout.Disk{ID: diskName(n.last), Size: size, Zeroed: n.zeroed}
}

// change reads a step such as "add:8TB,8TB" or "replace:4TB=8TB" for the pool l.
func (n *diskNames) change(l layout.Layout, text string) (c layout.Change, err error) {
	kind, list, ok := strings.Cut(text, ":")
	switch {
	case !ok || strings.Trim(list, ", ") == "":
		return c, errors.New("expected add:SIZE, replace:DISK=SIZE or grow:DISK=SIZE, or a comma-separated list of them")
	case kind == layout.StepAdd:
		added, err := console.ParseDisks(n.warn, list)
		for _, size := range added {
			c.Add = append(c.Add, n.disk(size))
		}
		return c, err
	case kind != layout.StepReplace && kind != layout.StepGrow:
		return c, fmt.Errorf("the step type %q is not one of add, replace, grow", kind)
	}
	taken := map[string]bool{}
	for _, item := range splitPairs(list) {
		which, sizeText, ok := strings.Cut(item, "=")
		if !ok {
			return c, fmt.Errorf("invalid value %q: expected DISK=SIZE, such as 4TB=8TB or disk1=8TB", item)
		}
		old, err := findDisk(l, strings.TrimSpace(which), taken)
		if err != nil {
			return c, err
		}
		taken[old] = true
		size, err := console.ParseDisk(n.warn, sizeText)
		if err != nil {
			return c, err
		}
		if kind == layout.StepGrow {
			c.Grown = append(c.Grown, layout.Disk{ID: old, Size: size, Zeroed: n.zeroed})
		} else {
			c.Replace = append(c.Replace, layout.Replacement{Old: old, New: n.disk(size)})
		}
	}
	return c, nil
}

// unfinishedNumber matches text that ends in the middle of a number, such as the part of "4,000GB" before the comma.
var unfinishedNumber = regexp.MustCompile(`(^|[=, ])[0-9]{1,3}$`)

// splitPairs splits a list of DISK=SIZE at the commas that are not inside a number.
func splitPairs(list string) (pairs []string) {
	for part := range strings.SplitSeq(list, ",") {
		switch last := len(pairs) - 1; {
		case strings.TrimSpace(part) == "":
		case last >= 0 && unfinishedNumber.MatchString(pairs[last]):
			pairs[last] += "," + part
		default:
			pairs = append(pairs, part)
		}
	}
	return pairs
}

// findDisk finds a disk by name. If given a size, it returns the first disk of that size that is not in taken.
func findDisk(l layout.Layout, which string, taken map[string]bool) (string, error) {
	size, err := console.ParseDisk(io.Discard, which)
	var existing []string
	for _, d := range l.Disks {
		if !taken[d.ID] && (d.ID == which || err == nil && d.Size == size) {
			return d.ID, nil
		}
		existing = append(existing, fmt.Sprintf("%s (%s)", d.ID, d.Size.Decimal()))
	}
	return "", fmt.Errorf("disk %q does not exist; available disks: %s", which, strings.Join(existing, ", "))
}
