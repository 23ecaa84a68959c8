// Package libcephfs binds the calls of libcephfs that work on inodes, which go-ceph lacks. They resolve no path, so they follow no symbolic
// link and have no limit for a path's length. All calls run as root, and block until the MDS responds. Errors are of the type Error.
package libcephfs

/*
#cgo LDFLAGS: -lcephfs
#cgo CPPFLAGS: -D_FILE_OFFSET_BITS=64
#include <stdlib.h>
#include <cephfs/libcephfs.h>
*/
import "C"

import (
	"bytes"
	"errors"
	"syscall"
	"unsafe"
)

// Error is an error number of libcephfs.
type Error syscall.Errno

func (e Error) Error() string { return syscall.Errno(e).Error() }

// Unwrap lets errors.Is compare with the constants of package syscall.
func (e Error) Unwrap() error { return syscall.Errno(e) }

// ErrorCode returns the negative number, as go-ceph's errors do.
func (e Error) ErrorCode() int { return -int(e) }

func check(result C.int) error {
	if result < 0 {
		return Error(-result)
	}
	return nil
}

// text returns a C string that Go's garbage collector frees.
func text(s string) *C.char { return pointer(append([]byte(s), 0)) }

func pointer(b []byte) *C.char { return (*C.char)(unsafe.Pointer(unsafe.SliceData(b))) }

// Release returns the major version of the library that the process has loaded.
func Release() int {
	var major C.int
	C.ceph_version(&major, nil, nil)
	return int(major)
}

// Filesystem names a file system of a connected cluster.
type Filesystem struct {
	Cluster unsafe.Pointer // a rados_t, whose settings and Ceph user apply
	Name    string
}

// Mount is a client of CephFS, with a connection and a session of its own. It is safe for concurrent use.
type Mount struct {
	client *C.struct_ceph_mount_info
	asRoot *C.UserPerm
}

func (f Filesystem) connect() (*Mount, error) {
	var client *C.struct_ceph_mount_info
	if err := check(C.ceph_create_from_rados(&client, C.rados_t(f.Cluster))); err != nil {
		return nil, err
	}
	m := &Mount{client, C.ceph_userperm_new(0, 0, 0, nil)}
	err := check(C.ceph_select_filesystem(client, text(f.Name)))
	if err == nil {
		err = check(C.ceph_init(client))
	}
	if err == nil {
		err = check(C.ceph_mount_perms_set(client, m.asRoot))
	}
	if err != nil {
		m.Close()
		return nil, err
	}
	return m, nil
}

// Mount mounts a directory. The session's name is for Evict. The MDS refuses a name that another session has.
func (f Filesystem) Mount(dir, session string) (*Mount, error) {
	m, err := f.connect()
	if err != nil {
		return nil, err
	}
	C.ceph_set_uuid(m.client, text(session))
	if err := check(C.ceph_mount(m.client, text(dir))); err != nil {
		m.Close()
		return nil, err
	}
	return m, nil
}

// Evict makes the MDS blocklist the clients of the named sessions, if they exist, and drop their caps. Otherwise the caps of a dead client
// block other clients for a minute. The sessions must belong to the same Ceph user.
func (f Filesystem) Evict(sessions ...string) error {
	m, err := f.connect()
	if err != nil {
		return err
	}
	defer m.Close()
	for _, session := range sessions {
		err := check(C.ceph_start_reclaim(m.client, text(session), C.CEPH_RECLAIM_RESET))
		if err != nil && !errors.Is(err, syscall.ENOENT) {
			return err
		}
		C.ceph_finish_reclaim(m.client)
	}
	return nil
}

// Close unmounts. No other call may be running, and the mount's inodes become invalid.
func (m *Mount) Close() {
	C.ceph_shutdown(m.client)
	C.ceph_userperm_destroy(m.asRoot)
}

// Sync waits until all changes are stored.
func (m *Mount) Sync() error { return check(C.ceph_sync_fs(m.client)) }

// Root returns the mounted directory.
func (m *Mount) Root() (Inode, error) {
	var in *C.Inode
	var stat C.struct_ceph_statx
	err := check(C.ceph_ll_walk(m.client, text("/"), &in, &stat, 0, 0, m.asRoot))
	return Inode{m, in}, err
}

// Inode finds a file that is not in a snapshot by its number.
func (m *Mount) Inode(number uint64) (Inode, error) {
	var in *C.Inode
	err := check(C.ceph_ll_lookup_inode(m.client, C.struct_inodeno_t{val: C.uint64_t(number)}, &in))
	return Inode{m, in}, err
}

// PoolName returns the name of the pool in a Layout.
func (m *Mount) PoolName(id uint32) (string, error) {
	name := make([]byte, 4096)
	err := check(C.ceph_get_pool_name(m.client, C.int(id), pointer(name), C.size_t(len(name))))
	return string(bytes.TrimRight(name, "\x00")), err
}
