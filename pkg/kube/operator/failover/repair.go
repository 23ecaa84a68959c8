package failover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

const (
	// A volume is repaired at most maxAttempts times in attemptsPeriod, on any node.
	maxAttempts    = 3
	attemptsPeriod = time.Hour
	// maxRepair limits how long a node gets no new pods because of one mount.
	maxRepair = 5 * time.Minute
)

// repairer restarts the pods of broken mounts, one mount of a node at a time. kubelet stages a volume again only after all of its pods have
// left the node, so a taint keeps their replacements away until then.
type repairer struct {
	attempts map[string][]time.Time // by handle
	running  map[string]repair      // by node
}

type repair struct {
	handle  string
	started time.Time
}

// run takes the broken mounts of a node, and sets why each of them is not being repaired.
func (r *repairer) run(ctx context.Context, w *Watcher, n *corev1.Node, broken []*mount) error {
	if r.running == nil {
		r.attempts, r.running = map[string][]time.Time{}, map[string]repair{}
	}
	now := r.running[n.Name]
	i := slices.IndexFunc(broken, func(m *mount) bool { return m.Volume == now.handle })
	if i >= 0 && time.Since(now.started) >= maxRepair { // a second attempt would taint the node again
		r.attempts[now.handle], i = slices.Repeat([]time.Time{time.Now()}, maxAttempts), -1
	}
	if i < 0 {
		delete(r.running, n.Name)
		if taintOf(n, v1alpha1.TaintRepair) != nil { // waiting pods get a turn before the next repair
			return w.endRepair(ctx, n)
		}
	}
	for at, m := range broken {
		if at != i {
			m.obstacle = r.whyNot(ctx, w.API, m)
		}
	}
	if i < 0 {
		if i = slices.IndexFunc(broken, func(m *mount) bool { return m.obstacle == "" && m.volume != nil }); i < 0 {
			return nil
		}
		m := broken[i]
		if err := w.setTaint(ctx, n.Name, v1alpha1.TaintRepair, true,
			warning("RepairingMount", "%s gets no new pods until it has released the broken mount of %s", n.Name, m.volume)); err != nil {
			return err
		}
		r.running[n.Name], r.attempts[m.Volume] = repair{m.Volume, time.Now()}, append(r.attempts[m.Volume], time.Now())
	}
	return evictPods(ctx, w, broken[i])
}

func (w *Watcher) endRepair(ctx context.Context, n *corev1.Node) error {
	return w.setTaint(ctx, n.Name, v1alpha1.TaintRepair, false,
		workloads.Event{Type: corev1.EventTypeNormal, Reason: "InService", Text: n.Name + " can run new pods again"})
}

// endOverdueRepair does not need Ceph, whose own pods may be waiting for the node.
func (w *Watcher) endOverdueRepair(ctx context.Context, n *corev1.Node) error {
	if t := taintOf(n, v1alpha1.TaintRepair); t != nil && (t.TimeAdded == nil || time.Since(t.TimeAdded.Time).Abs() > maxRepair) {
		return w.endRepair(ctx, n)
	}
	return nil
}

// whyNot returns why not all pods of a mount can be evicted, or "".
func (r *repairer) whyNot(ctx context.Context, api client.Client, m *mount) string {
	if m.volume == nil {
		return ""
	}
	recent := slices.DeleteFunc(r.attempts[m.Volume], func(t time.Time) bool { return time.Since(t) > attemptsPeriod })
	r.attempts[m.Volume] = recent
	if len(recent) >= maxAttempts {
		return "restarts have not helped"
	}
	for _, p := range m.volume.pods {
		if why := p.whyNotReplaceable(); why != "" {
			return fmt.Sprintf("pod %s is not restarted, because %s", p.Name, why)
		}
	}
	for _, p := range m.volume.pods {
		if err := evict(ctx, api, p, metav1.DryRunAll); err != nil {
			return err.Error()
		}
	}
	return ""
}

// evictPods is repeated until the mount is gone, because a budget may allow only one pod at a time.
func evictPods(ctx context.Context, w *Watcher, m *mount) (failed error) {
	if m.volume == nil {
		return nil
	}
	for _, p := range m.volume.pods {
		if !p.DeletionTimestamp.IsZero() || p.whyNotReplaceable() != "" {
			continue
		}
		if err := evict(ctx, w.API, p); err != nil {
			m.obstacle, failed = err.Error(), errors.Join(failed, err)
			continue
		}
		w.emit(ctx, warning("RepairingMount", "pod %s was evicted, so that its PVC %s is mounted again", p.Name, m.volume.claim.Name),
			p.reference(), m.volume.claim)
	}
	return failed
}

func evict(ctx context.Context, api client.Client, p *pod, dryRun ...string) error {
	options := &metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &p.UID}, DryRun: dryRun}
	switch err := api.SubResource("eviction").Create(ctx, p.Pod, &policyv1.Eviction{DeleteOptions: options}); {
	case apierrors.IsTooManyRequests(err):
		return fmt.Errorf("a PodDisruptionBudget does not allow the eviction of pod %s", p.Name)
	case client.IgnoreNotFound(err) != nil:
		return fmt.Errorf("evict pod %s: %w", p.Name, err)
	}
	return nil
}
