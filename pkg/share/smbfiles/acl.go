package smbfiles

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/share"
)

// POSIX ACLs are extended attributes in the format of Linux's include/uapi/linux/posix_acl_xattr.h; see also acl(5).
const (
	accessACL, defaultACL = "system.posix_acl_access", "system.posix_acl_default"

	aclVersion = 2
	noID       = 1<<32 - 1
)

// The tags, in the order in which an ACL must have them.
const (
	tagOwner uint16 = 1 << iota
	tagUser
	tagOwningGroup
	tagGroup
	tagMask
	tagOthers
)

const read, write, search uint16 = 4, 2, 1

type entry struct {
	Tag, Rights uint16
	ID          uint32
}

// acl is nil for a file without one.
type acl []entry

func decodeACL(data []byte) (acl, error) {
	const header, size = 4, 8
	if len(data) < header || (len(data)-header)%size != 0 || binary.LittleEndian.Uint32(data) != aclVersion {
		return nil, errors.New("its ACL has an unknown format")
	}
	a := make(acl, (len(data)-header)/size)
	_, err := binary.Decode(data[header:], binary.LittleEndian, a)
	return a, err
}

func (a acl) encode() []byte {
	data, _ := binary.Append(binary.LittleEndian.AppendUint32(nil, aclVersion), binary.LittleEndian, a) // entries have a fixed size
	return data
}

func (a acl) find(tag uint16, id uint32) int {
	return slices.IndexFunc(a, func(e entry) bool { return e.Tag == tag && (e.ID == id || id == noID) })
}

func (a acl) rights(tag uint16, id uint32) uint16 {
	if i := a.find(tag, id); i >= 0 {
		return a[i].Rights
	}
	return 0
}

// with returns a copy in which an entry has exactly these rights.
func (a acl) with(tag uint16, id uint32, rights uint16) acl {
	a = slices.Clone(a)
	if i := a.find(tag, id); i >= 0 {
		a[i].Rights = rights
		return a
	}
	a = append(a, entry{tag, rights, id})
	slices.SortFunc(a, func(x, y entry) int { return cmp.Or(cmp.Compare(x.Tag, y.Tag), cmp.Compare(x.ID, y.ID)) })
	return a
}

// withMode lets the mode override the entries that mirror it. They differ after a chmod on a mount without ACLs.
func (a acl) withMode(mode uint32) acl {
	group := tagOwningGroup
	if a.find(tagMask, noID) >= 0 {
		group = tagMask
	}
	return a.with(tagOwner, noID, uint16(mode>>6&7)).with(group, noID, uint16(mode>>3&7)).with(tagOthers, noID, uint16(mode&7))
}

// effective returns what an entry of a user or a group allows.
func (a acl) effective(tag uint16, id uint32) uint16 {
	if a.find(tagMask, noID) < 0 {
		return a.rights(tag, id)
	}
	return a.rights(tag, id) & a.rights(tagMask, noID)
}

// granting gives rights to the group of the SMB users. The owning group gets them too, as with `chmod g+w`: a mount without ACLs takes the
// mask for its rights anyway, and kubelet changes only the mask for a pod's fsGroup. All other entries keep their effect.
func (a acl) granting(rights uint16) acl {
	next := slices.Clone(a)
	mask := rights | a.effective(tagOwningGroup, noID)
	for i, e := range a {
		if e.Tag == tagUser || e.Tag == tagGroup {
			next[i].Rights = a.effective(e.Tag, e.ID)
			mask |= next[i].Rights
		}
	}
	return next.with(tagOwningGroup, noID, a.effective(tagOwningGroup, noID)|rights).
		with(tagGroup, share.GID, a.effective(tagGroup, share.GID)|rights).with(tagMask, noID, mask)
}

// nextAccess returns the ACL that lets all SMB writers change a file, or nil if they can.
func nextAccess(stored acl, s *unix.Stat_t) acl {
	needed := read | write
	if s.Mode&unix.S_IFMT == unix.S_IFDIR || s.Mode&unix.S_IXUSR != 0 {
		needed |= search
	}
	now, owner := stored.withMode(s.Mode), uint16(s.Mode>>6&7)
	if share.IsUID(int(s.Uid)) { // the owner's entry has precedence over the groups'
		owner |= needed
	}
	allows := func(a acl) bool {
		return a.effective(tagGroup, share.GID)&needed == needed || s.Gid == share.GID && a.effective(tagOwningGroup, noID)&needed == needed
	}
	if owner == now.rights(tagOwner, noID) && allows(now) && (stored == nil || allows(stored)) {
		return nil
	}
	return now.granting(needed).with(tagOwner, noID, owner)
}

// nextDefault returns the ACL that a directory should pass on to new files, or nil if it has it. Such an ACL replaces the umask, so it lets
// other users at most read.
func nextDefault(stored acl, mode uint32) acl {
	const all = read | write | search
	if stored.effective(tagGroup, share.GID) == all {
		return nil
	}
	if stored == nil {
		stored = stored.withMode(0o700 | mode&0o005)
	}
	return stored.granting(all)
}

// readACL follows a link.
func readACL(path, name string) (acl, error) {
	for size := 256; ; size *= 16 {
		data := make([]byte, size)
		switch n, err := unix.Getxattr(path, name, data); {
		case errors.Is(err, unix.ERANGE) && size < 1<<16:
		case errors.Is(err, unix.ENODATA):
			return nil, nil
		case err != nil:
			return nil, err
		default:
			return decodeACL(data[:n])
		}
	}
}
