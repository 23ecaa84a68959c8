package stacksteps

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/lvm"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// The disks of a dead machine may hold a stack with the same name as a local stack. The two volume groups then have the same name too, and
// LVM refuses to use either of them. To avoid this, LVM is only shown the arrays of one stack at a time. If udev has activated the other
// stack's volume under this stack's name, that volume is deactivated.

// Of returns a copy of the machine whose LVM commands see only the stack's arrays.
func (m *Machine) Of(s stack.Stack) *Machine {
	one := *m
	one.Arrays = make([]string, 0, len(s.Arrays))
	for _, a := range s.Arrays {
		one.Arrays = append(one.Arrays, a.UUID)
	}
	return &one
}

// volumes returns the LVM tool, restricted to m.Arrays.
func (m *Machine) volumes() (lvm.Tool, error) {
	if m.Arrays == nil {
		return m.LVM, nil
	}
	running, err := m.MD.Arrays()
	if err != nil {
		return m.LVM, err
	}
	var devices []string
	for _, a := range running {
		if slices.Contains(m.Arrays, a.UUID) {
			devices = append(devices, a.Path())
		}
	}
	return m.LVM.On(devices), nil
}

// foreignArrays returns the arrays below an active volume that do not belong to the stack.
func (m *Machine) foreignArrays(v stack.Volume) ([]md.Array, error) {
	major, minor, up := deviceNumber(lvm.Path(v.Group, v.Name))
	if !up || m.Arrays == nil {
		return nil, nil
	}
	slaves, err := os.ReadDir(filepath.Join(m.MD.Sys, "dev/block", fmt.Sprintf("%d:%d", major, minor), "slaves"))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	running, err := m.MD.Arrays()
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(running, func(a md.Array) bool {
		return slices.Contains(m.Arrays, a.UUID) || !slices.ContainsFunc(slaves, func(e os.DirEntry) bool { return e.Name() == a.Device })
	}), nil
}

// deactivateForeign deactivates a foreign volume that has the same name as the stack's. It returns fault.Busy if that volume is in use.
func (m *Machine) deactivateForeign(ctx context.Context, v stack.Volume) error {
	others, err := m.foreignArrays(v)
	if err != nil || len(others) == 0 {
		return err
	}
	var devices []string
	for _, a := range others {
		devices = append(devices, a.Path())
	}
	if err := m.LVM.On(devices).Deactivate(ctx, v.Group); err != nil {
		return fault.New(fault.Busy, "volume %s of another storage stack with this name is active on %s: stop the programs that use it, "+
			"or adopt that stack under another name with `holdfast plan adopt`: %w",
			lvm.Path(v.Group, v.Name), strings.Join(devices, ", "), err)
	}
	return nil
}
