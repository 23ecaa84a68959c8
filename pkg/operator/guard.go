package operator

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/internal/text/plural"
	"github.com/holdfast-storage/holdfast/pkg/kubejoin"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// maxListedNames is how many of an object's contents are listed by name.
const maxListedNames = 3

// setDeletionGuard sets the annotation that makes the API server refuse to delete an object (deploy/guard.yaml). The annotation's value is
// the given description of the object's contents. An empty description removes the guard.
func (c *clusterReconciler) setDeletionGuard(ctx context.Context, object client.Object, holds string) error {
	if object.GetAnnotations()[pods.AnnotationHolds] == holds {
		return nil
	}
	before, _ := object.DeepCopyObject().(client.Object)
	annotations := withEntry(object.GetAnnotations(), pods.AnnotationHolds, holds)
	if holds == "" {
		delete(annotations, pods.AnnotationHolds)
	}
	object.SetAnnotations(annotations)
	if err := c.Patch(ctx, object, client.MergeFrom(before), fieldOwner); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("update the annotation that prevents deletion on %s: %w", object.GetName(), err)
	}
	return nil
}

// guardCluster protects the namespace from deletion, because the namespace contains the cluster's keys. It also protects the CephCluster as
// long as the cluster has volumes.
func (c *clusterReconciler) guardCluster(ctx context.Context, cluster *v1alpha1.CephCluster, fsid string) error {
	var namespace corev1.Namespace
	if err := c.Get(ctx, client.ObjectKey{Name: cluster.Namespace}, &namespace); err != nil {
		return fmt.Errorf("read the namespace: %w", err)
	}
	if err := c.setDeletionGuard(ctx, &namespace, "the keys of the Ceph cluster "+cluster.Name); err != nil {
		return err
	}
	holds, err := c.describeVolumes(ctx, fsid, func(volumeid.Handle) bool { return true })
	if err != nil {
		return err
	}
	return c.setDeletionGuard(ctx, cluster.DeepCopy(), holds)
}

// clusterIDs has the IDs that volume handles and StorageClasses use for a cluster, each with the ID that the CSI services resolve it to.
type clusterIDs map[string]storage.ClusterID

// clusterIDs returns the cluster's FSID, the IDs of its subvolume groups, and the names that ceph-csi has used for those.
func (c *clusterReconciler) clusterIDs(ctx context.Context, fsid string) (clusterIDs, error) {
	var groups v1alpha1.CephFilesystemSubVolumeGroupList
	if err := c.List(ctx, &groups, client.InNamespace(c.Namespace)); err != nil {
		return nil, fmt.Errorf("list the subvolume groups: %w", err)
	}
	ids := clusterIDs{fsid: storage.ClusterID(fsid)}
	for _, g := range groups.Items {
		ids[g.Status.ClusterID] = storage.ClusterID(g.Status.ClusterID)
	}
	var config corev1.ConfigMap
	if err := c.Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: kubejoin.ConfigMap}, &config); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read the cluster map: %w", err)
	}
	aliases, err := kubejoin.CephCSIAliases([]byte(config.Data[kubejoin.MapFile]))
	if err != nil {
		return nil, fmt.Errorf("ConfigMap %s: %w", kubejoin.ConfigMap, err)
	}
	for alias, id := range aliases {
		if ids[id] != "" {
			ids[alias] = ids[id]
		}
	}
	return ids, nil
}

// serves reports whether a StorageClass may create its volumes in the cluster.
func (ids clusterIDs) serves(class *storagev1.StorageClass) bool {
	id := class.Parameters["clusterID"]
	return isOwnDriver(class.Provisioner) && (id == "" || ids[id] != "")
}

// handleOf decodes the handle of a volume or snapshot, and reports whether it belongs to the cluster. A handle of ceph-csi counts once its
// object names Holdfast's driver.
func (ids clusterIDs) handleOf(driver, text string) (volumeid.Handle, bool) {
	if handle, err := volumeid.Parse(text); err == nil {
		return handle, ids[string(handle.Cluster)] != ""
	}
	adopted, err := volumeid.ParseForeign(text)
	if err != nil || !isOwnDriver(driver) {
		return volumeid.Handle{}, false
	}
	return adopted.Handle(storage.Driver(driver), ids[adopted.Cluster]), ids[adopted.Cluster] != ""
}

// describeVolumes lists the claims of the cluster's PersistentVolumes whose handles match the given predicate. It returns "" if there are
// none.
func (c *clusterReconciler) describeVolumes(ctx context.Context, fsid string, in func(volumeid.Handle) bool) (string, error) {
	ids, err := c.clusterIDs(ctx, fsid)
	if err != nil {
		return "", err
	}
	var list corev1.PersistentVolumeList
	if err := c.List(ctx, &list); err != nil {
		return "", fmt.Errorf("list the volumes: %w", err)
	}
	var claims []string
	for _, v := range list.Items {
		if v.Spec.CSI == nil {
			continue
		}
		if handle, ok := ids.handleOf(v.Spec.CSI.Driver, v.Spec.CSI.VolumeHandle); !ok || !in(handle) {
			continue
		}
		name := v.Name
		if v.Spec.ClaimRef != nil {
			name = v.Spec.ClaimRef.Namespace + "/" + v.Spec.ClaimRef.Name
		}
		claims = append(claims, name)
	}
	if len(claims) == 0 {
		return "", nil
	}
	slices.Sort(claims)
	text := fmt.Sprintf("%d volumes: ", len(claims))
	if len(claims) == 1 {
		text = "the volume of "
	}
	return text + plural.List(claims, maxListedNames), nil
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
