package native

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/ceph/go-ceph/rados"
	"github.com/ceph/go-ceph/rbd"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// The pool's list of images is an omap with "name_NAME" -> id and "id_ID" -> name. Both values have a length prefix (Ceph:
// src/cls/rbd/cls_rbd.cc, dir_add_image).
const (
	directoryObject = ceph.ImageDirectory
	directoryName   = "name_"
)

// remove removes an image, or a directory entry without an image. A concurrent creation and removal of one image can leave such an entry,
// which librbd never removes.
func remove(ioctx *rados.IOContext, name string) error {
	err := rbd.RemoveImage(ioctx, name)
	if !errors.Is(err, rbd.ErrNotFound) {
		return err
	}
	id, found := directoryEntry(ioctx, name)
	if !found {
		return err
	}
	if _, existing := ioctx.Stat(ceph.ImageObject(name)); !errors.Is(existing, rados.ErrNotFound) {
		return err // the image is being created
	}
	return editDirectory(ioctx, "dir_remove_image", name, id)
}

// editDirectory changes the directory with a method of the object class rbd (cls_rbd.cc) that takes string arguments.
func editDirectory(ioctx *rados.IOContext, method string, texts ...string) error {
	var e encoder
	for _, text := range texts {
		e.text(text)
	}
	op := rados.CreateWriteOp()
	defer op.Release()
	op.Exec("rbd", method, e.body)
	return op.Operate(ioctx, directoryObject, rados.OperationNoFlag)
}

// directoryEntry returns the id that the directory has for a name.
func directoryEntry(ioctx *rados.IOContext, name string) (id string, found bool) {
	key := directoryName + name
	pairs, err := ioctx.GetOmapValues(directoryObject, "", key, 1)
	if err != nil {
		return "", false
	}
	return decodeText(pairs[key])
}

// decodeText decodes a value that is exactly one length-prefixed string.
func decodeText(value []byte) (text string, ok bool) {
	if len(value) < 4 || uint64(len(value)) != 4+uint64(binary.LittleEndian.Uint32(value)) {
		return "", false
	}
	return string(value[4:]), true
}

// finishRename finishes an interrupted rename. librbd (16.2, operation/RenameRequest.cc) renames in three steps: it writes the object for
// the new name, updates the directory, and removes the object for the old name. Once the first step is done, librbd refuses a retry. If the
// new name belongs to another image, finishRename returns the error that the caller passed in.
func finishRename(ioctx *rados.IOContext, name, to string, exists error) error {
	old, err := idObject(ioctx, name)
	if err != nil {
		return err
	}
	taken, err := idObject(ioctx, to)
	if err != nil {
		return err
	}
	id, ok := decodeText(old)
	if !ok || !bytes.Equal(old, taken) {
		return exists
	}
	if listed, found := directoryEntry(ioctx, to); !found || listed != id {
		if err := editDirectory(ioctx, "dir_rename_image", name, to, id); err != nil {
			return fmt.Errorf("add the image's new name to the RBD directory: %w", err)
		}
	}
	op := rados.CreateWriteOp()
	defer op.Release()
	op.CmpExt(old, 0)
	op.Remove()
	if err := op.Operate(ioctx, ceph.ImageObject(name), rados.OperationNoFlag); err != nil && !errors.Is(err, rados.ErrNotFound) {
		return fmt.Errorf("remove the image's old name: %w", err)
	}
	return nil
}

// withDirectoryEntry runs an operation that requires the image to be listed in the pool's directory. It first adds the entry if it is
// missing. An entry can be missing if the rollback of a creation was interrupted.
func withDirectoryEntry(ioctx *rados.IOContext, name string, do func() error) error {
	err := do()
	if !errors.Is(err, rbd.ErrNotFound) {
		return err
	}
	data, missing := idObject(ioctx, name)
	id, ok := decodeText(data)
	if _, found := directoryEntry(ioctx, name); missing != nil || !ok || found {
		return err
	}
	if err := editDirectory(ioctx, "dir_add_image", name, id); err != nil {
		return fmt.Errorf("list it: %w", err)
	}
	return do()
}

// idObject reads the object that maps an image's name to its ID.
func idObject(ioctx *rados.IOContext, name string) ([]byte, error) {
	data := make([]byte, 1024)
	n, err := ioctx.Read(ceph.ImageObject(name), data, 0)
	if err != nil {
		return nil, fmt.Errorf("read the ID of image %s: %w", name, err)
	}
	return data[:n], nil
}
