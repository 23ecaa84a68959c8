package pods

import (
	"slices"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Disruption is the eviction state of a host.
type Disruption struct {
	Open           bool
	Since, Stopped time.Time // see the fields of the same names in decide.Host
}

// StorageBudget returns the budget of the given OSDs and monitors, of which spare may be unavailable. It uses minAvailable, because
// maxUnavailable does not count a daemon that has no pod at the moment.
func (c Cluster) StorageBudget(daemons []string, spare int) *policyv1.PodDisruptionBudget {
	daemons = slices.Compact(slices.Sorted(slices.Values(daemons)))
	least := intstr.FromInt(max(0, len(daemons)-spare))
	if len(daemons) == 0 {
		daemons = []string{"none"} // a selector needs a value
	}
	b := c.budget(c.Name+"-storage", daemons, least)
	b.Spec.MinAvailable, b.Spec.MaxUnavailable, b.Spec.UnhealthyPodEvictionPolicy = &least, nil, new(policyv1.IfHealthyBudget)
	return b
}

// OneByOne returns a budget for daemons that can run on any node. It allows one eviction at a time.
func (c Cluster) OneByOne(name string, daemons []string) *policyv1.PodDisruptionBudget {
	return c.budget(c.Name+"-"+name, daemons, intstr.FromInt32(1))
}

func (c Cluster) budget(name string, daemons []string, most intstr.IntOrString) *policyv1.PodDisruptionBudget {
	daemons = slices.Clone(daemons)
	slices.Sort(daemons)
	return &policyv1.PodDisruptionBudget{
		TypeMeta:   metav1.TypeMeta{APIVersion: "policy/v1", Kind: "PodDisruptionBudget"},
		ObjectMeta: c.meta(name, map[string]string{LabelCluster: c.Name}),
		Spec: policyv1.PodDisruptionBudgetSpec{
			MaxUnavailable: &most, UnhealthyPodEvictionPolicy: new(policyv1.AlwaysAllow),
			Selector: &metav1.LabelSelector{
				MatchLabels:      map[string]string{LabelCluster: c.Name},
				MatchExpressions: []metav1.LabelSelectorRequirement{{Key: LabelDaemon, Operator: metav1.LabelSelectorOpIn, Values: daemons}},
			},
		},
	}
}
