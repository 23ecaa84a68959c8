package operator

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// reconcileToolbox runs or removes the toolbox.
func (c *clusterReconciler) reconcileToolbox(
	ctx context.Context, cluster *v1alpha1.CephCluster, objects pods.Cluster, id identity.Identity, described daemon.Cluster,
) error {
	toolbox, enabled := objects.Toolbox(), cluster.Spec.Toolbox.Enabled
	if enabled {
		if err := c.workloads.ApplyObject(ctx, toolbox); err != nil {
			return err
		}
	}
	var now appsv1.Deployment
	if err := c.Get(ctx, client.ObjectKeyFromObject(toolbox), &now); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read the toolbox: %w", err)
	}
	if !metav1.IsControlledBy(&now, cluster) { // no toolbox exists; a new one triggers another reconcile once it is cached
		return nil
	}
	if !enabled {
		if err := c.Delete(ctx, &now); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("remove the toolbox: %w", err)
		}
		return nil
	}
	key, err := config.ParseKeyring(id.Keyring, config.Admin)
	if err != nil {
		return fmt.Errorf("read the administrator's key: %w", err)
	}
	keyring := config.EncodeKeyring(config.Entity{Name: config.Admin, Key: key})
	return c.workloads.ApplyObject(ctx, objects.ToolboxSecret(&now, described.Endpoints(), keyring))
}
