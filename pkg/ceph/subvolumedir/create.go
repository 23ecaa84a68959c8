package subvolumedir

import (
	"cmp"
	"context"
	"errors"
	"syscall"
	"uuid"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/libcephfs"
)

const layoutPool = "ceph.dir.layout.pool"

// StagedName is the name under which a subvolume is assembled. A process that dies leaves that directory behind, and the module can remove
// it as a subvolume.
func StagedName(name string) string { return name + ".new" }

// Create creates a subvolume in an existing group, and returns the path of its files when all is stored. It returns ErrUnknown if the name
// is taken. After another error the subvolume may exist without a quota.
//
// The subvolume gets its name when it is complete. If the module saw a name without a metadata file, it would permanently treat it as a
// subvolume from before Ceph 14. It is assembled inside the group, to inherit the group's layout, RADOS namespace and case rules.
func (s Subvolume) Create(ctx context.Context, spec ceph.SubvolumeSpec) (string, error) {
	var r references
	defer r.release()
	group, owner, err := r.lookup(s.Volumes, s.Group, syscall.S_IFDIR)
	if err == nil && spec.DataPool == "" { // the module also sets it, so that a new layout of the group does not affect the subvolume
		spec.DataPool, err = group.Xattr(layoutPool)
	}
	if err != nil || spec.DataPool == "" {
		return "", cmp.Or(err, ErrUnknown)
	}
	id, staged := uuid.NewV4().String(), StagedName(s.Name)
	base, err := r.makeDir(group, staged, 0o755)
	if err != nil {
		return "", err
	}
	files, err := r.makeDir(base, id, spec.Mode)
	if err == nil {
		var steps errgroup.Group // each of them waits for a journal or an OSD
		steps.Go(func() error { return base.SetXattr("ceph.dir.subvolume", "1") })
		steps.Go(func() error { return files.SetXattr(layoutPool, spec.DataPool) })
		steps.Go(func() error { return writeFile(base, metaFile, s.meta(id)) })
		err = steps.Wait()
	}
	if err == nil && (owner.UID != 0 || owner.GID != 0) {
		err = files.SetOwner(owner.UID, owner.GID)
	}
	if err = cmp.Or(err, ctx.Err()); err == nil {
		err = group.Rename(staged, group, s.Name)
	}
	if err != nil {
		if errors.Is(err, syscall.ENOTEMPTY) || errors.Is(err, syscall.EEXIST) {
			err = ErrUnknown
		}
		return "", cmp.Or(s.moveToTrash(group, staged, id), err)
	}
	if spec.Size > 0 {
		err = setQuota(files, spec.Size)
	}
	return s.path(id), cmp.Or(err, s.Volumes.Mount().Sync())
}

func writeFile(dir libcephfs.Inode, name, text string) error {
	inode, file, err := dir.CreateFile(name, 0o640)
	if err != nil {
		return err
	}
	defer inode.Release()
	return errors.Join(file.Write([]byte(text), 0), file.Close())
}
