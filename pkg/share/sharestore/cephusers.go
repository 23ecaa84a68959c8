package sharestore

import (
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// cephUsersOf returns the Ceph users that the servers need.
//
// A mount may read the whole file system, because a snapshot's deleted files are outside of the volume's path; see config.NodeCaps. An
// export must not: an NFS client can guess the handles of other volumes' files.
func cephUsersOf(cfg share.Config) (list []config.Entity) {
	for _, s := range cfg.Shares {
		fs := s.Volume.Filesystem
		user := func(name, further string) config.Entity {
			return config.Entity{Name: name, Caps: config.Caps{
				"mon": "allow r fsname=" + fs, "osd": "allow rw tag cephfs data=" + fs,
				"mds": further + "allow rw fsname=" + fs + " path=" + s.Volume.Path,
			}}
		}
		if !s.IsLeaving() {
			list = append(list, user(cfg.Server.MountUser(s.ID), "allow r fsname="+fs+", "))
		}
		if s.NFS != nil {
			list = append(list, user(cfg.Server.NFSUser(s.ID), ""))
		}
	}
	if len(cfg.With(share.NFS)) > 0 {
		list = append(list, config.Entity{Name: cfg.Server.RecoveryUser(), Caps: config.Caps{
			"mon": "allow r", "osd": "allow rw pool=" + config.PoolRecords + " namespace=" + cfg.Server.RecoveryNamespace(),
		}})
	}
	return list
}

// ensureCephUsers returns the keys by user.
func (st Store) ensureCephUsers(ctx context.Context, config share.Config) (map[string]string, error) {
	c, err := st.Connect(ctx)
	if err != nil {
		return nil, err
	}
	keys := map[string]string{}
	for _, user := range cephUsersOf(config) {
		if user, err = admin.EnsureUser(ctx, c, user); err != nil {
			return nil, err
		}
		keys[user.Name] = user.Key.Reveal()
	}
	return keys, nil
}

// RemoveCephUsers removes those of the users that exist.
func (st Store) RemoveCephUsers(ctx context.Context, names ...string) error {
	c, err := st.Connect(ctx)
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := commands.AuthRemove(ctx, c, name); err != nil && !errors.Is(err, fault.NotFound) {
			return fmt.Errorf("remove the Ceph user %s: %w", name, err)
		}
	}
	return nil
}
