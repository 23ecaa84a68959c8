package devicesets

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	// labelRetainedFor is on a PersistentVolume whose reclaim policy was Delete. Its value is the UUID of the volume's OSD.
	labelRetainedFor = "holdfast.io/retained-for"
	// annotationRetained is on a claim, and names its volume once that is retained.
	annotationRetained = "holdfast.io/retained"
)

// volumeObject returns an unstructured PersistentVolume, which bypasses the cache. The cached ones lack labels and reclaim policies.
func volumeObject(name string) *unstructured.Unstructured {
	volume := &unstructured.Unstructured{}
	volume.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("PersistentVolume"))
	volume.SetName(name)
	return volume
}

// retainVolumes keeps the deletion of an OSD's claims, or of their namespace, from destroying its data.
func (w Owner) retainVolumes(ctx context.Context, o *OSD) error {
	for _, claim := range o.claims() {
		name := claim.Spec.VolumeName
		if name == "" || claim.Annotations[annotationRetained] == name || !claim.DeletionTimestamp.IsZero() {
			continue
		}
		volume := volumeObject(name)
		err := w.API.Get(ctx, client.ObjectKey{Name: name}, volume)
		if policy, _, _ := unstructured.NestedString(volume.Object, "spec", "persistentVolumeReclaimPolicy"); policy == "Delete" {
			err = w.setReclaimPolicy(ctx, name, corev1.PersistentVolumeReclaimRetain, fmt.Sprintf("%q", o.UUID))
		}
		if err == nil {
			err = annotate(ctx, w.API, claim, map[string]string{annotationRetained: name})
		}
		if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("retain the volume %s: %w", name, err)
		}
	}
	return nil
}

// releaseVolumes gives the volumes of a removed OSD their reclaim policy back, also if their claims are gone.
func (w Owner) releaseVolumes(ctx context.Context, o *OSD) error {
	var list unstructured.UnstructuredList
	list.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("PersistentVolumeList"))
	if err := w.API.List(ctx, &list, client.MatchingLabels{labelRetainedFor: o.UUID}); err != nil {
		return fmt.Errorf("list the retained volumes: %w", err)
	}
	for _, volume := range list.Items {
		// An administrator may have bound a released volume to another application's claim.
		claim, _, _ := unstructured.NestedStringMap(volume.Object, "spec", "claimRef")
		if claim["namespace"] != w.Objects.Namespace || !o.ownsClaim(claim["name"]) {
			continue
		}
		if err := w.setReclaimPolicy(ctx, volume.GetName(), corev1.PersistentVolumeReclaimDelete, "null"); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("release the volume %s: %w", volume.GetName(), err)
		}
	}
	return nil
}

func (o *OSD) ownsClaim(name string) bool {
	return name == o.Claim() || name == o.Claim()+dbSuffix || o.DB != nil && name == o.DB.Name
}

// setReclaimPolicy also sets labelRetainedFor to a JSON value.
func (w Owner) setReclaimPolicy(ctx context.Context, volume string, policy corev1.PersistentVolumeReclaimPolicy, label string) error {
	const patch = `{"metadata": {"labels": {%q: %s}}, "spec": {"persistentVolumeReclaimPolicy": %q}}`
	text := fmt.Appendf(nil, patch, labelRetainedFor, label, policy)
	return w.API.Patch(ctx, volumeObject(volume), client.RawPatch(types.MergePatchType, text))
}
