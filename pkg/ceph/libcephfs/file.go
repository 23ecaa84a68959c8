package libcephfs

// #include <cephfs/libcephfs.h>
import "C"

import "syscall"

// File is an open regular file. It bypasses the client's cache, so a write returns when the OSDs have stored it, and reports their errors.
type File struct {
	mount  *Mount
	handle *C.struct_Fh
}

// Open takes os.O_RDONLY or os.O_WRONLY.
func (i Inode) Open(flags int) (*File, error) {
	var handle *C.struct_Fh
	if err := check(C.ceph_ll_open(i.mount.client, i.in, C.int(flags|syscall.O_DIRECT), &handle, i.mount.asRoot)); err != nil {
		return nil, err
	}
	return &File{i.mount, handle}, nil
}

// Read fills the buffer, or fails. The range must be within one stripe unit: if a read spans several objects, Ceph returns zeros in place
// of their errors (Objecter.h, C_SGRead).
func (f *File) Read(into []byte, offset uint64) error {
	return whole(C.ceph_ll_read(f.mount.client, f.handle, C.int64_t(offset), C.uint64_t(len(into)), pointer(into)), len(into))
}

// Write writes all data, or fails.
func (f *File) Write(data []byte, offset uint64) error {
	return whole(C.ceph_ll_write(f.mount.client, f.handle, C.int64_t(offset), C.uint64_t(len(data)), pointer(data)), len(data))
}

func whole(result C.int, length int) error {
	if result >= 0 && int(result) != length {
		return Error(syscall.EIO)
	}
	return check(result)
}

// Close closes the file.
func (f *File) Close() error { return check(C.ceph_ll_close(f.mount.client, f.handle)) }
