package identity

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// annotationDefaultMatch is on the identity of a cluster that an earlier release has created with the chart's default selector, for as long
// as the spec keeps that selector.
const annotationDefaultMatch = "holdfast.io/default-match"

// TrustDefaultMatch applies spec.DefaultMatch if the cluster has always taken its disks by that selector. Otherwise the chart's
// useAllDevices applies, which requires an approval.
func (id Identity) TrustDefaultMatch(ctx context.Context, api client.Client, spec *v1alpha1.StorageSpec) error {
	switch trusted := id.Secret.Annotations[annotationDefaultMatch]; {
	case trusted == "":
	case spec.Match == "" && spec.DefaultMatch == trusted:
		spec.Match, spec.UseAllDevices = trusted, false
	default:
		before := id.Secret.DeepCopy()
		delete(id.Secret.Annotations, annotationDefaultMatch)
		if err := api.Patch(ctx, id.Secret, client.MergeFrom(before), workloads.FieldOwner); err != nil {
			return fmt.Errorf("record the cluster's selection of disks: %w", err)
		}
	}
	return nil
}
