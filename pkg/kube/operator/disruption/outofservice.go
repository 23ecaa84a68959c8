package disruption

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// outOfServiceMarker taints dead nodes as out of service. Kubernetes then deletes their pods and detaches their volumes. Before another
// node gets a volume, the CSI controller fences the dead node's Ceph clients. Fencing makes the taint safe even if the node is actually
// alive, so a node is only tainted if all its volumes can be fenced.
type outOfServiceMarker struct {
	*Controller
	ceph.Cluster

	observed    observe.Observation
	monitors    []daemon.Monitor
	gracePeriod time.Duration
}

// UntaintReturnedNodes removes the operator's taint from nodes that are ready again, regardless of the cluster's state.
func (c *Controller) UntaintReturnedNodes(ctx context.Context) error {
	nodes, err := observe.Members(ctx, c.Client, nil)
	if err != nil {
		return err
	}
	now := time.Now()
	for _, name := range decide.NextMarks(nodes, 0, now).Lift {
		if err := c.setOutOfService(ctx, name, false, name+" has recovered: it can run pods and attach volumes again", now); err != nil {
			return err
		}
	}
	return nil
}

// TaintDeadNodes taints dead nodes as out of service if the CephCluster enables that. It returns the reasons why any dead nodes were not
// tainted, or "".
func (c *Controller) TaintDeadNodes(
	ctx context.Context, cluster *v1alpha1.CephCluster, described daemon.Cluster, id identity.Identity, seen observe.Observation,
) (string, error) {
	after, now := cluster.Spec.DisruptionManagement.OutOfServiceAfter(), time.Now()
	nodes, err := observe.Members(ctx, c.Client, nil)
	if err != nil {
		return "", err
	}
	name := client.ObjectKeyFromObject(cluster)
	silent := slices.DeleteFunc(nodes, func(m decide.Member) bool { return m.Taken || !m.Silent(after, now) })
	if len(silent) == 0 || !seen.HasQuorum() { // fencing needs Ceph
		c.Jobs.Forget("dead nodes of " + name.Name)
		return "", nil
	}
	to, as, err := id.Admin(described.Endpoints())
	if err != nil {
		return "", err
	}
	err = c.Jobs.Do("dead nodes of "+name.Name, fmt.Sprint(after, silent, seen.DownOSDs(), seen.Status.Quorum),
		func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, observe.CephTimeout)
			defer cancel()
			reached, err := c.Dialer.Dial(ctx, to, as)
			if err != nil {
				return err
			}
			return (&outOfServiceMarker{
				Controller: c, Cluster: reached, observed: seen, monitors: described.Monitors, gracePeriod: after,
			}).reconcile(ctx, time.Now())
		}, func() { c.Observer.Notify(c.Jobs.Lifetime, name) })
	if err != nil {
		return err.Error(), nil
	}
	return "", nil
}

// reconcile taints dead nodes. If some dead nodes must keep their volumes, it returns an error that lists those nodes with the reasons.
func (u *outOfServiceMarker) reconcile(ctx context.Context, now time.Time) error {
	var attached storagev1.VolumeAttachmentList
	if err := u.List(ctx, &attached); err != nil {
		return fmt.Errorf("list the VolumeAttachments: %w", err)
	}
	all, err := observe.Members(ctx, u.Client, func(n *corev1.Node, m *decide.Member) (err error) {
		if !m.Silent(u.gracePeriod, now) || m.Taken {
			return nil
		}
		if m.Lives = u.observed.LiveDaemon(n.Name, u.monitors); m.Lives == "" && u.SignOfLife != nil {
			m.Lives = u.SignOfLife(n.Name)
		}
		m.Volumes, m.Keeps, err = u.checkAttachments(ctx, n, attached.Items)
		return err
	})
	if err != nil {
		return err
	}
	next := decide.NextMarks(all, u.gracePeriod, now)
	for _, name := range next.Set {
		text := fmt.Sprintf(
			"%s has not been ready for %s: its pods and volumes are being moved to other nodes, and Ceph no longer accepts writes from it",
			name, u.gracePeriod)
		if err := u.setOutOfService(ctx, name, true, text, now); err != nil {
			return err
		}
	}
	var waits []string
	for _, name := range slices.Sorted(maps.Keys(next.Waits)) {
		waits = append(waits, fmt.Sprintf("%s is not ready, but its volumes stay attached: %s", name, next.Waits[name]))
	}
	return conditions.Busy(strings.Join(waits, "; "))
}

// checkAttachments counts a node's attached volumes, and returns why one of them cannot be fenced, or "".
func (u *outOfServiceMarker) checkAttachments(
	ctx context.Context, n *corev1.Node, attached []storagev1.VolumeAttachment,
) (volumes int, reason string, err error) {
	used := map[string]bool{}
	for _, name := range n.Status.VolumesInUse {
		used[string(name)] = true
	}
	known := map[string]bool{}
	for _, a := range attached {
		if a.Spec.NodeName != n.Name {
			continue
		}
		volumes++
		if a.Spec.Source.PersistentVolumeName == nil {
			return volumes, fmt.Sprintf("the node has a volume of the driver %s, which is not managed by Holdfast", a.Spec.Attacher), nil
		}
		var v corev1.PersistentVolume
		name := *a.Spec.Source.PersistentVolumeName
		err := u.Get(ctx, client.ObjectKey{Name: name}, &v)
		if client.IgnoreNotFound(err) != nil {
			return volumes, "", fmt.Errorf("read the volume %s: %w", name, err)
		}
		if err != nil || v.Spec.CSI == nil {
			return volumes, fmt.Sprintf("the driver of volume %s is unknown", name), nil
		}
		if driver := storage.Driver(v.Spec.CSI.Driver); driver != storage.RBD && driver != storage.CephFS {
			return volumes, fmt.Sprintf("the node's volume %s is managed by the driver %s, which might not fence the node", name, driver), nil
		}
		listed := observe.AttachedPrefix + v.Spec.CSI.Driver + "^" + v.Spec.CSI.VolumeHandle
		known[listed] = true
		if reason, err := u.whyNotFenceable(ctx, n.Name, v.Spec.CSI.VolumeHandle, used[listed]); err != nil || reason != "" {
			return volumes, fmt.Sprintf("its volume %s %s", name, reason), err
		}
	}
	for _, one := range n.Status.VolumesAttached { // including volumes of in-tree plugins
		used[string(one.Name)] = true
	}
	for _, name := range slices.Sorted(maps.Keys(used)) {
		if !known[name] {
			return max(volumes, 1), fmt.Sprintf("the node has the volume %s, which is not managed by Holdfast or is no longer known", name), nil
		}
	}
	return volumes, "", nil
}

// whyNotFenceable returns why a node's clients for a volume cannot be fenced, or "". A node records its clients before it writes to a
// volume.
func (u *outOfServiceMarker) whyNotFenceable(ctx context.Context, node, handle string, used bool) (string, error) {
	note, err := fence.Notes(u.Cluster, "").Read(ctx, fence.Name(fence.NodeOf(node), handle))
	switch {
	case errors.Is(err, fault.Precondition):
		return err.Error(), nil
	case err != nil:
		return "", fmt.Errorf("read the Ceph clients that node %s uses for a volume: %w", node, err)
	}
	return fence.WhyNotFenceable(note, used), nil
}

// setOutOfService sets or removes the taint, and emits an Event with the reason. If the node was modified concurrently, it returns a
// conflict error, which causes a retry.
func (c *Controller) setOutOfService(ctx context.Context, name string, out bool, cause string, now time.Time) error {
	var n corev1.Node
	if err := c.Get(ctx, client.ObjectKey{Name: name}, &n); err != nil {
		return client.IgnoreNotFound(err)
	}
	if out && slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	}) {
		return nil // the node has become ready in the meantime
	}
	before := n.DeepCopy()
	n.Spec.Taints = slices.DeleteFunc(n.Spec.Taints, func(t corev1.Taint) bool {
		return t.Key == corev1.TaintNodeOutOfService && t.Value == observe.OperatorTaintValue
	})
	reason, kind := "InService", corev1.EventTypeNormal
	if out {
		n.Spec.Taints = append(n.Spec.Taints, corev1.Taint{
			Key: corev1.TaintNodeOutOfService, Value: observe.OperatorTaintValue, Effect: corev1.TaintEffectNoExecute,
		})
		reason, kind = "OutOfService", corev1.EventTypeWarning
	}
	if err := c.Patch(ctx, &n, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}), workloads.FieldOwner); err != nil {
		return fmt.Errorf("change the taint %s of node %s: %w", corev1.TaintNodeOutOfService, name, err)
	}
	c.Log.Info("changed a node's out-of-service taint", "node", name, "out", out)
	if err := c.Create(ctx, workloads.EventOn(name, kind, reason, "Taint", cause, now), workloads.FieldOwner); err != nil {
		return fmt.Errorf("report the taint of node %s: %w", name, err)
	}
	return nil
}
