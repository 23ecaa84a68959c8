package membership

import (
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
)

// RestartDaemons restarts daemons of this machine, and waits until they work again. The agent restarts its own OSDs.
func (f *RosterFollower) RestartDaemons(ctx context.Context, refs []config.Ref) error {
	own := slices.Concat(f.Daemons(), f.AgentOSDs(), []config.Ref{gateway.Ref()})
	if i := slices.IndexFunc(refs, func(r config.Ref) bool { return !slices.Contains(own, r) }); i >= 0 {
		return fault.New(fault.NotFound, "%s does not run on %s", refs[i].Name(), f.State.Member)
	}
	chosen := func(name string) bool { return services.IsNamed(refs, name) }
	if err := f.Processes.FindStrayFiles(chosen).Refusal(); err != nil {
		return err
	}
	before, err := f.Access.OSDDump(ctx)
	if err != nil {
		return err
	}
	if slices.Contains(refs, f.Self().Manager()) {
		f.YieldManager(ctx)
	}
	stopping := context.WithoutCancel(ctx)
	err = f.WithDaemons(stopping, func() error { return f.Keys.StopAndRenewKeys(stopping, refs) })
	if err == nil && slices.Contains(refs, gateway.Ref()) {
		return f.S3Host.BringUpGateway(stopping)
	}
	if err != nil {
		return err
	}
	return wait.Within(ctx, installation.MgrTimeout, "the daemons did not return", f.Paths.Log(), func(ctx context.Context) (bool, error) {
		err := f.checkRestarted(ctx, refs, before.Epoch)
		return err == nil, err
	})
}

func (f *RosterFollower) checkRestarted(ctx context.Context, refs []config.Ref, epoch int) error {
	ctx, cancel := context.WithTimeout(ctx, installation.ObserveTimeout)
	defer cancel()
	c, err := f.Access.Connect(ctx)
	if err != nil {
		return err
	}
	for _, ref := range refs {
		if err := daemon.Ready(ctx, f.Paths, ref); err != nil {
			return err
		}
		if err := admin.CheckRegistered(ctx, c, ref, epoch); err != nil {
			return err
		}
	}
	return nil
}
