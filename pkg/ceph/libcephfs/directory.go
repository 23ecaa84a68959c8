package libcephfs

/*
// cgo stops at the first error, and reads this file first.
#if !__has_include(<cephfs/libcephfs.h>) || !__has_include(<rados/librados.h>) || !__has_include(<rbd/librbd.h>)
#error Holdfast needs the headers of Ceph: apt install libcephfs-dev librados-dev librbd-dev
#endif
#include <dirent.h>
#include <cephfs/libcephfs.h>
*/
import "C"

import "syscall"

// Lookup returns an entry of a directory, with the result of its Stat.
func (i Inode) Lookup(name string) (Inode, Stat, error) {
	var in *C.Inode
	var s C.struct_ceph_statx
	err := check(C.ceph_ll_lookup(i.mount.client, i.in, text(name), &in, &s, C.CEPH_STATX_BASIC_STATS, 0, i.mount.asRoot))
	return Inode{i.mount, in}, statOf(&s), err
}

// List calls fn for each entry of a directory, in any order.
func (i Inode) List(fn func(name string, isDirectory bool) error) error {
	var dir *C.struct_ceph_dir_result
	if err := check(C.ceph_ll_opendir(i.mount.client, i.in, &dir, i.mount.asRoot)); err != nil {
		return err
	}
	defer C.ceph_ll_releasedir(i.mount.client, dir)
	var entry C.struct_dirent
	for {
		if result := C.ceph_readdir_r(i.mount.client, dir, &entry); result <= 0 {
			return check(result)
		}
		if name := C.GoString(&entry.d_name[0]); name != "." && name != ".." {
			if err := fn(name, entry.d_type == C.DT_DIR); err != nil {
				return err
			}
		}
	}
}

// Create adds an entry to a directory, with the type and the device number of s, and returns it with its inode number. Only root may access
// it. target is that of a symbolic link.
func (i Inode) Create(name string, s Stat, target string) (Inode, uint64, error) {
	var in *C.Inode
	var stat C.struct_ceph_statx
	var result C.int
	switch m := i.mount; s.Type() {
	case syscall.S_IFDIR:
		result = C.ceph_ll_mkdir(m.client, i.in, text(name), 0o700, &in, &stat, C.CEPH_STATX_INO, 0, m.asRoot)
	case syscall.S_IFLNK:
		result = C.ceph_ll_symlink(m.client, i.in, text(name), text(target), &in, &stat, C.CEPH_STATX_INO, 0, m.asRoot)
	default: // for a regular file too, because ceph_ll_create first sends a lookup
		result = C.ceph_ll_mknod(m.client, i.in, text(name), C.mode_t(s.Type()|0o600), C.dev_t(s.Device), &in, &stat, C.CEPH_STATX_INO, 0,
			m.asRoot)
	}
	return Inode{i.mount, in}, uint64(stat.stx_ino), check(result)
}

// Link adds a name for an existing file to a directory.
func (i Inode) Link(name string, existing Inode) error {
	return check(C.ceph_ll_link(i.mount.client, existing.in, i.in, text(name), i.mount.asRoot))
}

// MakeDir creates a directory, or a snapshot if i is a ".snap" directory. A client with ACLs applies the umask 022.
func (i Inode) MakeDir(name string, mode uint32) (Inode, error) {
	var in *C.Inode
	var stat C.struct_ceph_statx
	err := check(C.ceph_ll_mkdir(i.mount.client, i.in, text(name), C.mode_t(mode), &in, &stat, 0, 0, i.mount.asRoot))
	return Inode{i.mount, in}, err
}

// CreateFile creates a regular file, and opens it for writing.
func (i Inode) CreateFile(name string, mode uint32) (Inode, *File, error) {
	var in *C.Inode
	var handle *C.struct_Fh
	var stat C.struct_ceph_statx
	const flags = syscall.O_WRONLY | syscall.O_CREAT | syscall.O_EXCL | syscall.O_DIRECT
	err := check(C.ceph_ll_create(i.mount.client, i.in, text(name), C.mode_t(mode), flags, &in, &handle, &stat, 0, 0, i.mount.asRoot))
	return Inode{i.mount, in}, &File{i.mount, handle}, err
}

// Rename moves an entry into the directory to.
func (i Inode) Rename(name string, to Inode, newName string) error {
	return check(C.ceph_ll_rename(i.mount.client, i.in, text(name), to.in, text(newName), i.mount.asRoot))
}

// Unlink removes an entry that is not a directory.
func (i Inode) Unlink(name string) error {
	return check(C.ceph_ll_unlink(i.mount.client, i.in, text(name), i.mount.asRoot))
}

// RemoveDir removes an empty directory.
func (i Inode) RemoveDir(name string) error {
	return check(C.ceph_ll_rmdir(i.mount.client, i.in, text(name), i.mount.asRoot))
}
