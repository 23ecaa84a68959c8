package stacksteps

import (
	"context"
	"errors"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// Lacks returns a fault.Precondition error that lists the missing parts of a stack: its stopped arrays or missing volume, and its missing
// disks. It is meant for finished stacks, whereas Activate also accepts incomplete stacks.
func (m *Machine) Lacks(ctx context.Context, s stack.Stack) error {
	var down []string
	for _, a := range s.Arrays {
		_, err := m.MD.Find(a.UUID)
		if errors.Is(err, fault.NotFound) {
			down = append(down, "array "+a.Name)
		} else if err != nil {
			return err
		}
	}
	if len(down) == 0 {
		volumes, err := m.Of(s).volumes()
		if err != nil {
			return err
		}
		list, err := volumes.LVs(ctx, s.Volume.Group)
		if err != nil || len(list) > 0 {
			return err
		}
		down = append(down, "volume "+s.Volume.Group+"/"+s.Volume.Name)
	}
	gone, err := m.missingDisks(ctx, s.Disks)
	if err != nil {
		return err
	}
	if len(gone) == 0 {
		return fault.New(fault.Precondition, "storage stack %s is missing %s, although all its disks are present: check /proc/mdstat and dmesg",
			s.Name, strings.Join(down, ", "))
	}
	return fault.New(fault.Precondition, "storage stack %s is missing %s: reconnect disk %s",
		s.Name, strings.Join(down, ", "), strings.Join(gone, ", "))
}

// missingDisks lists the disks that are not attached.
func (m *Machine) missingDisks(ctx context.Context, disks []stack.Disk) ([]string, error) {
	var list []string
	for _, d := range disks {
		_, err := m.Devices.Find(ctx, d.ID)
		if errors.Is(err, fault.NotFound) {
			list = append(list, string(d.ID))
		} else if err != nil {
			return nil, err
		}
	}
	return list, nil
}
