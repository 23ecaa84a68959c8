package operator

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/workloads"
)

// guardCluster protects the namespace from deletion, because the namespace contains the cluster's keys. It also protects the CephCluster as
// long as the cluster has volumes.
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
	return workloads.SetDeletionGuard(ctx, c.Client, cluster.DeepCopy(), holds)
}

// slimVolume reduces a PersistentVolume to its handle, size, encryption and claim before it is cached.
func slimVolume(object any) (any, error) {
	if v, ok := object.(*corev1.PersistentVolume); ok {
		slim := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: v.Name, UID: v.UID, ResourceVersion: v.ResourceVersion}}
		if v.Spec.CSI != nil {
			slim.Spec.Capacity = v.Spec.Capacity
			slim.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: v.Spec.CSI.Driver, VolumeHandle: v.Spec.CSI.VolumeHandle}
			if needsPassphrase(v.Spec.CSI) {
				slim.Spec.CSI.VolumeAttributes = map[string]string{attributeEncrypted: "true"}
			}
		}
		if v.Spec.ClaimRef != nil {
			slim.Spec.ClaimRef = &corev1.ObjectReference{Namespace: v.Spec.ClaimRef.Namespace, Name: v.Spec.ClaimRef.Name}
		}
		return slim, nil
	}
	return object, nil
}
