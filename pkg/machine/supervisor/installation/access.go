package installation

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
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

// CephAccess connects to the cluster, and creates the users and pools that the machine needs there.
type CephAccess struct {
	*Installation
}

// DialAsClient connects as a user of a client's file.
func (a *CephAccess) DialAsClient(ctx context.Context, file clientfile.File, user config.Entity) (ceph.Cluster, error) {
	return a.Tools.Dialer.Dial(ctx,
		ceph.Endpoint{ID: storage.ClusterID(file.FSID), Monitors: file.Monitors}, ceph.Credentials{User: user.User(), Key: user.Key})
}

// EnsureCoordinatorKey creates the coordinators' Ceph user and writes its key file.
func (a *CephAccess) EnsureCoordinatorKey(ctx context.Context) error {
	key, err := a.EnsureUser(ctx, config.Coordinator, config.CoordinatorCaps())
	if err != nil {
		return err
	}
	return durable.WriteIfChanged(a.CoordinatorKey(), []byte(key.Reveal()+"\n"), 0o600)
}

// CurrentKeys returns everything that an export contains.
func (a *CephAccess) CurrentKeys(ctx context.Context) (KeyFile, error) {
	k, err := StoredKeys(a.Dir, a.State.FSID)
	if err != nil || a.IsClient() {
		return k, err
	}
	cluster, err := a.Connect(ctx)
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

// EnsureDaemonKey creates a daemon's key unless this machine has it.
func (a *CephAccess) EnsureDaemonKey(ctx context.Context, ref config.Ref) error {
	if _, err := a.ReadKey(ref.Entity()); err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, ObserveTimeout)
	defer cancel()
	if ref.Kind == config.Mgr {
		c, err := a.Connect(ctx)
		if err == nil {
			err = admin.SkipUnusedModules(ctx, c, ref.ID)
		}
		if err != nil {
			return err
		}
	}
	key, err := a.EnsureUser(ctx, ref.Entity(), config.CapsOf(ref))
	if err == nil {
		_, err = a.UpdateKeyFile(ref.Entity(), key.Reveal())
	}
	return err
}

// ReachMonitors checks that the monitors respond.
func (a *CephAccess) ReachMonitors(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, ObserveTimeout)
	defer cancel()
	c, err := a.Connect(ctx)
	if err == nil {
		err = commands.MonStat(ctx, c)
	}
	if errors.Is(err, fault.Denied) {
		return errors.Join(err, a.FetchAdminKey(ctx)) // the next attempt uses the fetched key
	}
	return err
}

// EnsurePools creates the pools that are missing.
func (a *CephAccess) EnsurePools(ctx context.Context, list []admin.Pool) error {
	c, err := a.Connect(ctx)
	if err != nil {
		return err
	}
	return admin.EnsurePools(ctx, c, list)
}

// EnsureGatewayPools creates the gateway's pools. The monitors' defaults describe a single machine, so a member copies the redundancy of
// the pool of the volumes' records, which grows with the cluster.
func (a *CephAccess) EnsureGatewayPools(ctx context.Context) error {
	if !a.IsMember() {
		return a.EnsurePools(ctx, GatewayPools)
	}
	c, err := a.Connect(ctx)
	if err != nil {
		return err
	}
	return admin.EnsurePoolsLike(ctx, c, GatewayPools, config.PoolRecords)
}

// Connect returns the administrator's connection, or on a client that of its provisioner. The Dialer shares it.
func (a *CephAccess) Connect(ctx context.Context) (ceph.Cluster, error) {
	if file := a.Client.Load(); file != nil {
		return a.DialAsClient(ctx, *file, file.Users()[config.Provisioner])
	}
	key, err := a.ReadKey(config.Admin)
	if err != nil {
		return nil, err
	}
	return a.DialAsAdmin(ctx, key)
}

// DialAsAdmin connects with the given key of the administrator.
func (a *CephAccess) DialAsAdmin(ctx context.Context, key storage.Secret) (ceph.Cluster, error) {
	return a.Tools.Dialer.Dial(ctx,
		ceph.Endpoint{ID: storage.ClusterID(a.State.FSID), Monitors: a.MonitorAddresses()},
		ceph.Credentials{User: "admin", Key: key})
}

const (
	// ObserveInterval is the pause between two observations of the cluster.
	ObserveInterval = 2 * time.Second
	// IdleObserveInterval is the polling interval of a running cluster while no status is requested. It is long because the monitors log
	// each command.
	IdleObserveInterval = time.Minute
	// CountInterval is the shortest pause between two counts of the volumes.
	CountInterval = 15 * time.Second
	// MaxObservationAge is the age of an observation at which a status request polls again.
	MaxObservationAge = time.Second
	// ObserveTimeout limits one poll.
	ObserveTimeout = 5 * time.Second
	// StatusPollTimeout limits a poll for a status request.
	StatusPollTimeout = 2 * time.Second
	// StaleAfter is the age at which an observation no longer counts.
	StaleAfter = admin.StaleAfter
)

// FetchAdminKey fetches the administrator's key after it was changed. It authenticates with the monitors' own key.
func (a *CephAccess) FetchAdminKey(ctx context.Context) error {
	result, err := a.Tools.Runner.Run(ctx, command.Cmd{Name: "ceph", Args: []string{
		"--conf", a.Paths.Conf(), "--name", config.Monitors, "--keyring", a.Paths.BootKeyring(),
		"--connect-timeout", "10", "auth", "get", config.Admin,
	}})
	if err != nil {
		return fmt.Errorf("fetch the administrator's key: %w", err)
	}
	key, err := config.ParseKeyring(result.Stdout, config.Admin)
	if err != nil {
		return fmt.Errorf("fetch the administrator's key: %w", err)
	}
	_, err = a.UpdateKeyFile(config.Admin, key.Reveal())
	return err
}

// These entries of the monitors' key-value store have fingerprints, one in each line.
const (
	SavedPrefix  = "holdfast/saved/"
	ExportedKey  = SavedPrefix + "exported" // of the secrets in the last export
	ConfirmedKey = SavedPrefix + "confirmed"
)

// ReadSaved returns what SetSaved has recorded.
func (a *CephAccess) ReadSaved(ctx context.Context) (map[string]string, error) {
	if a.IsClient() {
		return map[string]string{}, nil
	}
	c, err := a.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return commands.ConfigKeyDump(ctx, c, SavedPrefix)
}

// SetSaved records that the user has stored a secret elsewhere.
func (a *CephAccess) SetSaved(ctx context.Context, key, value string) error {
	ctx, cancel := context.WithTimeout(ctx, ObserveTimeout)
	defer cancel()
	c, err := a.Connect(ctx)
	if err == nil {
		err = commands.ConfigKeySetSecret(ctx, c, key, storage.NewSecret(value))
	}
	if err != nil {
		return fmt.Errorf("record that for all machines: %w", err)
	}
	return nil
}
