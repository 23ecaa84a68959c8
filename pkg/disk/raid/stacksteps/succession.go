package stacksteps

import (
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
)

// isActiveMember reports whether a member has a slot in the array and has not failed.
func isActiveMember(m md.Member) bool { return !m.Faulty && m.Slot >= 0 }

// isInSync reports whether a member is active and in sync.
func isInSync(m md.Member) bool { return isActiveMember(m) && m.InSync && !m.Replacing }

// checkRemovable returns an error if a member must not be removed. A failed or spare member may always be removed. An active member may
// only be removed from an idle, complete array.
func checkRemovable(a md.Array, old string) error {
	m, in := a.Member(old)
	switch {
	case !in || !isActiveMember(m):
		return nil
	case a.Busy():
		return fault.New(fault.Precondition, "%s is an active member of array %s, which is busy (%s)", old, a.Device, a.Action)
	case a.Degraded != 0:
		return fault.New(fault.Precondition, "%s is an active member of array %s, which is missing %d members: replace those first",
			old, a.Device, a.Degraded)
	}
	return nil
}

// checkReplaced returns an error unless the new member has replaced the old member. The new member must be in sync, and the old member must
// be either inactive or in the same slot as the new member. The check therefore fails if a third member failed in the meantime and md used
// the new member to fill that slot instead.
func checkReplaced(a md.Array, old, fresh string) error {
	n, in := a.Member(fresh)
	if !in || !isInSync(n) {
		return fault.New(fault.Precondition, "%s is not in sync in array %s (%+v)", fresh, a.Device, n)
	}
	if m, in := a.Member(old); in && isActiveMember(m) && m.Slot != n.Slot {
		return fault.New(fault.Precondition,
			"md used the new device %s to replace another member of array %s that had failed, so the old device %s is still active and is not "+
				"removed",
			fresh, a.Device, old)
	}
	return nil
}
