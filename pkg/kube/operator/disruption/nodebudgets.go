package disruption

import (
	"context"
	"fmt"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// MergeNodeBudgets replaces the budgets of single nodes, which earlier operators created, by the cluster's budget. Running drains continue.
func MergeNodeBudgets(ctx context.Context, api client.Client, objects pods.Cluster) error {
	b, err := ReadBudget(ctx, api, objects)
	if err != nil {
		return err
	}
	var old []*policyv1.PodDisruptionBudget
	for _, one := range b.Others {
		if node := one.Annotations[pods.AnnotationNode]; node != "" {
			old, b.drains[node] = append(old, one), drainIn(one)
		}
	}
	if len(old) > 0 && b.stored == nil { // first, so that no pod is without a budget
		if _, err := b.guardAllBut(ctx, b.openNodes()); err != nil {
			return err
		}
	}
	for _, one := range old {
		if err := api.Delete(ctx, one); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("remove the PodDisruptionBudget %s: %w", one.Name, err)
		}
	}
	return nil
}

func drainIn(b *policyv1.PodDisruptionBudget) pods.Disruption {
	since, _ := time.Parse(time.RFC3339, b.Annotations["holdfast.io/drained-since"]) // an unparsable time counts as unset
	stopped, _ := time.Parse(time.RFC3339, b.Annotations["holdfast.io/stopped-since"])
	isOpen := b.Spec.MaxUnavailable != nil && *b.Spec.MaxUnavailable != intstr.FromInt32(0)
	return pods.Disruption{Open: isOpen, Since: since, Stopped: stopped}
}
