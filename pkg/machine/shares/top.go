package shares

import (
	"context"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/filetree"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

// top holds the permissions of a volume's top directory, which decide who can enter the volume and create files there.
type top struct{ uid, gid, mode uint32 }

// isDefault reports whether Holdfast has chosen the permissions. The ACL of a prepared volume turns 0755 into 0775.
func (t top) isDefault() bool {
	modes := map[uint32][]uint32{0: {0o755, 0o775}, share.GID: {0o755, 0o770, 0o775, 0o777, 0o1777}}
	return t.uid == 0 && slices.Contains(modes[t.gid], t.mode)
}

// clients lists the kinds of a share's clients that may need other permissions.
type clients struct{ smbWriters, nfsReaders, nfsWriters bool }

func clientsOf(s *share.Share) clients {
	if s == nil {
		return clients{}
	}
	return clients{s.SMB != nil && len(s.SMB.Write) > 0, s.NFS != nil, s.NFS != nil && !s.NFS.ReadOnly}
}

// admitting returns the permissions that a share's clients need. NFS clients have any IDs, so they cannot be told from local accounts.
// isNew means that the volume was created for the share.
func (t top) admitting(c clients, isNew bool) top {
	switch {
	case !t.isDefault():
	case c.nfsWriters && c.smbWriters: // with the sticky bit, an SMB user could not replace another one's file, as Office does to save it
		t.gid, t.mode = share.GID, 0o777
	case c.nfsWriters:
		t.gid, t.mode = share.GID, 0o1777
	case isNew && !c.nfsReaders:
		t.gid, t.mode = share.GID, 0o770
	case t.mode == 0o770 && !c.nfsReaders:
	case c.smbWriters || t.gid == share.GID:
		t.gid, t.mode = share.GID, 0o775
	}
	return t
}

// admitNewClients changes a volume's top directory if its share gets other kinds of clients. The caller stores the share afterwards, so
// that an interrupted request can be repeated.
func (s *Service) admitNewClients(
	ctx context.Context, client *csiclient.Client, v csiclient.Volume, r shareapi.AddRequest, before, after *share.Share,
) error {
	c, isNew := clientsOf(after), before == nil && r.Size > 0
	c.smbWriters = c.smbWriters && !r.KeepFiles
	if !isNew && clientsOf(after) == clientsOf(before) {
		return nil
	}
	moved, err := client.PublishTo(ctx, v, share.Node)
	if err != nil {
		return err
	}
	return s.admit(ctx, locate(v, moved), c, isNew)
}

// admitNewWriters changes the top directory of a share that gets its first SMB writer.
func (s *Service) admitNewWriters(ctx context.Context, r shareapi.RightsRequest) error {
	var before clients
	after, _, err := s.try(ctx, func(now *state) error {
		before = clientsOf(now.Share(r.Name))
		return now.Grant(r.Name, r.Write, r.Read)
	})
	if granted := after.Share(r.Name); err == nil && granted != nil && clientsOf(granted) != before {
		return s.admit(ctx, granted.Volume, clientsOf(granted), false)
	}
	return err
}

func (s *Service) admit(ctx context.Context, v share.Volume, c clients, isNew bool) error {
	cluster, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	files, ok := cluster.Subvolumes(v.Filesystem, "").(filetree.Opener)
	if !ok {
		return fault.New(fault.Unsupported, "the files of volume %s cannot be opened", v.Name)
	}
	if err := files.WithFiles(ctx, v.Path, func(tree filetree.Tree) error { return changeTop(tree, c, isNew) }); err != nil {
		return fmt.Errorf("set the permissions of volume %s: %w", v.Name, err)
	}
	return nil
}

func changeTop(tree filetree.Tree, c clients, isNew bool) error {
	e, err := tree.Stat(".")
	if err != nil {
		return err
	}
	if isNew { // a repeated request may find files
		if err := tree.List(".", func(filetree.Entry) error { isNew = false; return nil }); err != nil {
			return err
		}
	}
	now := top{e.UID, e.GID, e.Mode &^ filetree.TypeMask}
	next := now.admitting(c, isNew)
	if next == now {
		return nil
	}
	if err := tree.Chown(".", next.uid, next.gid); err != nil {
		return err
	}
	if err := tree.SetModeAndTime(".", next.mode, e.Modified); err != nil {
		return err
	}
	return tree.Sync()
}
