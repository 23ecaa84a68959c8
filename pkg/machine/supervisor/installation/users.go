package installation

import (
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
)

// EnsureUsers gives the daemons and the built-in users the caps that this version of Holdfast needs.
func (a *CephAccess) EnsureUsers(ctx context.Context) error {
	c, err := a.Connect(ctx)
	if err != nil {
		return err
	}
	isCSI := func(e config.Entity) bool { return e.Name == config.Provisioner || e.Name == config.Node }
	changed, err := admin.EnsureCaps(ctx, c, slices.DeleteFunc(config.Entities(a.Daemons()), isCSI)...)
	a.logCaps(changed)
	if err != nil {
		return err
	}
	changed, err = admin.EnsureClientCaps(ctx, c)
	a.logCaps(changed)
	if err != nil {
		return err
	}
	return a.GrantPoolAccess(ctx)
}

// GrantPoolAccess gives the CSI users access to the pools for images, including those that were created since the cluster came up.
func (a *CephAccess) GrantPoolAccess(ctx context.Context) error {
	c, err := a.Connect(ctx)
	if err != nil {
		return err
	}
	changed, err := admin.EnsureCSIUsers(ctx, c, admin.CSIUsers{})
	a.logCaps(changed)
	return err
}

func (a *CephAccess) logCaps(changed []string) {
	for _, name := range changed {
		a.Tools.Log.Info("updated capabilities", "name", name)
	}
}

// EnsureUser creates a user with these caps unless it exists, and returns its key.
func (a *CephAccess) EnsureUser(ctx context.Context, name string, caps config.Caps) (storage.Secret, error) {
	c, err := a.Connect(ctx)
	if err != nil {
		return storage.Secret{}, err
	}
	user, err := admin.EnsureUser(ctx, c, config.Entity{Name: name, Caps: caps})
	return user.Key, err
}
