package supervisor

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

const (
	moduleLoadTime    = 30 * time.Second // how long a restarted manager may take to report its modules
	maxModuleRestarts = 3
)

// moduleWatch is the state of followModules.
type moduleWatch struct {
	enabled   []string // the modules that were enabled at the last check
	restarted time.Time
	restarts  int
}

// followModules applies an administrator's `ceph mgr module enable`. It also checks once after the supervisor starts, because the
// previous supervisor may have died before it restarted the manager.
func (ob *observer) followModules(ctx context.Context) error {
	last, _, failed := ob.snapshot()
	manager := last.Status.MgrMap
	if failed != nil || !manager.Available || !ob.life.IsUp() || time.Since(ob.modules.restarted) < moduleLoadTime ||
		slices.Equal(manager.Modules, ob.modules.enabled) && ob.modules.restarts == 0 {
		return nil //nolint:nilerr // the status reports a failed poll
	}
	ctx, cancel := context.WithTimeout(ctx, installation.ObserveTimeout)
	defer cancel()
	c, err := ob.access.Connect(ctx)
	if err != nil {
		return err
	}
	if err := admin.SkipUnusedModules(ctx, c, ob.in.Manager().ID); err != nil {
		return err
	}
	if err := ob.restartForModules(ctx, c); err != nil {
		return err
	}
	ob.modules.enabled = manager.Modules
	return nil
}

// restartForModules restarts the manager unless it has loaded all enabled modules. One request may not be enough: the manager also restarts
// itself when a module is enabled, and misses a request that arrives meanwhile.
func (ob *observer) restartForModules(ctx context.Context, c commands.Conn) error {
	now, err := commands.MgrModules(ctx, c)
	if err != nil {
		return err
	}
	missing := admin.SkippedModules(now, admin.ModulesDir)
	if len(missing) > 0 && slices.Contains(ob.in.Daemons(), ob.in.Manager()) && ob.modules.restarts < maxModuleRestarts {
		ob.in.Tools.Log.Info("restarting the manager to load enabled modules", "modules", missing)
		ob.modules.restarted, ob.modules.restarts = time.Now(), ob.modules.restarts+1
		return commands.FailMgr(ctx, c, ob.in.Manager().ID)
	}
	if len(missing) > 0 {
		ob.in.Tools.Log.Warn("the manager does not load some enabled modules: check its log", "modules", missing)
	}
	ob.modules.restarts = 0
	return nil
}
