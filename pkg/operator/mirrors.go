package operator

import (
	"cmp"
	"context"

	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	runnables "sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/mirrors"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/observe"
)

// setUpMirrors adds the controller of MirrorPeers.
func setUpMirrors(manager ctrl.Manager, api client.Client, c *clusterReconciler) (*mirrors.Controller, error) {
	controller := &mirrors.Controller{
		API: api, Namespace: c.Namespace, Pod: c.Pod, Dialer: c.Dialer, Log: c.Log,
		FindCluster: func(ctx context.Context) (found mirrors.Cluster, err error) {
			cluster, err := observe.ClusterOf(ctx, c.Client, c.Namespace)
			if err != nil {
				return found, err
			}
			name := client.ObjectKeyFromObject(cluster)
			known, err := observe.MonitorList(ctx, c.Client, name)
			if err != nil || known.FSID == "" {
				return found, cmp.Or(err, fault.New(fault.Precondition, "the CephCluster has no monitors yet"))
			}
			id, err := identity.Read(ctx, c.Client, name, known.FSID)
			if err == nil {
				found.FSID = id.FSID
				found.Endpoint, found.Admin, err = id.Admin(known.Endpoints())
			}
			return found, err
		},
	}
	return controller, manager.Add(runnables.RunnableFunc(controller.Run))
}
