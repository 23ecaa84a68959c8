package supervisor

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/machine/clientfile"
)

// cephAccess connects to the cluster, and creates the users and pools that the machine needs there.
type cephAccess struct {
	*installation
}

func (a *cephAccess) dialAsClient(ctx context.Context, file clientfile.File, user config.Entity) (ceph.Cluster, error) {
	return a.tools.Dialer.Dial(ctx,
		ceph.Endpoint{ID: storage.ClusterID(file.FSID), Monitors: file.Monitors}, ceph.Credentials{User: user.User(), Key: user.Key})
}

// ensureCoordinatorKey creates the coordinators' Ceph user and writes its key file.
func (a *cephAccess) ensureCoordinatorKey(ctx context.Context) error {
	key, err := a.ensureUser(ctx, config.Coordinator, config.CoordinatorCaps())
	if err != nil {
		return err
	}
	return durable.WriteIfChanged(a.coordinatorKey(), []byte(key.Reveal()+"\n"), 0o600)
}

// currentKeys returns everything that an export contains.
func (a *cephAccess) currentKeys(ctx context.Context) (keyFile, error) {
	k, err := storedKeys(a.dir, a.state.FSID)
	if err != nil || a.isClient() {
		return k, err
	}
	cluster, err := a.connect(ctx)
	if err != nil {
		return k, err
	}
	stored, err := commands.ConfigKeyDump(ctx, cluster, osd.EncryptionKeyPrefix)
	if err != nil {
		return k, fmt.Errorf("read the keys of encrypted OSDs: %w", err)
	}
	for name, key := range stored {
		if uuid, _, _ := strings.Cut(strings.TrimPrefix(name, osd.EncryptionKeyPrefix), "/"); name == osd.EncryptionKeyName(uuid) {
			k.OSDs[uuid] = strings.TrimSpace(key)
		}
	}
	return k, nil
}

// ensureDaemonKey creates a daemon's key unless this machine has it.
func (a *cephAccess) ensureDaemonKey(ctx context.Context, ref config.Ref) error {
	if _, err := a.readKey(ref.Entity()); err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	if ref.Kind == config.Mgr {
		c, err := a.connect(ctx)
		if err == nil {
			err = admin.SkipUnusedModules(ctx, c, ref.ID)
		}
		if err != nil {
			return err
		}
	}
	key, err := a.ensureUser(ctx, ref.Entity(), config.CapsOf(ref))
	if err == nil {
		_, err = a.updateKeyFile(ref.Entity(), key.Reveal())
	}
	return err
}

func (a *cephAccess) reachMonitors(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	c, err := a.connect(ctx)
	if err == nil {
		err = commands.MonStat(ctx, c)
	}
	if errors.Is(err, fault.Denied) {
		return errors.Join(err, a.fetchAdminKey(ctx)) // the next attempt uses the fetched key
	}
	return err
}

func (a *cephAccess) ensurePools(ctx context.Context, list []admin.Pool) error {
	c, err := a.connect(ctx)
	if err != nil {
		return err
	}
	return admin.EnsurePools(ctx, c, list)
}

// ensureGatewayPools creates the gateway's pools. The monitors' defaults describe a single machine, so a member copies the redundancy of
// the pool of the volumes' records, which grows with the cluster.
func (a *cephAccess) ensureGatewayPools(ctx context.Context) error {
	if !a.isMember() {
		return a.ensurePools(ctx, gatewayPools)
	}
	c, err := a.connect(ctx)
	if err != nil {
		return err
	}
	return admin.EnsurePoolsLike(ctx, c, gatewayPools, config.PoolRecords)
}

// connect returns the administrator's connection, or on a client that of its provisioner. The Dialer shares it.
func (a *cephAccess) connect(ctx context.Context) (ceph.Cluster, error) {
	if file := a.client.Load(); file != nil {
		return a.dialAsClient(ctx, *file, file.Users()[config.Provisioner])
	}
	key, err := a.readKey(config.Admin)
	if err != nil {
		return nil, err
	}
	return a.dialAsAdmin(ctx, key)
}

func (a *cephAccess) dialAsAdmin(ctx context.Context, key storage.Secret) (ceph.Cluster, error) {
	return a.tools.Dialer.Dial(ctx,
		ceph.Endpoint{ID: storage.ClusterID(a.state.FSID), Monitors: a.monitorAddresses()},
		ceph.Credentials{User: "admin", Key: key})
}
