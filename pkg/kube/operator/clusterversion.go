package operator

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
)

// followVersion copies the cluster version into the status. The coordinators raise it, and are queried in the background until they have.
func (p *clusterPass) followVersion(context.Context) error {
	c, id, monitors := p.c, p.id, p.monitors.Monitors
	if last := c.version.Load(); last != nil {
		p.status.ClusterVersion = max(p.status.ClusterVersion, int(last.Version))
	}
	if p.status.ClusterVersion >= int(clusterversion.Current) || !p.seen.HasQuorum() {
		return nil
	}
	_ = c.jobs.Do("version of "+p.name.Name, id.FSID, func(ctx context.Context) error { // an error repeats the job soon
		ctx, cancel := context.WithTimeout(ctx, observe.CephTimeout)
		defer cancel()
		api, err := identity.DialCoordinators(id, monitors)
		if err != nil {
			return err
		}
		defer api.Close()
		state, err := api.ClusterVersion(ctx)
		if err != nil {
			return err
		}
		c.version.Store(&state)
		if state.Version < clusterversion.Current {
			return fault.New(fault.Busy, "%s", state)
		}
		return nil
	}, func() { c.observer.Notify(c.jobs.Lifetime, p.name) })
	return nil
}

// versionChecks takes nil before the coordinators have responded.
func versionChecks(last *clusterversion.State) []health.Check {
	if last != nil {
		return admin.VersionChecks(*last, "wait for the pods to restart; if spec.cephVersion.image is set, change it to a newer image")
	}
	return nil
}
