package admin

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config/csiuser"
)

// ReplaceKey gives a daemon or a user a new key, on any Ceph release. A running daemon must restart at once: with its old key, it fails
// when it reconnects to a monitor, and within hours when it needs new secrets for checking tickets.
func ReplaceKey(ctx context.Context, c commands.Conn, entity string, t config.KeyType) (storage.Secret, error) {
	user, err := commands.AuthGet(ctx, c, entity)
	if err == nil {
		user.Key, err = config.NewKey(rand.Reader, time.Now(), t)
	}
	if err == nil {
		err = commands.AuthImport(ctx, c, user)
	}
	if err != nil {
		return storage.Secret{}, fmt.Errorf("renew the key of %s: %w", entity, err)
	}
	return user.Key, nil
}

// ReplaceKeysOfStoppedDaemons renews the keys of the daemons that have no connection to a monitor, except for the given entities.
func ReplaceKeysOfStoppedDaemons(ctx context.Context, c ceph.Cluster, t config.KeyType, except []string) error {
	users, err := commands.AuthList(ctx, c)
	if err != nil {
		return fmt.Errorf("read the keys: %w", err)
	}
	connected, err := ConnectedHosts(ctx, c)
	if err != nil {
		return err
	}
	for _, u := range users {
		isDaemon := slices.ContainsFunc([]config.Kind{config.Mgr, config.OSD, config.MDS, config.RGW}, func(kind config.Kind) bool {
			return strings.HasPrefix(u.Name, config.Ref{Kind: kind}.Entity())
		})
		isUsersOwn := strings.HasPrefix(u.Name, "client.") && !maps.Equal(u.Caps, config.CapsOf(config.Ref{Kind: config.RGW}))
		if !isDaemon || isUsersOwn || connected[u.Name] != nil || slices.Contains(except, u.Name) {
			continue
		}
		if _, err := ReplaceKey(ctx, c, u.Name, t); err != nil && !errors.Is(err, fault.NotFound) {
			return err
		}
	}
	return nil
}

// ConnectedHosts returns the addresses of the hosts from which each entity is connected to a monitor.
func ConnectedHosts(ctx context.Context, c ceph.Cluster) (map[string][]string, error) {
	sessions, err := MonitorSessions(ctx, c)
	hosts := map[string][]string{}
	for _, s := range sessions {
		host := s.Peer.Address
		if address, err := ceph.ParseClient(s.Address()); err == nil {
			host = address.Host()
		}
		hosts[s.User] = sortedSet(hosts[s.User], []string{host})
	}
	return hosts, err
}

// AddCSIUsers creates both CSI users of a generation at once, with the caps of an existing generation. If t is 0, each key gets the type
// of the key that it replaces, because the nodes' kernels may support no other.
func AddCSIUsers(ctx context.Context, c commands.Conn, existing, generation int64, t config.KeyType) error {
	var users []commands.User
	for _, role := range csiuser.Roles() {
		user, err := commands.AuthGet(ctx, c, csiuser.Name(role, existing))
		if err != nil {
			return fmt.Errorf("look up user %s: %w", csiuser.Name(role, existing), err)
		}
		keyType := t
		if keyType == 0 {
			if keyType, err = config.TypeOfKey(user.Key.Reveal()); err != nil {
				return fmt.Errorf("user %s: %w", user.Name, err)
			}
		}
		if user.Key, err = config.NewKey(rand.Reader, time.Now(), keyType); err != nil {
			return err
		}
		user.Name = csiuser.Name(role, generation)
		users = append(users, user)
	}
	if err := commands.AuthImport(ctx, c, users...); err != nil {
		return fmt.Errorf("create the CSI users of generation %d: %w", generation, err)
	}
	return nil
}

// RemoveCSIUsers removes the CSI users of a generation.
func RemoveCSIUsers(ctx context.Context, c commands.Conn, generation int64) error {
	for _, role := range csiuser.Roles() {
		if err := commands.AuthRemove(ctx, c, csiuser.Name(role, generation)); err != nil && !errors.Is(err, fault.NotFound) {
			return fmt.Errorf("remove the Ceph user %s: %w", csiuser.Name(role, generation), err)
		}
	}
	return nil
}
