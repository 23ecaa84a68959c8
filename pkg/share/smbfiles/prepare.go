package smbfiles

import (
	"slices"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/share"
)

// outcome is the effect of prepare on the rights of the SMB users.
type outcome int

const (
	unchanged outcome = iota
	granted
	keptPrivate
)

// prepare leaves a setuid or setgid program unchanged: the SMB users must not get the rights of its owner.
func prepare(file string, s *unix.Stat_t, scope Scope, isTop bool) (outcome, error) {
	kind := s.Mode & unix.S_IFMT
	if scope == NoFiles || kind != unix.S_IFDIR && (kind != unix.S_IFREG || s.Mode&(unix.S_ISUID|unix.S_ISGID) != 0) {
		return unchanged, nil
	}
	stored, err := readACL(file, accessACL)
	if scope != AllFiles && err == nil && isWithdrawn(stored, s) {
		rest := slices.DeleteFunc(stored.withMode(s.Mode), func(e entry) bool { return e.Tag == tagGroup && e.ID == share.GID })
		return keptPrivate, unix.Setxattr(file, accessACL, rest.encode(), 0)
	}
	if scope != AllFiles && (err != nil || isPrivate(stored, s)) {
		return keptPrivate, err
	}
	result := unchanged
	if next := nextAccess(stored, s); err == nil && next != nil {
		if err = unix.Setxattr(file, accessACL, next.encode(), 0); err == nil {
			result = granted
		}
	}
	if err != nil || kind != unix.S_IFDIR {
		return result, err
	}
	return result, prepareInheritance(file, s, scope, isTop)
}

// isWithdrawn reports whether a local owner has closed a prepared file, as with `chmod 640`. The entry of the SMB users would still let
// them read it.
func isWithdrawn(stored acl, s *unix.Stat_t) bool {
	now := stored.withMode(s.Mode)
	return s.Gid != share.GID && !share.IsUID(int(s.Uid)) && now.rights(tagOthers, noID)&read == 0 &&
		now.rights(tagGroup, share.GID)&write != 0 && now.effective(tagGroup, share.GID)&(read|write) == read
}

// isPrivate reports whether a file is closed to the SMB users. A file that one of them has created is not, even if it has another group.
func isPrivate(stored acl, s *unix.Stat_t) bool {
	now := stored.withMode(s.Mode)
	rights := now.rights(tagOthers, noID)
	if now.find(tagGroup, share.GID) >= 0 {
		rights |= now.effective(tagGroup, share.GID)
	}
	if s.Gid == share.GID || share.IsUID(int(s.Uid)) {
		rights |= now.effective(tagOwningGroup, noID)
	}
	return rights&read == 0 || s.Mode&unix.S_IFMT == unix.S_IFDIR && rights&search == 0
}

// prepareInheritance sets or removes a directory's default ACL. That ACL replaces the umask, with which programs keep their keys private.
// ReadableFiles therefore sets it only where the SMB users need it for their own files, because the directory gives those another group.
func prepareInheritance(dir string, s *unix.Stat_t, scope Scope, isTop bool) error {
	if scope == AllFiles || s.Mode&unix.S_ISGID != 0 && s.Gid != share.GID {
		mode := s.Mode
		if isTop && s.Gid == share.GID { // only this directory excludes other users, so that opening it is enough for NFS readers
			mode |= 0o005
		}
		return updateACL(dir, defaultACL, func(a acl) acl { return nextDefault(a, mode) })
	}
	stored, err := readACL(dir, defaultACL)
	if err != nil || stored == nil || !slices.Equal(stored, nextDefault(nil, uint32(stored.rights(tagOthers, noID)))) {
		return err // another ACL is the administrator's
	}
	return unix.Removexattr(dir, defaultACL)
}

// updateACL stores the result of next, unless that is nil.
func updateACL(file, name string, next func(acl) acl) error {
	stored, err := readACL(file, name)
	if a := next(stored); err == nil && a != nil {
		err = unix.Setxattr(file, name, a.encode(), 0)
	}
	return err
}
