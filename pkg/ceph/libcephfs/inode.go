package libcephfs

// #include <cephfs/libcephfs.h>
import "C"

import (
	"errors"
	"strings"
	"syscall"
	"unsafe"
)

// Inode is a reference to a file of any type, which stays in the client's cache until Release.
type Inode struct {
	mount *Mount
	in    *C.Inode
}

// Time is a time since 1970.
type Time struct{ Seconds, Nanoseconds int64 }

func timeOf(t C.struct_timespec) Time { return Time{int64(t.tv_sec), int64(t.tv_nsec)} }

func (t Time) timespec() C.struct_timespec {
	return C.struct_timespec{tv_sec: C.time_t(t.Seconds), tv_nsec: C.long(t.Nanoseconds)}
}

// Stat is the result of lstat(2).
type Stat struct {
	Mode, UID, GID, Links uint32
	Number, Size, Device  uint64
	Accessed, Modified    Time
}

// Type returns syscall.S_IFREG, syscall.S_IFDIR and so on.
func (s Stat) Type() uint32 { return s.Mode & syscall.S_IFMT }

// Layout specifies how a file's data is stored, or that of a directory's new files. It is zero for a directory that inherits its layout.
type Layout struct{ StripeUnit, StripeCount, ObjectSize, Pool uint32 }

// Mount returns the mount that has the inode.
func (i Inode) Mount() *Mount { return i.mount }

// Release drops the reference.
func (i Inode) Release() { C.ceph_ll_put(i.mount.client, i.in) }

// Stat waits for a client that has cached changes of the file, also in a snapshot.
func (i Inode) Stat() (Stat, error) {
	var s C.struct_ceph_statx
	err := check(C.ceph_ll_getattr(i.mount.client, i.in, &s, C.CEPH_STATX_BASIC_STATS, 0, i.mount.asRoot))
	return statOf(&s), err
}

func statOf(s *C.struct_ceph_statx) Stat {
	return Stat{
		Mode: uint32(s.stx_mode), UID: uint32(s.stx_uid), GID: uint32(s.stx_gid), Links: uint32(s.stx_nlink),
		Number: uint64(s.stx_ino), Size: uint64(s.stx_size), Device: uint64(s.stx_rdev),
		Accessed: timeOf(s.stx_atime), Modified: timeOf(s.stx_mtime),
	}
}

// SetStat sets the owner, the mode and the times in one step, in which the new owner does not clear the setuid bit.
func (i Inode) SetStat(s Stat) error {
	mask := C.int(C.CEPH_SETATTR_UID | C.CEPH_SETATTR_GID | C.CEPH_SETATTR_ATIME | C.CEPH_SETATTR_MTIME)
	if s.Type() != syscall.S_IFLNK {
		mask |= C.CEPH_SETATTR_MODE
	}
	return check(C.ceph_ll_setattr(i.mount.client, i.in, &C.struct_ceph_statx{
		stx_mode: C.uint16_t(s.Mode), stx_uid: C.uint32_t(s.UID), stx_gid: C.uint32_t(s.GID),
		stx_atime: s.Accessed.timespec(), stx_mtime: s.Modified.timespec(),
	}, mask, i.mount.asRoot))
}

// SetOwner changes the owner and the group.
func (i Inode) SetOwner(uid, gid uint32) error {
	s := C.struct_ceph_statx{stx_uid: C.uint32_t(uid), stx_gid: C.uint32_t(gid)}
	return check(C.ceph_ll_setattr(i.mount.client, i.in, &s, C.CEPH_SETATTR_UID|C.CEPH_SETATTR_GID, i.mount.asRoot))
}

// SetSize truncates or extends a regular file.
func (i Inode) SetSize(size uint64) error {
	s := C.struct_ceph_statx{stx_size: C.uint64_t(size)}
	return check(C.ceph_ll_setattr(i.mount.client, i.in, &s, C.CEPH_SETATTR_SIZE, i.mount.asRoot))
}

// Layout needs no request to the MDS.
func (i Inode) Layout() Layout {
	var l C.struct_ceph_file_layout
	C.ceph_ll_file_layout(i.mount.client, i.in, &l)
	return Layout{uint32(l.fl_stripe_unit), uint32(l.fl_stripe_count), uint32(l.fl_object_size), uint32(l.fl_pg_pool)}
}

// Readlink returns the target of a symbolic link, whose length is the size in its Stat.
func (i Inode) Readlink(length uint64) (string, error) {
	target := make([]byte, length+1)
	n := C.ceph_ll_readlink(i.mount.client, i.in, pointer(target), C.size_t(len(target)), i.mount.asRoot)
	return string(target[:max(n, 0)]), check(n)
}

// sized repeats a call with a larger buffer until the result fits. The call returns the result's length.
func sized(call func(buffer []byte) C.int) (string, error) {
	for size := 256; ; size *= 16 {
		buffer := make([]byte, size)
		n := call(buffer)
		if err := check(n); !errors.Is(err, syscall.ERANGE) {
			return string(buffer[:max(n, 0)]), err
		}
	}
}

// XattrNames lists the extended attributes, including ACLs.
func (i Inode) XattrNames() ([]string, error) {
	list, err := sized(func(buffer []byte) C.int {
		var length C.size_t
		if result := C.ceph_ll_listxattr(i.mount.client, i.in, pointer(buffer), C.size_t(len(buffer)), &length, i.mount.asRoot); result < 0 {
			return result
		}
		return C.int(length)
	})
	return strings.FieldsFunc(list, func(r rune) bool { return r == 0 }), err
}

// Xattr returns "" for an attribute that is not set.
func (i Inode) Xattr(name string) (string, error) {
	value, err := sized(func(buffer []byte) C.int {
		return C.ceph_ll_getxattr(i.mount.client, i.in, text(name), unsafe.Pointer(pointer(buffer)), C.size_t(len(buffer)), i.mount.asRoot)
	})
	if errors.Is(err, syscall.ENODATA) {
		return "", nil
	}
	return value, err
}

// SetXattr creates or replaces an extended attribute.
func (i Inode) SetXattr(name, value string) error {
	return check(C.ceph_ll_setxattr(i.mount.client, i.in, text(name), unsafe.Pointer(text(value)), C.size_t(len(value)), 0, i.mount.asRoot))
}

// RemoveXattr removes an extended attribute.
func (i Inode) RemoveXattr(name string) error {
	return check(C.ceph_ll_removexattr(i.mount.client, i.in, text(name), i.mount.asRoot))
}
