package sharestore

import (
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/admin/cluster"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/share"
)

// cephUsersOf returns the Ceph users that the servers need.
//
// A mount may read the whole file system, because a snapshot's deleted files are outside of the volume's path; see daemon.NodeCaps. An
// export must not: an NFS client can guess the handles of other volumes' files.
func cephUsersOf(config share.Config) (list []daemon.Entity) {
	for _, s := range config.Shares {
		fs := s.Volume.Filesystem
		user := func(name, further string) daemon.Entity {
			return daemon.Entity{Name: name, Caps: daemon.Caps{
				"mon": "allow r fsname=" + fs, "osd": "allow rw tag cephfs data=" + fs,
				"mds": further + "allow rw fsname=" + fs + " path=" + s.Volume.Path,
			}}
		}
		if !s.IsLeaving() {
			list = append(list, user(config.Server.MountUser(s.ID), "allow r fsname="+fs+", "))
		}
		if s.NFS != nil {
			list = append(list, user(config.Server.NFSUser(s.ID), ""))
		}
	}
	if len(config.With(share.NFS)) > 0 {
		list = append(list, daemon.Entity{Name: config.Server.RecoveryUser(), Caps: daemon.Caps{
			"mon": "allow r", "osd": "allow rw pool=" + daemon.PoolRecords + " namespace=" + config.Server.RecoveryNamespace(),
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
		if user, err = cluster.EnsureUser(ctx, c, user); err != nil {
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
		if err := cephadmin.AuthRemove(ctx, c, name); err != nil && !errors.Is(err, fault.NotFound) {
			return fmt.Errorf("remove the Ceph user %s: %w", name, err)
		}
	}
	return nil
}
