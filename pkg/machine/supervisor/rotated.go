package supervisor

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// fetchKeys fetches the keys of the cluster's own daemons and users from the monitors, and writes them to their files. An administrator may
// have changed the keys (`ceph auth rotate`), and a daemon that starts with an old key is rejected.
func (k *keyRenewal) fetchKeys(ctx context.Context) error {
	c, err := k.access.connect(ctx)
	if err != nil {
		return err
	}
	users, err := commands.AuthList(ctx, c)
	if err != nil {
		return fmt.Errorf("read the keys: %w", err)
	}
	own, keys := config.Entities(k.daemons()), map[string]string{}
	for _, e := range users {
		keys[e.Name] = e.Key.Reveal()
		if e.Name == config.Monitors || !slices.ContainsFunc(own, func(o config.Entity) bool { return o.Name == e.Name }) {
			continue
		}
		changed, err := k.updateKeyFile(e.Name, e.Key.Reveal())
		if err != nil {
			return err
		}
		if changed {
			k.life.notify("the key of " + e.Name + " was changed: its key file has been updated")
		}
	}
	if k.isMember() { // its daemons are already starting, so `holdfast upgrade` renews their keys
		return nil
	}
	return k.renewKeys(ctx, c, keys)
}

// updateKeyFile writes an entity's key to its file if it has changed.
func (in *installation) updateKeyFile(entity, key string) (changed bool, err error) {
	if err := config.CheckKey(key); err != nil {
		return false, fmt.Errorf("validate the key of %s received from the monitors: %w", entity, err)
	}
	old, err := in.readKey(entity)
	if err == nil && old.Reveal() == key {
		return false, nil
	}
	if err != nil && !errors.Is(err, fault.NotFound) && !errors.Is(err, fault.Invalid) {
		return false, err
	}
	return true, durable.WriteFile(in.paths.Keyring(entity), config.EncodeKeyring(config.Entity{Name: entity, Key: storage.NewSecret(key)}),
		0o600)
}

// fetchAdminKey fetches the administrator's key after it was changed. It authenticates with the monitors' own key.
func (a *cephAccess) fetchAdminKey(ctx context.Context) error {
	result, err := a.tools.Runner.Run(ctx, command.Cmd{Name: "ceph", Args: []string{
		"--conf", a.paths.Conf(), "--name", config.Monitors, "--keyring", a.paths.BootKeyring(),
		"--connect-timeout", "10", "auth", "get", config.Admin,
	}})
	if err != nil {
		return fmt.Errorf("fetch the administrator's key: %w", err)
	}
	key, err := config.ParseKeyring(result.Stdout, config.Admin)
	if err != nil {
		return fmt.Errorf("fetch the administrator's key: %w", err)
	}
	_, err = a.updateKeyFile(config.Admin, key.Reveal())
	return err
}
