package observe

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// NodeChanged reports whether a node update matters to clusters. Kubelets update their nodes constantly.
func NodeChanged(e event.UpdateEvent) bool {
	before, is := e.ObjectOld.(*corev1.Node)
	now, too := e.ObjectNew.(*corev1.Node)
	return !is || !too || nodeOf(before, v1alpha1.Placement{}) != nodeOf(now, v1alpha1.Placement{}) ||
		!maps.Equal(before.Labels, now.Labels) || !equality.Semantic.DeepEqual(before.Spec.Taints, now.Spec.Taints) ||
		!slices.Equal(addressesOf(before), addressesOf(now))
}

func nodeOf(n *corev1.Node, placement v1alpha1.Placement) decide.Node {
	node := decide.Node{
		Name: n.Name, Zone: n.Labels[corev1.LabelTopologyZone], Not: whyUnschedulable(n, placement.Tolerations),
		Cordoned:   n.Spec.Unschedulable || slices.ContainsFunc(n.Spec.Taints, isDrainTaint),
		Autoscaled: slices.ContainsFunc(n.Spec.Taints, isDrainTaint),
		Anyway:     n.Annotations[v1alpha1.Drain] == v1alpha1.DrainAnyway,
	}
	if i := slices.IndexFunc(n.Status.Addresses, func(a corev1.NodeAddress) bool { return a.Type == corev1.NodeInternalIP }); i >= 0 {
		node.Address = n.Status.Addresses[i].Address
	}
	if i := slices.IndexFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool { return c.Type == corev1.NodeReady }); i >= 0 {
		node.Ready, node.Since = n.Status.Conditions[i].Status == corev1.ConditionTrue, n.Status.Conditions[i].LastTransitionTime.Time
	}
	matches, score, err := matchAffinity(n, placement.NodeAffinity)
	node.Preference = score
	node.Reserved = !matches || slices.ContainsFunc(n.Spec.Taints, func(taint corev1.Taint) bool {
		return blocks(taint, placement.Tolerations) && !IsLifecycleTaint(taint)
	})
	switch {
	case err != nil: // do not set Excluded: a typo must not move a monitor
		node.Not = "cannot be checked against the nodeAffinity of spec.placement: " + err.Error()
	case cmp.Or(n.Labels[corev1.LabelOSStable], "linux") != "linux":
		node.Not, node.Excluded = "does not run Linux", true
	case !matches:
		node.Not, node.Excluded = "does not match the nodeAffinity of spec.placement", true
	}
	return node
}

// matchAffinity reports whether a node meets the required terms, and sums the weights of the preferred terms that it meets.
func matchAffinity(n *corev1.Node, affinity *corev1.NodeAffinity) (matches bool, score int64, err error) {
	if affinity == nil {
		return true, 0, nil
	}
	preferred, err := nodeaffinity.NewPreferredSchedulingTerms(affinity.PreferredDuringSchedulingIgnoredDuringExecution)
	if err != nil {
		return false, 0, err
	}
	if affinity.RequiredDuringSchedulingIgnoredDuringExecution == nil {
		return true, preferred.Score(n), nil
	}
	required, err := nodeaffinity.NewNodeSelector(affinity.RequiredDuringSchedulingIgnoredDuringExecution)
	if err != nil {
		return false, 0, err
	}
	return required.Match(n), preferred.Score(n), nil
}

// whyUnschedulable returns why a node cannot run new daemons, or "".
func whyUnschedulable(n *corev1.Node, tolerations []corev1.Toleration) string {
	if n.Spec.Unschedulable {
		return "is cordoned"
	}
	for _, taint := range n.Spec.Taints {
		if !blocks(taint, tolerations) {
			continue
		}
		if IsLifecycleTaint(taint) {
			return "has the taint " + taint.Key
		}
		return "has the taint " + taint.Key + ", which spec.placement does not tolerate"
	}
	for _, condition := range n.Status.Conditions {
		if condition.Type == corev1.NodeReady && condition.Status == corev1.ConditionTrue {
			return ""
		}
	}
	return "is not ready"
}

func blocks(taint corev1.Taint, tolerations []corev1.Toleration) bool {
	return taint.Effect != corev1.TaintEffectPreferNoSchedule && !Tolerates(tolerations, taint)
}

// Tolerates compares a taint with tolerations as the scheduler does.
func Tolerates(tolerations []corev1.Toleration, taint corev1.Taint) bool {
	return scheduling.TolerationsTolerateTaint(logr.Discard(), tolerations, &taint, true)
}

// isDrainTaint reports whether an autoscaler is about to drain a node. Autoscalers set a taint instead of a cordon.
func isDrainTaint(taint corev1.Taint) bool {
	return slices.Contains([]string{"karpenter.sh/disrupted", "karpenter.sh/disruption", "ToBeDeletedByClusterAutoscaler"}, taint.Key)
}

// IsLifecycleTaint reports whether a taint is one that Kubernetes, an autoscaler or the operator sets on a node that is unhealthy or
// about to be drained.
func IsLifecycleTaint(taint corev1.Taint) bool {
	return slices.ContainsFunc([]string{
		"node.kubernetes.io/", "node.cloudprovider.kubernetes.io/", "ToBeDeletedByClusterAutoscaler", "karpenter.sh/",
		v1alpha1.TaintFailover, v1alpha1.TaintRepair,
	}, func(prefix string) bool { return strings.HasPrefix(taint.Key, prefix) })
}

// addressesOf returns the addresses that a monitor could have on a node. Kubernetes knows only the node's primary addresses.
func addressesOf(n *corev1.Node) []string {
	list := []string{n.Annotations[v1alpha1.MonitorIP]}
	for _, a := range n.Status.Addresses {
		list = append(list, a.Address)
	}
	return list
}

// withMonitorAddress sets a node's address in the public network, or records why the node cannot run a new monitor.
func withMonitorAddress(node decide.Node, n *corev1.Node, public daemon.Ranges) decide.Node {
	if node.Address = public.Pick(addressesOf(n)...); node.Address == "" {
		node.Not = cmp.Or(node.Not, fmt.Sprintf("has no known address in %s (set it with `kubectl annotate node %s %s=ADDRESS`)",
			public, shell.Quote(n.Name), v1alpha1.MonitorIP))
	}
	return node
}

// OperatorTaintValue is the value of out-of-service taints that the operator has set. Kubernetes only checks the key.
const OperatorTaintValue = "holdfast"

// NodesFor returns all nodes, each with the reason why it cannot get a new daemon of this kind. The operator chooses the nodes of monitors
// and OSDs, so it evaluates taints and node affinity in place of the scheduler.
func NodesFor(ctx context.Context, api client.Reader, spec v1alpha1.CephClusterSpec, kind config.Kind) ([]decide.Node, error) {
	var list corev1.NodeList
	if err := api.List(ctx, &list); err != nil {
		return nil, fmt.Errorf("list the nodes: %w", err)
	}
	placement := pods.SettingsOf(spec)[string(kind)].Placement
	nodes := make([]decide.Node, 0, len(list.Items))
	public, err := daemon.ParseRanges(spec.Network.Ranges().Public)
	if err != nil {
		return nil, fmt.Errorf("spec.network.addressRanges.public: %w", err)
	}
	for i := range list.Items {
		node := nodeOf(&list.Items[i], placement)
		if kind == config.Mon && len(public) > 0 {
			node = withMonitorAddress(node, &list.Items[i], public)
		}
		nodes = append(nodes, node)
	}
	slices.SortFunc(nodes, func(a, b decide.Node) int { return strings.Compare(a.Name, b.Name) }) // the cache returns them unsorted
	return nodes, nil
}

// Nodes returns all nodes, regardless of any placement.
func Nodes(ctx context.Context, api client.Reader) ([]decide.Node, error) {
	return NodesFor(ctx, api, v1alpha1.CephClusterSpec{}, config.OSD)
}

// Members lists the nodes. If a callback is given, it is called to add details to each node.
func Members(ctx context.Context, api client.Reader, look func(*corev1.Node, *decide.Member) error) ([]decide.Member, error) {
	var list corev1.NodeList
	if err := api.List(ctx, &list); err != nil {
		return nil, fmt.Errorf("list the nodes: %w", err)
	}
	all := make([]decide.Member, 0, len(list.Items))
	for i := range list.Items {
		n := &list.Items[i]
		m := decide.Member{Name: n.Name, Since: n.CreationTimestamp.Time}
		for _, condition := range n.Status.Conditions {
			if condition.Type == corev1.NodeReady {
				m.Ready, m.Since = condition.Status == corev1.ConditionTrue, condition.LastTransitionTime.Time
			}
		}
		for _, taint := range n.Spec.Taints {
			m.HasFailedOver = m.HasFailedOver || taint.Key == v1alpha1.TaintFailover
			if taint.Key == corev1.TaintNodeOutOfService {
				m.Taken, m.Ours = true, taint.Value == OperatorTaintValue
			}
		}
		if look != nil {
			if err := look(n, &m); err != nil {
				return nil, err
			}
		}
		all = append(all, m)
	}
	return all, nil
}
