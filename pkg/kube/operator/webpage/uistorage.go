package webpage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// bucketsTimeout is the timeout for listing buckets. It keeps a hung gateway from making the volumes look outdated.
const bucketsTimeout = 6 * time.Second

// readStorage lists volumes, snapshots and classes from Kubernetes' objects, and buckets from the gateways. An operator with the
// permissions of an older deploy/operator.yaml shows only the parts that it may read, and warns in the cluster's status.
func (s *uiSources) readStorage(ctx context.Context) (all model.Storage, err error) {
	cluster := s.current()
	ids, err := observe.ReadClusterIDs(ctx, s.Client, s.Namespace, cluster.id.FSID)
	if err != nil {
		return all, err
	}
	if all.Volumes, err = s.listVolumes(ctx, ids); err != nil {
		return all, err
	}
	var snapshotsErr, classesErr error
	all.Snapshots, snapshotsErr = s.listSnapshots(ctx, ids, all.Volumes)
	all.Classes, classesErr = s.listClasses(ctx, ids)
	var missing []string
	for _, err := range []error{snapshotsErr, classesErr} {
		if apierrors.IsForbidden(err) {
			missing = []string{"the web page cannot show snapshots or StorageClasses, because the operator lacks permission to list them: " +
				"apply deploy/operator.yaml"}
		} else if err != nil {
			return all, err
		}
	}
	s.ui.warnings.Set("spec.dashboard.enabled: ", missing)
	if all.Shares, err = s.Data.Shares(ctx); err != nil {
		all.SharesError = err.Error()
	}
	if all.Buckets, err = s.listBuckets(ctx, cluster); err != nil {
		all.BucketsError = err.Error()
	}
	return all, nil
}

func (s *uiSources) listVolumes(ctx context.Context, ids observe.ClusterIDs) (list []model.Volume, err error) {
	var volumes corev1.PersistentVolumeList
	var attachments storagev1.VolumeAttachmentList
	if err := cmp.Or(s.List(ctx, &volumes), s.List(ctx, &attachments)); err != nil {
		return nil, fmt.Errorf("list the volumes: %w", err)
	}
	nodes := map[string][]string{}
	for _, a := range attachments.Items {
		if name := a.Spec.Source.PersistentVolumeName; name != nil && a.Status.Attached {
			nodes[*name] = append(nodes[*name], a.Spec.NodeName)
		}
	}
	for _, v := range volumes.Items {
		if v.Spec.CSI == nil {
			continue
		}
		if _, ok := ids.HandleOf(v.Spec.CSI.Driver, v.Spec.CSI.VolumeHandle); !ok {
			continue
		}
		shown := model.Volume{
			ID: v.Spec.CSI.VolumeHandle, Name: v.Name, Shared: v.Spec.CSI.Driver == string(storage.CephFS),
			Size: storage.Bytes(v.Spec.Capacity.Storage().Value()), Mounts: slices.Sorted(slices.Values(nodes[v.Name])),
		}
		if claim := v.Spec.ClaimRef; claim != nil {
			shown.Claim = claim.Namespace + "/" + claim.Name
		}
		list = append(list, shown)
	}
	slices.SortFunc(list, func(a, b model.Volume) int {
		return cmp.Or(cmp.Compare(a.Claim, b.Claim), cmp.Compare(a.Name, b.Name))
	})
	return list, nil
}

// listSnapshots reads VolumeSnapshotContents, so that the operator needs no access to the users' namespaces.
func (s *uiSources) listSnapshots(ctx context.Context, ids observe.ClusterIDs, volumes []model.Volume) ([]model.Snapshot, error) {
	var contents unstructured.UnstructuredList
	contents.SetGroupVersionKind(schema.GroupVersionKind{Group: "snapshot.storage.k8s.io", Version: "v1", Kind: "VolumeSnapshotContentList"})
	if err := s.List(ctx, &contents); err != nil && !conditions.IsMissing(err) {
		return nil, fmt.Errorf("list the snapshots: %w", err)
	}
	names := map[string]string{}
	for _, v := range volumes {
		names[v.ID] = cmp.Or(v.Claim, v.Name)
	}
	var list []model.Snapshot
	for _, content := range contents.Items {
		text := func(path ...string) string {
			value, _, _ := unstructured.NestedString(content.Object, path...)
			return value
		}
		source := text("spec", "source", "volumeHandle") // "" for an imported snapshot
		_, isOfCluster := ids.HandleOf(text("spec", "driver"), cmp.Or(source, text("status", "snapshotHandle")))
		if ready, _, _ := unstructured.NestedBool(content.Object, "status", "readyToUse"); !ready || !isOfCluster {
			continue
		}
		size, _, _ := unstructured.NestedInt64(content.Object, "status", "restoreSize")
		created, _, _ := unstructured.NestedInt64(content.Object, "status", "creationTime")
		list = append(list, model.Snapshot{
			Name:   text("spec", "volumeSnapshotRef", "namespace") + "/" + text("spec", "volumeSnapshotRef", "name"),
			Volume: cmp.Or(names[source], source), Size: storage.Bytes(size), Created: time.Unix(0, created),
		})
	}
	return list, nil
}

// listClasses lists the StorageClasses, starting with those for RBD, because the page's example claim uses the first class.
func (s *uiSources) listClasses(ctx context.Context, ids observe.ClusterIDs) (names []string, err error) {
	var classes storagev1.StorageClassList
	if err := s.List(ctx, &classes); err != nil {
		return nil, fmt.Errorf("list the StorageClasses: %w", err)
	}
	for _, driver := range []storage.Driver{storage.RBD, storage.CephFS} {
		for _, class := range classes.Items {
			if class.Provisioner == string(driver) && ids.Serves(&class) {
				names = append(names, class.Name)
			}
		}
	}
	return names, nil
}

func (s *uiSources) listBuckets(ctx context.Context, cluster *uiCluster) (list []model.Bucket, err error) {
	ctx, cancel := context.WithTimeout(ctx, bucketsTimeout)
	defer cancel()
	var stores v1alpha1.CephObjectStoreList
	if err := s.List(ctx, &stores, client.InNamespace(cluster.object.Namespace)); err != nil || len(stores.Items) == 0 {
		return nil, err
	}
	connection, err := s.connectCeph(ctx, cluster)
	if err != nil {
		return nil, err
	}
	var failures []error
	for i := range stores.Items {
		var buckets []s3.Bucket
		api, err := s.Data.OpenStore(ctx, connection, cluster.objects, cluster.id, &stores.Items[i])
		if err == nil {
			buckets, err = api.Buckets(ctx, "")
			api.Close()
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("CephObjectStore %s: %w", stores.Items[i].Name, err))
		}
		for _, b := range buckets {
			list = append(list, model.Bucket{Name: b.Name, Size: b.Bytes, Objects: b.Objects})
		}
	}
	slices.SortFunc(list, func(a, b model.Bucket) int { return cmp.Compare(a.Name, b.Name) })
	return list, errors.Join(failures...)
}
