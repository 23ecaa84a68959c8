package operator

import (
	"cmp"
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// guardCluster protects the namespace from deletion, because the namespace contains the cluster's keys. It also protects the CephCluster as
// long as the cluster has volumes or standby copies.
func (c *clusterReconciler) guardCluster(ctx context.Context, cluster *v1alpha1.CephCluster, fsid string) error {
	var namespace corev1.Namespace
	if err := c.Get(ctx, client.ObjectKey{Name: cluster.Namespace}, &namespace); err != nil {
		return fmt.Errorf("read the namespace: %w", err)
	}
	if err := workloads.SetDeletionGuard(ctx, c.Client, &namespace, "the keys of the Ceph cluster "+cluster.Name); err != nil {
		return err
	}
	holds, err := observe.DescribeVolumes(ctx, c.Client, c.Namespace, fsid, func(volumeid.Handle) bool { return true })
	if err != nil {
		return err
	}
	copies, isKnown := c.backups.DescribeCopies()
	if holds == "" && !isKnown {
		return nil
	}
	return workloads.SetDeletionGuard(ctx, c.Client, cluster.DeepCopy(), cmp.Or(holds, copies))
}
