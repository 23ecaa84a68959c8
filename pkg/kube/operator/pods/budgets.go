package pods

import (
	"slices"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Annotations of the budgets of hosts.
const (
	// AnnotationSince records when eviction of the host's daemons was last allowed.
	AnnotationSince = "holdfast.io/drained-since"
	// AnnotationStopped records when a drain stopped the host's OSDs.
	AnnotationStopped = "holdfast.io/stopped-since"
)

// HostBudget returns the name of the budget for the daemons that store data on a node. The operator replaces these by StorageBudget.
func HostBudget(cluster, node string) string { return cluster + "-host-" + NodeKey(node) }

// Disruption is the eviction state of a host.
type Disruption struct {
	Open           bool
	Since, Stopped time.Time // see the fields of the same names in decide.Host
}

// Host returns the budget that allows evicting either all or none of a host's daemons (such as "osd.1"). The budget selects the same pods
// in both cases.
func (c Cluster) Host(node string, daemons []string, d Disruption) *policyv1.PodDisruptionBudget {
	b := c.budget(HostBudget(c.Name, node), daemons, *Most(d.Open))
	// A pod that is not ready may still be needed: its probe may be late, or the quorum lost for a few seconds.
	b.Spec.UnhealthyPodEvictionPolicy = new(policyv1.IfHealthyBudget)
	b.Annotations = map[string]string{AnnotationNode: node}
	for name, at := range map[string]time.Time{AnnotationSince: d.Since, AnnotationStopped: d.Stopped} {
		if !at.IsZero() {
			b.Annotations[name] = at.UTC().Format(time.RFC3339)
		}
	}
	return b
}

// Most returns how many of a host's daemons may be evicted at once: all if open is true, and otherwise none.
func Most(open bool) *intstr.IntOrString {
	if open {
		return new(intstr.FromString("100%"))
	}
	return new(intstr.FromInt32(0))
}

// HostDisruption reads the budget of a host.
func HostDisruption(b *policyv1.PodDisruptionBudget) Disruption {
	since, _ := time.Parse(time.RFC3339, b.Annotations[AnnotationSince]) // an unparsable time counts as unset
	stopped, _ := time.Parse(time.RFC3339, b.Annotations[AnnotationStopped])
	return Disruption{
		Open: b.Spec.MaxUnavailable != nil && *b.Spec.MaxUnavailable != intstr.FromInt32(0), Since: since, Stopped: stopped,
	}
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
