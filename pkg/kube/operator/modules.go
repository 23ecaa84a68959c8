package operator

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
)

// reconcileModules applies spec.mgr.modules in the background. Its failures are warnings, because the cluster works without these modules.
func (c *clusterReconciler) reconcileModules(
	cluster *v1alpha1.CephCluster, to ceph.Endpoint, as ceph.Credentials, seen observe.Observation,
) {
	const field = "spec.mgr.modules: "
	if cluster.Spec.Mgr.Modules == nil {
		c.moduleWarnings.Set(field, nil)
		return
	}
	if !seen.HasQuorum() || !seen.Status.MgrMap.Available {
		return
	}
	name, enabled := client.ObjectKeyFromObject(cluster), map[string]bool{}
	for _, m := range *cluster.Spec.Mgr.Modules {
		enabled[m.Name] = m.Enabled
	}
	_ = c.jobs.Do("modules of "+name.Name, fmt.Sprint(cluster.UID, enabled), func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, observe.CephTimeout)
		defer cancel()
		var problems []string
		reached, err := c.Dialer.Dial(ctx, to, as)
		if err == nil {
			problems, err = admin.EnsureModules(ctx, reached, enabled)
		}
		if err != nil {
			problems = append(problems, err.Error())
		}
		c.moduleWarnings.Set(field, problems)
		return err
	}, func() { c.observer.Notify(c.jobs.Lifetime, name) })
}
