package stacksteps

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// Rejoin re-adds members that were temporarily missing, and returns their devices. A failed member that is still attached is not re-added,
// because it must be replaced. If one member is not allowed to rejoin, the others are still re-added.
func (m *Machine) Rejoin(ctx context.Context, s stack.Stack) ([]string, error) {
	var added []string
	var errs []error
	for _, a := range s.Arrays {
		list, err := m.rejoin(ctx, a)
		added, errs = append(added, list...), append(errs, err)
	}
	return added, errors.Join(errs...)
}

// rejoin does the work of Rejoin for one array. It does nothing unless the array is running and degraded.
func (m *Machine) rejoin(ctx context.Context, want stack.Array) ([]string, error) {
	a, err := m.MD.Find(want.UUID)
	if errors.Is(err, fault.NotFound) || err == nil && a.Degraded == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	a, devices, err := m.resolveMembers(ctx, want)
	if err != nil {
		return nil, err
	}
	var added []string
	var errs []error
	for i, path := range devices {
		if _, in := a.Member(base(path)); in || path == "" {
			continue
		}
		err := m.checkMayRejoin(ctx, want, inSyncDevices(a), want.Members[i], path)
		if err == nil {
			err = m.MD.Add(ctx, a, path)
		}
		if err == nil {
			added = append(added, path)
		}
		errs = append(errs, err)
	}
	return added, errors.Join(errs...)
}

// checkMayRejoin returns an error if a member was used elsewhere or may have newer data than the active members, because rejoining would
// overwrite that member's data. A blank member may rejoin.
func (m *Machine) checkMayRejoin(ctx context.Context, want stack.Array, others []string, p stack.Partition, path string) error {
	uuid, err := m.MD.MemberOf(path)
	if err != nil {
		return err
	}
	if uuid == want.UUID {
		return m.checkNotDiverged(want, others, p, path)
	}
	held, err := m.GPT.Signatures(ctx, path)
	if err == nil && len(held) > 0 {
		err = fault.New(fault.Precondition, "disk %s cannot rejoin array %s: %s contains %s. %s",
			p.Disk, want.Name, path, strings.Join(held, ", "), discardAdvice(p))
	}
	return err
}

// checkNotDiverged rejects a member that has run on its own, without any of the other members. Comparing event counts is not enough,
// because such a member may still have the lower count. md would then copy only the other members' changes to it, and leave its own
// divergent writes in place.
func (m *Machine) checkNotDiverged(want stack.Array, others []string, p stack.Partition, path string) error {
	here, err := m.MD.Events(others)
	if err != nil {
		return err
	}
	existing, err := m.MD.Events([]string{path})
	if err != nil {
		return err
	}
	knows, err := m.MD.Knows(path, others)
	if err != nil || knows && existing <= here {
		return err
	}
	return fault.New(fault.Precondition, "disk %s was not added back to array %s: it has run without the array's other disks, "+
		"and may have newer data. %s", p.Disk, want.Name, discardAdvice(p))
}

// discardAdvice explains how to give up the contents of an array's partition.
func discardAdvice(p stack.Partition) string {
	return fmt.Sprintf("Save the data that you need, then run `holdfast disks wipe %s` and repeat it with its token, "+
		"and the array will resync the disk", shell.Quote(string(storage.PartitionDisk(p.UUID))))
}
