package standalone

import (
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/internal/admin/cluster"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// ensureUsers gives the daemons and the built-in users the caps that this version of Holdfast needs.
func (a *cephAccess) ensureUsers(ctx context.Context) error {
	c, err := a.connect(ctx)
	if err != nil {
		return err
	}
	isCSI := func(e daemon.Entity) bool { return e.Name == daemon.Provisioner || e.Name == daemon.Node }
	changed, err := cluster.EnsureCaps(ctx, c, slices.DeleteFunc(daemon.Entities(a.daemons()), isCSI)...)
	a.logCaps(changed)
	if err != nil {
		return err
	}
	return a.grantPoolAccess(ctx)
}

// grantPoolAccess gives the CSI users access to the pools for images, including those that were created since the cluster came up.
func (a *cephAccess) grantPoolAccess(ctx context.Context) error {
	c, err := a.connect(ctx)
	if err != nil {
		return err
	}
	changed, err := cluster.EnsureCSIUsers(ctx, c, cluster.CSIUsers{})
	a.logCaps(changed)
	return err
}

func (a *cephAccess) logCaps(changed []string) {
	for _, name := range changed {
		a.tools.Log.Info("updated capabilities", "name", name)
	}
}

// ensureUser creates a user with these caps unless it exists, and returns its key.
func (a *cephAccess) ensureUser(ctx context.Context, name string, caps daemon.Caps) (storage.Secret, error) {
	c, err := a.connect(ctx)
	if err != nil {
		return storage.Secret{}, err
	}
	user, err := cluster.EnsureUser(ctx, c, daemon.Entity{Name: name, Caps: caps})
	return user.Key, err
}
