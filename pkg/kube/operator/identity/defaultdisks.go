package identity

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// annotationDefaultMatch is set on the identity of a cluster that was created with the chart's default selector, for as long as the spec
// keeps that selector. The identity outlives the CephCluster, so a recreated CephCluster does not count as a new cluster.
const annotationDefaultMatch = "holdfast.io/default-match"

// TrustDefaultMatch applies spec.DefaultMatch if the cluster has always had that selector. Otherwise the user's selection has probably
// been lost from the chart's values, and the chart's useAllDevices requires an approval, as it does with an older operator.
func (id Identity) TrustDefaultMatch(ctx context.Context, api client.Client, spec *v1alpha1.StorageSpec, isNew bool) error {
	trusted, byDefault := id.Secret.Annotations[annotationDefaultMatch], ""
	if spec.Match == "" {
		byDefault = spec.DefaultMatch
	}
	if trusted != byDefault && (isNew || trusted != "") {
		before := id.Secret.DeepCopy()
		delete(id.Secret.Annotations, annotationDefaultMatch)
		if isNew && byDefault != "" {
			metav1.SetMetaDataAnnotation(&id.Secret.ObjectMeta, annotationDefaultMatch, byDefault)
		}
		if err := api.Patch(ctx, id.Secret, client.MergeFrom(before), workloads.FieldOwner); err != nil {
			return fmt.Errorf("record the cluster's default selection of disks: %w", err)
		}
	}
	if byDefault != "" && id.Secret.Annotations[annotationDefaultMatch] == byDefault {
		spec.Match, spec.UseAllDevices = byDefault, false
	}
	return nil
}
