package disruption

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// reconcileStatelessBudgets allows managers, metadata servers and gateways to be evicted one at a time, since they can restart on another
// node. It returns the nodes whose drain is blocked by these daemons, with the reasons.
func (d *Drains) reconcileStatelessBudgets(
	ctx context.Context, budgets map[string]*policyv1.PodDisruptionBudget,
) (map[string]string, error) {
	var list appsv1.DeploymentList
	if err := d.List(ctx, &list, client.InNamespace(d.Objects.Namespace),
		client.MatchingLabels{pods.LabelCluster: d.Objects.Name}); err != nil {
		return nil, fmt.Errorf("list the daemons: %w", err)
	}
	groups := map[string][]string{} // daemons that can replace each other
	for i := range list.Items {
		o := &list.Items[i]
		group := ""
		switch config.Kind(o.Labels[pods.LabelKind]) {
		case config.Mgr:
			group = "managers"
		case config.MDS:
			if owner := metav1.GetControllerOf(o); owner != nil {
				group = "metadata-" + owner.Name
			}
		case config.RGW:
			group = o.Labels[pods.LabelDaemon] // all of its instances belong to one Deployment
		}
		if group != "" {
			groups[group] = append(groups[group], o.Labels[pods.LabelDaemon])
		}
	}
	waits, kept := map[string]string{}, map[string]bool{}
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		b := d.Objects.OneByOne(group, groups[group])
		kept[b.Name] = true
		if now := budgets[b.Name]; now != nil && now.Status.ObservedGeneration > 0 && now.Status.DisruptionsAllowed == 0 {
			if err := d.findBlockedNodes(ctx, b, waits); err != nil {
				return nil, err
			}
		}
		if err := d.applyBudget(ctx, budgets, b); err != nil {
			return nil, err
		}
	}
	for name, b := range budgets {
		if kept[name] {
			continue
		}
		if err := d.Delete(ctx, b); client.IgnoreNotFound(err) != nil {
			return nil, fmt.Errorf("remove the PodDisruptionBudget %s: %w", name, err)
		}
	}
	return waits, nil
}

// findBlockedNodes records the cordoned nodes that run a daemon whose disruption budget is exhausted.
func (d *Drains) findBlockedNodes(ctx context.Context, b *policyv1.PodDisruptionBudget, waits map[string]string) error {
	if !slices.ContainsFunc(d.Nodes, func(n decide.Node) bool { return n.Cordoned }) {
		return nil
	}
	selector, err := metav1.LabelSelectorAsSelector(b.Spec.Selector)
	if err != nil {
		return fmt.Errorf("read the PodDisruptionBudget %s: %w", b.Name, err)
	}
	var list corev1.PodList
	if err := d.List(ctx, &list, client.InNamespace(b.Namespace), client.MatchingLabelsSelector{Selector: selector}); err != nil {
		return fmt.Errorf("find the pods of %s: %w", b.Name, err)
	}
	for _, n := range d.Nodes {
		for _, p := range list.Items {
			if n.Cordoned && p.Spec.NodeName == n.Name && p.DeletionTimestamp.IsZero() {
				waits[n.Name] = fmt.Sprintf("%s can be evicted once another daemon of the same type is running", p.Labels[pods.LabelDaemon])
			}
		}
	}
	return nil
}

// drainHistory stores the last Event for each node, to avoid repeating it. For each cluster, it also stores when permission to evict was
// last withdrawn from a node.
type drainHistory struct {
	mu       sync.Mutex
	last     map[string]drainEvent
	closedAt map[string]time.Time
}

func (t *drainHistory) lastClosed(cluster string) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.closedAt[cluster]
}

func (t *drainHistory) recordClosed(cluster string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closedAt == nil {
		t.closedAt = map[string]time.Time{}
	}
	t.closedAt[cluster] = now
}

type drainEvent struct {
	reason, text string
	at           time.Time
}

const (
	// repeatEventAfter is the time after which an unchanged Event is repeated, because Events expire.
	repeatEventAfter = 10 * time.Minute
	// updateEventAfter is the time after which an Event with the same reason and a new text is sent. The number of PGs in the text
	// changes constantly.
	updateEventAfter = time.Minute
)

// reportDrains emits Events on cordoned nodes, and returns an error while a drain is in progress.
func (d *Drains) reportDrains(ctx context.Context, hosts []*host, next decide.Drains, now time.Time) error {
	var all []string
	for _, n := range d.Nodes {
		if !n.Cordoned {
			d.drains.forget(n.Name)
			continue
		}
		var reason, text string
		kind := corev1.EventTypeWarning
		i := slices.IndexFunc(hosts, func(h *host) bool { return h.Name == n.Name })
		switch {
		case next.Waits[n.Name] != "":
			reason = "DrainWaits"
			text = fmt.Sprintf("the drain of %s is blocked: %s", n.Name, next.Waits[n.Name])
			if i >= 0 && hosts[i].Needed == next.Waits[n.Name] && (!n.Autoscaled || d.localDaemonOf(hosts[i]) == "") {
				text += ". " + howToForceDrain(hosts[i])
			}
		case i < 0 || !slices.Contains(next.Open, n.Name) || !hosts[i].Runs && !n.Anyway: // nothing to report for an empty node
			continue
		case n.Anyway:
			reason = "DrainAnyway"
			text = fmt.Sprintf(
				"%s may be drained even if Ceph depends on %s, because the node has the annotation %s=%s. Remove the annotation afterwards",
				n.Name, strings.Join(daemonsOf(hosts[i]), ", "), v1alpha1.Drain, v1alpha1.DrainAnyway)
		default:
			kind, reason = corev1.EventTypeNormal, "DrainAllowed"
			text = fmt.Sprintf("%s may be drained: Ceph tolerates the loss of %s", n.Name, strings.Join(daemonsOf(hosts[i]), ", "))
		}
		all = append(all, text)
		if !d.drains.isNew(n.Name, drainEvent{reason, text, now}) {
			continue
		}
		if err := d.Create(ctx, workloads.EventOn(n.Name, kind, reason, "Drain", text, now), workloads.FieldOwner); err != nil {
			return fmt.Errorf("report the drain status of node %s: %w", n.Name, err)
		}
	}
	if all == nil {
		return nil
	}
	return fault.New(fault.Busy, "%s", strings.Join(all, "; "))
}

// howToForceDrain describes the annotation that overrides Ceph's refusal, and its consequence.
func howToForceDrain(h *host) string {
	harm := "may be"
	if h.Refused {
		harm = "is"
	}
	return fmt.Sprintf("If this cannot be resolved, force the drain with: kubectl annotate node %s %s=%s (data %s unavailable while the "+
		"node's daemons are down)", shell.Quote(h.Name), v1alpha1.Drain, v1alpha1.DrainAnyway, harm)
}

// isNew reports whether an Event should be emitted, and records it.
func (t *drainHistory) isNew(node string, now drainEvent) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	last := t.last[node]
	if since := now.at.Sub(last.at); last.reason == now.reason &&
		(since < updateEventAfter || last.text == now.text && since < repeatEventAfter) {
		return false
	}
	if t.last == nil {
		t.last = map[string]drainEvent{}
	}
	t.last[node] = now
	return true
}

func (t *drainHistory) forget(node string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.last, node)
}
