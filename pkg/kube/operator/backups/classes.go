package backups

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func (c *Controller) storageClass(ctx context.Context, name string) (*storagev1.StorageClass, error) {
	if name == "" {
		return nil, fault.New(fault.Precondition, "the claim has no StorageClass, so no claim can be created from its snapshot")
	}
	var class storagev1.StorageClass
	if err := c.Client.Get(ctx, client.ObjectKey{Name: name}, &class); apierrors.IsNotFound(err) {
		return nil, fault.New(fault.Precondition, "there is no StorageClass %s", name)
	} else if err != nil {
		return nil, fmt.Errorf("read the StorageClass %s: %w", name, err)
	}
	return &class, nil
}

func classNameOf(claim *corev1.PersistentVolumeClaim) string {
	if claim.Spec.StorageClassName == nil {
		return ""
	}
	return *claim.Spec.StorageClassName
}

// ensureBackingClass returns a copy of a CephFS class whose volumes are the snapshots themselves. With the class itself, each backup would
// first copy all files. Kubernetes deletes the copy with the original.
func (c *Controller) ensureBackingClass(ctx context.Context, original *storagev1.StorageClass) (string, error) {
	class := &storagev1.StorageClass{
		ObjectMeta: metav1.ObjectMeta{
			Name: "holdfast-backup-" + string(original.UID),
			OwnerReferences: []metav1.OwnerReference{
				{APIVersion: "storage.k8s.io/v1", Kind: "StorageClass", Name: original.Name, UID: original.UID},
			},
		},
		Provisioner: original.Provisioner, Parameters: map[string]string{}, MountOptions: original.MountOptions,
		AllowedTopologies: original.AllowedTopologies, // the binding is immediate, because the volume needs no free capacity
	}
	maps.Copy(class.Parameters, original.Parameters)
	class.Parameters["backingSnapshot"] = "true"
	if err := c.Client.Create(ctx, class); client.IgnoreAlreadyExists(err) != nil {
		return "", fmt.Errorf("create the StorageClass for reading snapshots of %s: %w", original.Name, err)
	}
	return class.Name, nil
}

// snapshotClass chooses the VolumeSnapshotClass for a claim: the named one, else the one with the StorageClass's name, else the driver's
// default, else the first. It skips classes that retain snapshots, because those would never expire in Ceph.
func (c *Controller) snapshotClass(ctx context.Context, named, volumeType string, claim *corev1.PersistentVolumeClaim) (string, error) {
	if volumeType == "" {
		return "", fault.New(fault.Precondition, "the volume is not one of Holdfast's CSI drivers: exclude the claim with spec.selector")
	}
	var list unstructured.UnstructuredList
	list.SetGroupVersionKind(snapshotVersion.WithKind("VolumeSnapshotClassList"))
	if err := c.Client.List(ctx, &list); err != nil {
		return "", fmt.Errorf("list the VolumeSnapshotClasses: %w", err)
	}
	if named != "" && !slices.ContainsFunc(list.Items, func(class unstructured.Unstructured) bool {
		return class.GetName() == named && text(&class, "deletionPolicy") == "Delete"
	}) {
		return "", fault.New(fault.Precondition, "spec.volumeSnapshotClassName: there is no class %s with deletionPolicy Delete", named)
	}
	classes := slices.DeleteFunc(list.Items, func(class unstructured.Unstructured) bool {
		return backup.TypeOf(storage.Driver(text(&class, "driver"))) != volumeType || text(&class, "deletionPolicy") != "Delete"
	})
	if len(classes) == 0 {
		return "", fault.New(fault.Precondition, "the claim's driver has no VolumeSnapshotClass with deletionPolicy Delete: "+
			"apply deploy/csi/%s/snapshotclass.yaml", volumeType)
	}
	rank := func(class unstructured.Unstructured) int {
		return slices.Index([]bool{
			class.GetName() == named, class.GetName() == classNameOf(claim),
			class.GetAnnotations()["snapshot.storage.kubernetes.io/is-default-class"] == "true", true,
		}, true)
	}
	best := slices.MinFunc(classes, func(a, b unstructured.Unstructured) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), strings.Compare(a.GetName(), b.GetName()))
	})
	return best.GetName(), nil
}
