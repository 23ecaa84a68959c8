package observe

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/cephcsi"
)

// MaxListedNames is how many of an object's contents are listed by name.
const MaxListedNames = 3

// AttachedPrefix starts the names of CSI volumes in a node's status: AttachedPrefix + DRIVER^HANDLE.
const AttachedPrefix = "kubernetes.io/csi/"

// ClusterIDs has the IDs that volume handles and StorageClasses use for a cluster, each with the ID that the CSI services resolve it to.
type ClusterIDs map[string]storage.ClusterID

// Serves reports whether a StorageClass may create its volumes in the cluster.
func (ids ClusterIDs) Serves(class *storagev1.StorageClass) bool {
	id := class.Parameters["clusterID"]
	return IsOwnDriver(class.Provisioner) && (id == "" || ids[id] != "")
}

// HandleOf decodes the handle of a volume or snapshot, and reports whether it belongs to the cluster. A handle of ceph-csi counts once its
// object names Holdfast's driver.
func (ids ClusterIDs) HandleOf(driver, text string) (volumeid.Handle, bool) {
	if handle, err := volumeid.Parse(text); err == nil {
		return handle, ids[string(handle.Cluster)] != ""
	}
	adopted, err := volumeid.ParseForeign(text)
	if err != nil || !IsOwnDriver(driver) {
		return volumeid.Handle{}, false
	}
	return adopted.Handle(storage.Driver(driver), ids[adopted.Cluster]), ids[adopted.Cluster] != ""
}

// IsOwnDriver reports whether a CSI driver is one of Holdfast's.
func IsOwnDriver(name string) bool {
	return name == string(storage.RBD) || name == string(storage.CephFS)
}

// ReadClusterIDs returns the cluster's FSID, the IDs of its subvolume groups, and the names that ceph-csi has used for those.
func ReadClusterIDs(ctx context.Context, api client.Reader, namespace, fsid string) (ClusterIDs, error) {
	var groups v1alpha1.CephFilesystemSubVolumeGroupList
	if err := api.List(ctx, &groups, client.InNamespace(namespace)); err != nil {
		return nil, fmt.Errorf("list the subvolume groups: %w", err)
	}
	ids := ClusterIDs{fsid: storage.ClusterID(fsid)}
	for _, g := range groups.Items {
		ids[g.Status.ClusterID] = storage.ClusterID(g.Status.ClusterID)
	}
	var config corev1.ConfigMap
	if err := api.Get(ctx, client.ObjectKey{Namespace: namespace, Name: manifests.ConfigMap}, &config); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read the cluster map: %w", err)
	}
	aliases, err := manifests.CephCSIAliases([]byte(config.Data[manifests.MapFile]))
	if err != nil {
		return nil, fmt.Errorf("ConfigMap %s: %w", manifests.ConfigMap, err)
	}
	for alias, id := range aliases {
		if ids[id] != "" {
			ids[alias] = ids[id]
		}
	}
	return ids, nil
}

// DescribeVolumes lists the claims of the cluster's PersistentVolumes whose handles match the given predicate. It returns "" if there are
// none.
func DescribeVolumes(ctx context.Context, api client.Reader, namespace, fsid string, in func(volumeid.Handle) bool) (string, error) {
	ids, err := ReadClusterIDs(ctx, api, namespace, fsid)
	if err != nil {
		return "", err
	}
	var list corev1.PersistentVolumeList
	if err := api.List(ctx, &list); err != nil {
		return "", fmt.Errorf("list the volumes: %w", err)
	}
	var claims []string
	for _, v := range list.Items {
		if v.Spec.CSI == nil {
			continue
		}
		driver := v.Spec.CSI.Driver
		if own, isCephCSI := cephcsi.DriverFor(driver); isCephCSI { // its data is in the cluster too
			driver = string(own)
		}
		if handle, ok := ids.HandleOf(driver, v.Spec.CSI.VolumeHandle); !ok || !in(handle) {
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
	return text + plural.List(claims, MaxListedNames), nil
}
