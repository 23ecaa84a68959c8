package md

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// ErrMissing reports that an array was not started because some members that were present when it last ran are missing.
var ErrMissing = errors.New("some member disks of the array are missing that were present when it last ran")

// ErrDirtyDegraded reports the write hole: md refuses a RAID5 or RAID6 that was being written when it stopped, and now lacks a member. The
// parity of the stripes in flight may be wrong, and md would compute the missing member's data from it.
var ErrDirtyDegraded = fault.New(fault.Precondition, "it was not stopped cleanly, and one of its disks is missing or not yet rebuilt")

// Assemble starts an array from the given members, even in the middle of a reshape, and leaves out stale members. If any member that was
// present when the array last ran is missing, Assemble returns ErrMissing and does not start the array.
func (t Tool) Assemble(ctx context.Context, name, uuid string, devices []string) error {
	err := t.assemble(ctx, name, uuid, devices)
	if command.ExitCode(err) == 1 { // mdadm(8), exit status and --run
		err = errors.Join(ErrMissing, err)
	}
	if err != nil {
		return fmt.Errorf("assemble array %s: %w", name, err)
	}
	return nil
}

// AssembleWithout starts an array without its missing members. md refuses if too many are missing, or with ErrDirtyDegraded. The remaining
// members may be stale, and nothing stored on them reveals that.
func (t Tool) AssembleWithout(ctx context.Context, name, uuid string, devices []string) error {
	err := t.assemble(ctx, name, uuid, devices, "--run")
	switch {
	case err == nil:
		return nil
	case command.ExitCode(err) == 1 && !errors.Is(err, ErrOldKernel) && t.IsDirtyDegraded(devices):
		return fmt.Errorf("array %s cannot start: %w", name, ErrDirtyDegraded)
	}
	return fmt.Errorf("assemble array %s without its missing members: %w", name, err)
}

// AssembleDirty starts an array despite ErrDirtyDegraded. It leaves out stale members, which mdadm's --force could declare up to date.
func (t Tool) AssembleDirty(ctx context.Context, name, uuid string, devices []string) error {
	var fresh []string
	for _, s := range freshMembers(devices) {
		fresh = append(fresh, s.device)
	}
	if err := t.assemble(ctx, name, uuid, fresh, "--run", "--force"); err != nil {
		return fmt.Errorf("assemble array %s with a missing member after an unclean stop: %w", name, err)
	}
	return nil
}

// IsDirtyDegraded reports whether the members' superblocks describe the state of ErrDirtyDegraded.
func (t Tool) IsDirtyDegraded(devices []string) bool { return isDirtyDegraded(freshMembers(devices)) }

// assemble never lets the kernel replay a partial parity log. Without the log, an array that was not stopped cleanly is resynced in full.
// That needs all members, so otherwise only AssembleDirty removes the log.
func (t Tool) assemble(ctx context.Context, name, uuid string, devices []string, options ...string) error {
	if slices.ContainsFunc(readMembers(devices), func(s memberState) bool { return s.hasLog }) {
		if t.IsDirtyDegraded(devices) && !slices.Contains(options, "--force") {
			return ErrDirtyDegraded
		}
		options = append(options, "--update=no-ppl")
	}
	args := append([]string{"--assemble", t.node(name, uuid), "--uuid=" + uuid}, devices...)
	return t.explainRefusal(t.mdadm(ctx, append(args, options...)...), devices)
}

// readMembers skips the devices without a readable superblock.
func readMembers(devices []string) (list []memberState) {
	for _, device := range devices {
		buf, _ := readSuperblock(device)
		if s, ok := parseState(buf); ok {
			s.device = device
			list = append(list, s)
		}
	}
	return list
}

// freshMembers returns the members that md would use: those with a slot that are at most one event behind.
func freshMembers(devices []string) []memberState {
	list := readMembers(devices)
	var newest uint64
	for _, s := range list {
		newest = max(newest, s.events)
	}
	return slices.DeleteFunc(list, func(s memberState) bool { return !s.hasSlot || s.events+1 < newest })
}

func isDirtyDegraded(fresh []memberState) bool {
	if !slices.ContainsFunc(fresh, func(s memberState) bool { return s.dirty }) {
		return false
	}
	complete := len(slices.DeleteFunc(slices.Clone(fresh), func(s memberState) bool { return s.recovering }))
	missing := fresh[0].disks - complete
	return missing > 0 && missing <= map[int]int{5: 1, 6: 2}[fresh[0].level]
}
