package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config/csiuser"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
)

// EnsureUser creates a user or daemon entity unless it exists, and sets its caps. It returns the entity with its key. It never changes an
// existing key.
func EnsureUser(ctx context.Context, c commands.Conn, e config.Entity) (config.Entity, error) {
	key, err := commands.AuthGetOrCreateKey(ctx, c, e.Name)
	if err != nil {
		return e, fmt.Errorf("create user %s: %w", e.Name, err)
	}
	e.Key = key
	_, err = EnsureCaps(ctx, c, e)
	return e, err
}

// EnsureCaps sets the caps of existing users, and returns the names of the users whose caps changed. It returns fault.NotFound for a
// missing user instead of creating it, because a new key would not match the key that the caller has stored. The monitors' own entity is
// skipped.
func EnsureCaps(ctx context.Context, c commands.Conn, entities ...config.Entity) (changed []string, err error) {
	updated, errs := make([]bool, len(entities)), make([]error, len(entities))
	var wg sync.WaitGroup
	for i, e := range entities {
		if e.Name != config.Monitors {
			wg.Go(func() {
				updated[i], errs[i] = updateCaps(ctx, c, e.Name, func(config.Caps) config.Caps { return e.Caps })
			})
		}
	}
	wg.Wait()
	for i, e := range entities {
		if updated[i] {
			changed = append(changed, e.Name)
		}
	}
	return changed, cmp.Or(errs...)
}

// updateCaps reports whether it changed the user's caps.
func updateCaps(ctx context.Context, c commands.Conn, name string, desired func(current config.Caps) config.Caps) (bool, error) {
	user, err := commands.AuthGet(ctx, c, name)
	if err != nil {
		return false, fmt.Errorf("look up user %s: %w", name, err)
	}
	caps := desired(user.Caps)
	if maps.Equal(user.Caps, caps) {
		return false, nil
	}
	if err := commands.AuthCaps(ctx, c, name, caps.Pairs()); err != nil {
		return false, fmt.Errorf("set the capabilities of %s: %w", name, err)
	}
	return true, nil
}

// CSIUsers specifies where the two CSI users may create and open volumes. They always have access to the default file system, the default
// pool, the RBD pools that Holdfast created, and any pools that an administrator added to their caps.
type CSIUsers struct {
	// AllFilesystems adds every other file system.
	AllFilesystems bool
	// Create allows a missing user to be created.
	Create bool
	// Generation selects the users; see package csiuser.
	Generation int64
}

// plainName matches the names that Ceph's caps accept without quotes.
var plainName = regexp.MustCompile(`^[A-Za-z0-9_.-]+$`)

// imagePools lists the pools that were created for volumes, and that caps can name.
func imagePools(ctx context.Context, c ceph.Cluster) ([]string, error) {
	created, err := pools.ForImages(ctx, c)
	return slices.DeleteFunc(created, func(name string) bool { return !plainName.MatchString(name) }), err
}

// EnsureCSIUsers sets the caps of the CSI users, and returns the names of the users whose caps changed. If two calls run concurrently, the
// call with the older list of pools may win.
func EnsureCSIUsers(ctx context.Context, c ceph.Cluster, spec CSIUsers) (changed []string, err error) {
	in := config.FirstVolumes()
	if spec.AllFilesystems {
		list, err := commands.FSList(ctx, c)
		if err != nil {
			return nil, fmt.Errorf("list the file systems: %w", err)
		}
		for _, fs := range list {
			in.Filesystems = append(in.Filesystems, fs.Name)
		}
	}
	created, err := imagePools(ctx, c)
	if err != nil {
		return nil, err
	}
	for _, user := range []struct {
		name string
		caps func(config.Volumes) config.Caps
	}{
		{csiuser.Name(config.Provisioner, spec.Generation), config.ProvisionerCaps},
		{csiuser.Name(config.Node, spec.Generation), config.NodeCaps},
	} {
		if spec.Create {
			if _, err := commands.AuthGetOrCreateKey(ctx, c, user.name); err != nil {
				return changed, fmt.Errorf("create user %s: %w", user.name, err)
			}
		}
		updated, err := updateCaps(ctx, c, user.name, func(current config.Caps) config.Caps {
			return user.caps(config.Volumes{Filesystems: sortedSet(in.Filesystems), Pools: sortedSet(in.Pools, created, current.RBDPools())})
		})
		if err != nil {
			return changed, err
		}
		if updated {
			changed = append(changed, user.name)
		}
	}
	return changed, nil
}

func sortedSet(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}
