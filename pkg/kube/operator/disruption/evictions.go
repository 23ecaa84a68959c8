package disruption

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// This file maintains the PodDisruptionBudget of a cluster's OSDs and monitors.
//
// There is only one such budget, so that each change is atomic: Kubernetes refuses to evict a pod with two budgets, and evicts any pod
// without one. In a healthy cluster it allows one eviction, because AKS and the autoscalers do not even start to drain a node whose budget
// allows none. During a drain it allows none, and leaves out the daemons of the nodes whose turn it is.

// annotationDrains has the pods.Disruption of each node that is being drained, as JSON.
const annotationDrains = "holdfast.io/drains"

// Budget is the state of a cluster's evictions at one time. It is written at most once.
type Budget struct {
	api     client.Client
	objects pods.Cluster

	stored  *policyv1.PodDisruptionBudget
	drains  map[string]pods.Disruption
	unknown document.Unknown // of drains
	pods    []corev1.Pod
	// Others has the cluster's remaining budgets, by name.
	Others map[string]*policyv1.PodDisruptionBudget
}

// BudgetHost is the wanted state of a node.
type BudgetHost struct {
	pods.Disruption

	Node    string
	Daemons []string // those that Ceph depends on, such as "osd.1"
}

// ReadBudget reads the budget, and then the pods. The client must not cache either.
func ReadBudget(ctx context.Context, api client.Client, objects pods.Cluster) (*Budget, error) {
	b := &Budget{api: api, objects: objects, drains: map[string]pods.Disruption{}, Others: map[string]*policyv1.PodDisruptionBudget{}}
	in, ours := client.InNamespace(objects.Namespace), client.MatchingLabels{pods.LabelCluster: objects.Name}
	var budgets policyv1.PodDisruptionBudgetList
	if err := api.List(ctx, &budgets, in, ours); err != nil {
		return nil, fmt.Errorf("list the PodDisruptionBudgets for node drains: %w", err)
	}
	for i := range budgets.Items {
		if one := &budgets.Items[i]; one.Name == objects.StorageBudget(nil, 0).Name {
			b.stored = one
		} else {
			b.Others[one.Name] = one
		}
	}
	if b.stored != nil {
		b.unknown, _ = document.Decode([]byte(b.stored.Annotations[annotationDrains]), &b.drains) // without it, each drain waits its turn again
	}
	var list corev1.PodList
	if err := api.List(ctx, &list, in, ours); err != nil {
		return nil, fmt.Errorf("list the daemons' pods: %w", err)
	}
	b.pods = slices.DeleteFunc(list.Items, func(p corev1.Pod) bool {
		kind := config.Kind(p.Labels[pods.LabelKind])
		return kind != config.OSD && kind != config.Mon
	})
	return b, nil
}

// DrainOf returns the stored state of a node.
func (b *Budget) DrainOf(node string) pods.Disruption { return b.drains[node] }

// IsDisrupted reports whether a daemon's pod is stopping, is not ready, or has just been admitted for eviction. Ceph may not know that yet.
func (b *Budget) IsDisrupted(name string) bool {
	own := slices.DeleteFunc(slices.Clone(b.pods), func(p corev1.Pod) bool { return p.Labels[pods.LabelDaemon] != name })
	return len(own) > 0 && !slices.ContainsFunc(own, func(p corev1.Pod) bool {
		isAdmitted := false
		if b.stored != nil {
			_, isAdmitted = b.stored.Status.DisruptedPods[p.Name]
		}
		return !isAdmitted && p.DeletionTimestamp.IsZero() && slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
			return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
		})
	})
}

// Write allows the eviction of the open hosts' daemons. If no host is open and allowsOne is true, it allows the eviction of any one daemon.
// Opening a host fails if an eviction has been admitted since Read, because the API server records that in the budget.
func (b *Budget) Write(ctx context.Context, hosts []BudgetHost, allowsOne bool) error {
	var guarded []string
	var options []client.MergeFromOption
	drains, spare := map[string]pods.Disruption{}, 0
	for _, h := range hosts {
		if h.Disruption != (pods.Disruption{}) {
			drains[h.Node] = h.Disruption
		}
		if !h.Open {
			guarded = append(guarded, h.Daemons...)
		} else if !b.drains[h.Node].Open {
			options = []client.MergeFromOption{client.MergeFromWithOptimisticLock{}}
		}
	}
	if allowsOne && !slices.ContainsFunc(hosts, func(h BudgetHost) bool { return h.Open }) {
		spare = 1
	}
	text, err := document.Encode(drains, b.unknown)
	if err != nil {
		return fmt.Errorf("encode the drains: %w", err)
	}
	wanted := b.objects.StorageBudget(guarded, spare)
	wanted.Annotations = map[string]string{annotationDrains: string(text)}
	if err := b.store(ctx, wanted, options); err != nil {
		return fmt.Errorf("update the PodDisruptionBudget %s: %w", wanted.Name, err)
	}
	return nil
}

func (b *Budget) store(ctx context.Context, wanted *policyv1.PodDisruptionBudget, options []client.MergeFromOption) error {
	if b.stored == nil {
		return b.api.Create(ctx, wanted)
	}
	next := b.stored.DeepCopy()
	next.Spec, next.OwnerReferences, next.Annotations = wanted.Spec, wanted.OwnerReferences, map[string]string{}
	maps.Copy(next.Annotations, b.stored.Annotations)
	maps.Copy(next.Annotations, wanted.Annotations)
	if equality.Semantic.DeepEqual(next, b.stored) {
		return nil
	}
	return b.api.Patch(ctx, next, client.MergeFromWithOptions(b.stored, options...))
}

// Close forbids all evictions except on the forced nodes, without Ceph's help. It reports whether that has closed an open node.
func (b *Budget) Close(ctx context.Context, forced []string) (hasClosed bool, err error) {
	if b.stored == nil { // a cluster that has never had a quorum has nothing to protect
		return false, nil
	}
	return b.guardAllBut(ctx, forced)
}

func (b *Budget) guardAllBut(ctx context.Context, forced []string) (hasClosed bool, err error) {
	daemons := map[string][]string{}
	for node := range b.drains {
		daemons[node] = nil
	}
	for _, p := range b.pods {
		daemons[p.Spec.NodeName] = append(daemons[p.Spec.NodeName], p.Labels[pods.LabelDaemon])
	}
	var hosts []BudgetHost
	for node, names := range daemons {
		h := BudgetHost{Disruption: b.drains[node], Node: node, Daemons: names}
		h.Open = slices.Contains(forced, node)
		hosts, hasClosed = append(hosts, h), hasClosed || b.drains[node].Open && !h.Open
	}
	return hasClosed, b.Write(ctx, hosts, false)
}

// WithdrawSpare forbids the one eviction of a healthy cluster, for a caller that cannot check the health. Running drains continue.
func WithdrawSpare(ctx context.Context, api client.Client, objects pods.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	b, err := ReadBudget(ctx, api, objects)
	if err != nil {
		return err
	}
	_, err = b.Close(ctx, b.openNodes())
	return err
}

func (b *Budget) openNodes() []string {
	return slices.DeleteFunc(slices.Collect(maps.Keys(b.drains)), func(node string) bool { return !b.drains[node].Open })
}

// HasDaemons reports whether a node runs an OSD or a monitor.
func (b *Budget) HasDaemons(node string) bool {
	return slices.ContainsFunc(b.pods, func(p corev1.Pod) bool { return p.Spec.NodeName == node })
}
