// Package failover stops and starts the mounts, shares and schedules of mirrored volumes on machines. It implements mirror.Site.
//
// Invariant: the settings of a peer are untrusted. They change no existing user, group or share, shorten no rule, and mount nothing
// outside of /mnt and /srv.
package failover

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// Schedules has the rules for snapshots and backups.
type Schedules interface {
	Schedules(context.Context, csiclient.Volume) (mirrorapi.Schedules, error)
	AdoptSchedules(ctx context.Context, v csiclient.Volume, s mirrorapi.Schedules, target string, dryRun bool) (mirrorapi.Effects, error)
	Targets() ([]backupapi.Target, error)
}

// Shares has the SMB and NFS shares.
type Shares interface {
	Describe(ctx context.Context, volumeID string) (*share.Description, error)
	Passwords(context.Context, []share.User) (map[string]string, error)
	// Adopt changes nothing if it returns a conflict.
	Adopt(ctx context.Context, v csiclient.Volume, d share.Description, passwords map[string]string, dryRun bool) (mirrorapi.Effects, error)
	Unshare(ctx context.Context, volumeID string) error
}

// Site is one machine of a cluster.
type Site struct {
	Dir, Machine string
	Schedules    Schedules
	Shares       Shares
	// Command returns a command line for advice.
	Command func(words ...string) string
}

func (s Site) with(ctx context.Context, v csiclient.Volume, do func(context.Context, *csiclient.Client, csiclient.Volume) error) error {
	client, err := csiclient.Open(s.Dir)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, 3*volumeops.Timeout)
	defer cancel()
	if v, err = client.Find(ctx, v.Name, v.Driver); err != nil {
		return err
	}
	return do(ctx, client, v)
}

// Describe implements mirror.Site.
func (s Site) Describe(ctx context.Context, v csiclient.Volume) (settings mirrorapi.Settings, err error) {
	err = s.with(ctx, v, func(ctx context.Context, _ *csiclient.Client, v csiclient.Volume) (err error) {
		if settings.Schedules, err = s.Schedules.Schedules(ctx, v); err == nil && v.Driver == storage.CephFS {
			settings.Share, err = s.Shares.Describe(ctx, v.ID)
		}
		return err
	})
	return settings, err
}

// Mounts implements mirror.Site.
func (s Site) Mounts(v csiclient.Volume) (list []mirrorapi.Mount) {
	for _, o := range csiclient.MountsOf(s.Dir, v.Driver, v.Name) {
		list = append(list, mirrorapi.Mount{
			Machine: s.Machine, Path: o.Target, Block: o.Block, ReadOnly: o.ReadOnly, Confined: o.Confined, AllowSetuid: o.AllowSetuid,
			PageCache: o.PageCache,
		})
	}
	slices.SortFunc(list, func(a, b mirrorapi.Mount) int { return cmp.Compare(a.Path, b.Path) })
	return list
}

// Passwords implements mirror.Site.
func (s Site) Passwords(ctx context.Context, users []share.User) (map[string]string, error) {
	return s.Shares.Passwords(ctx, users)
}

// Passphrases implements mirror.Site.
func (s Site) Passphrases() ([][]byte, error) {
	client, err := csiclient.Open(s.Dir)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	secrets, err := client.Secrets("")
	return [][]byte{[]byte(secrets[kms.Passphrase]), []byte(secrets[kms.OldPassphrase])}, err
}

// Unmount implements mirror.Site. A volume that is busy stays mounted, but its node is fenced.
func (s Site) Unmount(ctx context.Context, v csiclient.Volume, isForced bool) error {
	return s.with(ctx, v, func(ctx context.Context, client *csiclient.Client, v csiclient.Volume) error {
		if len(s.Mounts(v)) == 0 && !v.Unmounting { // an interrupted unmount has left no mount point
			return nil
		}
		limited, cancel := context.WithTimeout(ctx, volumeops.Timeout)
		defer cancel()
		unsynced := client.Sync(limited, v)
		err := client.Unmount(limited, v, "")
		if err == nil || !isForced {
			return err
		}
		node, err := client.NodeID(ctx)
		if err != nil || !slices.Contains(v.Nodes, node) {
			return err
		}
		return errors.Join(unsynced, unpublish(ctx, client, v, node))
	})
}

func unpublish(ctx context.Context, client *csiclient.Client, v csiclient.Volume, node string) error {
	return client.Admin().Unpublish(ctx, volumeapi.UnpublishRequest{ID: v.ID, Driver: v.Driver, Node: storage.NodeID(node)})
}

// Unshare implements mirror.Site.
func (s Site) Unshare(ctx context.Context, v csiclient.Volume) error {
	if v.Driver != storage.CephFS {
		return nil
	}
	return s.with(ctx, v, func(ctx context.Context, _ *csiclient.Client, v csiclient.Volume) error {
		return s.Shares.Unshare(ctx, v.ID)
	})
}

// Fence implements mirror.Site.
func (s Site) Fence(ctx context.Context, v csiclient.Volume) error {
	return s.with(ctx, v, func(ctx context.Context, client *csiclient.Client, v csiclient.Volume) (err error) {
		for _, node := range v.Nodes {
			err = errors.Join(err, unpublish(ctx, client, v, node))
		}
		return err
	})
}
