package operator

import (
	"context"

	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	runnables "sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/holdfast-storage/holdfast/pkg/kube/operator/mirrors"
)

// setUpMirrors adds the controller of MirrorPeers.
func setUpMirrors(manager ctrl.Manager, api client.Client, c *currentCluster) (*mirrors.Controller, error) {
	controller := &mirrors.Controller{
		API: api, Namespace: c.Namespace, Pod: c.Pod, Dialer: c.Dialer, Log: c.Log,
		FindCluster: func(ctx context.Context) (found mirrors.Cluster, err error) {
			_, known, id, err := c.get().readCluster(ctx)
			if err == nil {
				found.FSID = id.FSID
				found.Endpoint, found.Admin, err = id.Admin(known.Endpoints())
			}
			return found, err
		},
	}
	return controller, manager.Add(runnables.RunnableFunc(controller.Run))
}
