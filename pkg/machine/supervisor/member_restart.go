package supervisor

import (
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
)

// restartDaemons restarts daemons of this machine, and waits until they work again. The agent restarts its own OSDs.
func (f *rosterFollower) restartDaemons(ctx context.Context, refs []config.Ref) error {
	own := slices.Concat(f.daemons(), f.agentOSDs(), []config.Ref{gateway.Ref()})
	if i := slices.IndexFunc(refs, func(r config.Ref) bool { return !slices.Contains(own, r) }); i >= 0 {
		return fault.New(fault.NotFound, "%s does not run on %s", refs[i].Name(), f.state.Member)
	}
	chosen := func(name string) bool { return isNamed(refs, name) }
	if err := f.processes.findStrayFiles(chosen).refusal(); err != nil {
		return err
	}
	before, err := f.access.osdDump(ctx)
	if err != nil {
		return err
	}
	if slices.Contains(refs, f.self().Manager()) {
		f.yieldManager(ctx)
	}
	stopping := context.WithoutCancel(ctx)
	err = f.withDaemons(stopping, func() error { return f.keys.stopAndRenewKeys(stopping, refs) })
	if err == nil && slices.Contains(refs, gateway.Ref()) {
		return f.s3Host.bringUpGateway(stopping)
	}
	if err != nil {
		return err
	}
	return wait.Within(ctx, mgrTimeout, "the daemons did not return", f.paths.Log(), func(ctx context.Context) (bool, error) {
		err := f.checkRestarted(ctx, refs, before.Epoch)
		return err == nil, err
	})
}

func (f *rosterFollower) checkRestarted(ctx context.Context, refs []config.Ref, epoch int) error {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	c, err := f.access.connect(ctx)
	if err != nil {
		return err
	}
	for _, ref := range refs {
		if err := daemon.Ready(ctx, f.paths, ref); err != nil {
			return err
		}
		if err := admin.CheckRegistered(ctx, c, ref, epoch); err != nil {
			return err
		}
	}
	return nil
}

func isNamed(refs []config.Ref, name string) bool {
	return slices.ContainsFunc(refs, func(r config.Ref) bool { return r.Name() == name })
}
