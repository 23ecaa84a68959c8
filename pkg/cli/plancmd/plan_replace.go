package plancmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/runner"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// minIDSuffixLen is the minimum length of an ID suffix, so that a typo does not select a disk.
const minIDSuffixLen = 4

// findReplacedDisk returns the ID of the stack's disk to replace. An attached disk can also be named by serial number or WWN. A dead disk
// cannot be queried, so it is matched by a suffix of its ID. For a disk without a WWN, that suffix is the serial number.
func findReplacedDisk(ctx context.Context, disks *runner.Disks, s stack.Stack, name string) (string, error) {
	here, err := disks.Named(ctx, name)
	if err != nil && !errors.Is(err, fault.NotFound) && !errors.Is(err, fault.Precondition) {
		return "", err
	}
	for _, is := range []func(id string) bool{
		func(id string) bool { return id == name },
		func(id string) bool { return err == nil && id == string(here.ID) },
		func(id string) bool { return err != nil && len(name) >= minIDSuffixLen && strings.HasSuffix(id, name) },
	} {
		var found []string
		for _, d := range s.Layout.Disks {
			if is(d.ID) {
				found = append(found, d.ID)
			}
		}
		if len(found) == 1 {
			return found[0], nil
		}
	}
	return "", fault.New(fault.NotFound,
		"%q does not match exactly one disk of storage stack %s; its disks are %s", name, s.Name, membersOf(s.Layout))
}

// membersOf lists the disks of a layout.
func membersOf(l layout.Layout) string {
	var list []string
	for _, d := range l.Disks {
		list = append(list, fmt.Sprintf("%s (%s)", d.ID, d.Size.Decimal()))
	}
	return strings.Join(list, ", ")
}
