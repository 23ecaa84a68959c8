package operator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/shell"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
)

// Limits for the work on monitors.
const (
	monitorsTimeout   = time.Minute
	maxMonitorActions = 10 // per reconcile
	// monitorJoinTimeout is how long a new monitor may take to join the quorum. Its node may have to pull the image.
	monitorJoinTimeout = 10 * time.Minute
	// electionTime is the minimum time that a monitor must be out of the quorum before it counts as lost. An election can briefly exclude a
	// monitor, even before the monitor's pod has ever been ready.
	electionTime = 15 * time.Second
)

// quorumAbsences records when this operator first saw each monitor out of the quorum, by FSID and monitor ID.
type quorumAbsences struct {
	mu       sync.Mutex
	outSince map[string]time.Time
}

// recordQuorum clears the recorded absence of each monitor that is in the quorum.
func (a *quorumAbsences) recordQuorum(fsid string, quorum []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, id := range quorum {
		delete(a.outSince, fsid+" "+id)
	}
}

// since returns how long a monitor has been out, counting from the first call.
func (a *quorumAbsences) since(fsid, id string, now time.Time) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.outSince == nil {
		a.outSince = map[string]time.Time{}
	}
	if _, known := a.outSince[fsid+" "+id]; !known {
		a.outSince[fsid+" "+id] = now
	}
	return now.Sub(a.outSince[fsid+" "+id])
}

// monitorReconciler manages a cluster's monitors and the coordinators in their pods.
type monitorReconciler struct {
	*clusterReconciler
	ceph.Cluster

	cluster *v1alpha1.CephCluster
	objects pods.Cluster
	id      identity
	nodes   []fleet.Node
	// addresses are the monitors' IP addresses in the monitor map.
	addresses map[string]string
	// removeVoter removes a monitor's coordinator from the raft cluster.
	removeVoter func(ctx context.Context, id string) error
}

// reconcileMonitors replaces lost monitors and adjusts their number. It describes the work in progress, or returns "".
func (c *clusterReconciler) reconcileMonitors(
	ctx context.Context, cluster *v1alpha1.CephCluster, objects pods.Cluster, described cephd.Cluster, id identity, seen observation,
) (string, error) {
	if !seen.hasQuorum() {
		return "", nil
	}
	nodes, err := c.nodesFor(ctx, cluster.Spec, daemon.Mon)
	if err != nil {
		return "", err
	}
	to, as, err := id.admin(described.Endpoints())
	if err != nil {
		return "", err
	}
	name := client.ObjectKeyFromObject(cluster)
	err = c.jobs.do(c.lifetime, "monitors of "+name.Name, fmt.Sprint(cluster.Generation, nodes, seen.Status.Quorum),
		func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, monitorsTimeout)
			defer cancel()
			reached, err := c.Dialer.Dial(ctx, to, as)
			if err != nil {
				return err
			}
			k := &monitorReconciler{clusterReconciler: c, Cluster: reached, cluster: cluster, objects: objects, id: id, nodes: nodes}
			k.removeVoter = k.removeCoordinator
			described, all, waits, err := k.reconcile(ctx)
			if err != nil {
				return err
			}
			if err := k.reconcileCoordinators(ctx, described, all); err != nil && waits == "" {
				return err
			}
			return busyError(waits)
		}, func() { c.observer.notify(c.lifetime, name) })
	if err != nil {
		return err.Error(), nil
	}
	return "", nil
}

// reconcile executes actions until none is left or an action has to wait. It returns the resulting state.
func (k *monitorReconciler) reconcile(ctx context.Context) (described cephd.Cluster, all []fleet.Monitor, waits string, err error) {
	for range maxMonitorActions {
		if described, all, err = k.readMonitors(ctx); err != nil {
			return described, all, "", err
		}
		act := fleet.NextMonitor(fleet.Monitors{
			Want: k.cluster.Spec.Mon.Count, Several: k.cluster.Spec.Mon.AllowMultiplePerNode, Nodes: k.nodes, All: all, Last: described.Last,
			Avoid: described.Avoid,
		})
		if act.Verb == "" {
			return described, all, act.Why, k.removeLeftovers(ctx, all)
		}
		k.Log.Info("monitors change", "act", string(act.Verb), "monitor", act.ID, "node", act.Node, "why", act.Why)
		if err := k.execute(ctx, act); err != nil {
			return described, all, "", fmt.Errorf("%s mon.%s: %w", act.Verb, act.ID, err)
		}
	}
	return described, all, "monitors change", nil
}

// readMonitors reads the monitor map. It also updates the monitor list, recording that a quorum has formed and which monitors are not
// needed for a quorum.
func (k *monitorReconciler) readMonitors(ctx context.Context) (cephd.Cluster, []fleet.Monitor, error) {
	status, err := cephadmin.QuorumStatus(ctx, k)
	if err != nil {
		return cephd.Cluster{}, nil, fmt.Errorf("read the monitor map: %w", err)
	}
	described, err := k.updateMonitorList(ctx, func(c *cephd.Cluster) {
		c.Formed, c.Blank = true, nil
		for _, m := range c.Monitors {
			c.Last = fleet.NewestID(c.Last, m.ID)
			if !slices.Contains(status.Members, m.ID) {
				c.Blank = append(c.Blank, m.ID)
			}
		}
	})
	if err != nil {
		return described, nil, err
	}
	var all []fleet.Monitor
	k.absences.recordQuorum(k.objects.FSID, status.Members)
	for _, m := range described.Monitors {
		one := fleet.Monitor{ID: m.ID, Node: m.Node, Listed: true, Joins: m.Joins, Works: slices.Contains(status.Members, m.ID)}
		if !one.Works {
			if one.Lost, err = k.isLost(ctx, m); err != nil {
				return described, nil, err
			}
		}
		all = append(all, one)
	}
	k.addresses = map[string]string{}
	for _, m := range status.Map.Monitors {
		k.addresses[m.ID] = m.Addresses.IP()
		i := slices.IndexFunc(all, func(one fleet.Monitor) bool { return one.ID == m.ID })
		if i < 0 {
			all = append(all, fleet.Monitor{ID: m.ID, Works: slices.Contains(status.Members, m.ID)})
			i = len(all) - 1
		}
		all[i].Mapped = true
	}
	return described, all, nil
}

// isLost reports whether a monitor that is out of the quorum must be replaced: immediately if its node was deleted, otherwise after a
// timeout. On a cordoned node the drain timeout applies. The timeout restarts when the node comes back.
func (k *monitorReconciler) isLost(ctx context.Context, m cephd.Monitor) (bool, error) {
	i := slices.IndexFunc(k.nodes, func(n fleet.Node) bool { return n.Name == m.Node })
	if i < 0 {
		return true, nil
	}
	timeout := k.cluster.Spec.HealthCheck.DaemonHealth.Mon.LostAfter()
	if k.nodes[i].Cordoned {
		timeout = max(timeout, k.cluster.Spec.DisruptionManagement.Maintenance())
	}
	if m.Joins {
		timeout = max(timeout, monitorJoinTimeout)
	}
	out := k.absences.since(k.objects.FSID, m.ID, time.Now())
	var d appsv1.Deployment
	err := k.Get(ctx, client.ObjectKey{Namespace: k.objects.Namespace, Name: k.objects.ObjectName(daemon.Ref{Kind: daemon.Mon, ID: m.ID})}, &d)
	if apierrors.IsNotFound(err) { // it is about to be created
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("check how long mon.%s has been out of quorum: %w", m.ID, err)
	}
	for _, condition := range d.Status.Conditions { // a monitor's pod is ready while it is in the quorum
		if condition.Type == appsv1.DeploymentAvailable && condition.Status == corev1.ConditionFalse {
			start, err := k.scheduledAt(ctx, &d)
			since := slices.MaxFunc([]time.Time{condition.LastTransitionTime.Time, k.nodes[i].Since, start}, time.Time.Compare)
			return err == nil && time.Since(since) >= timeout && out >= min(timeout, electionTime), err
		}
	}
	return false, nil
}

// scheduledAt returns when a Deployment's pod was scheduled, or zero if it is not. An evicted pod is scheduled when its node is uncordoned.
func (k *monitorReconciler) scheduledAt(ctx context.Context, d *appsv1.Deployment) (at time.Time, err error) {
	var list corev1.PodList
	if err := k.List(ctx, &list, client.InNamespace(d.Namespace), client.MatchingLabels(d.Spec.Selector.MatchLabels)); err != nil {
		return at, fmt.Errorf("find the pod of %s: %w", d.Name, err)
	}
	for _, p := range list.Items {
		for _, condition := range p.Status.Conditions {
			if condition.Type == corev1.PodScheduled && condition.Status == corev1.ConditionTrue && condition.LastTransitionTime.After(at) {
				at = condition.LastTransitionTime.Time
			}
		}
	}
	return at, nil
}

// execute performs one action.
func (k *monitorReconciler) execute(ctx context.Context, act fleet.Act) error {
	named := func(m cephd.Monitor) bool { return m.ID == act.ID }
	switch act.Verb {
	case fleet.Add, fleet.Enter:
		m := cephd.Monitor{ID: act.ID, Node: act.Node, Later: true, Joins: act.Verb == fleet.Add}
		if err := k.ensureAddress(ctx, &m); err != nil {
			return err
		}
		_, err := k.updateMonitorList(ctx, func(c *cephd.Cluster) {
			if !slices.ContainsFunc(c.Monitors, named) {
				c.Monitors = append(c.Monitors, m)
			}
		})
		return err
	case fleet.Joined:
		_, err := k.updateMonitorList(ctx, func(c *cephd.Cluster) {
			if i := slices.IndexFunc(c.Monitors, named); i >= 0 {
				c.Monitors[i].Joins, c.Avoid = false, ""
			}
		})
		return err
	case fleet.Remove:
		return cephadmin.MonRemove(ctx, k, act.ID)
	case fleet.Forget: // its pod will be deleted, so its coordinator must leave first
		if err := k.removeVoter(ctx, act.ID); err != nil {
			return err
		}
		_, err := k.updateMonitorList(ctx, func(c *cephd.Cluster) {
			if i := slices.IndexFunc(c.Monitors, named); i >= 0 && c.Monitors[i].Joins {
				c.Avoid = c.Monitors[i].Node
			}
			c.Monitors = slices.DeleteFunc(c.Monitors, named)
		})
		return err
	default:
		return nil
	}
}

// ensureAddress gives a monitor a Service with a stable address. If the Service already exists, its address is kept. If the monitor has no
// node yet, it gets the node recorded on that Service. With host networking, the monitor uses the node's address.
func (k *monitorReconciler) ensureAddress(ctx context.Context, m *cephd.Monitor) error {
	if k.objects.HostNetwork {
		i := slices.IndexFunc(k.nodes, func(n fleet.Node) bool {
			return n.Address != "" && (n.Name == m.Node || m.Node == "" && n.Address == k.addresses[m.ID])
		})
		if own := slices.IndexFunc(k.nodes, func(n fleet.Node) bool { return n.Name == m.Node }); i < 0 && own >= 0 {
			return fault.New(fault.Precondition, "mon.%s has no address, because node %s %s", m.ID, m.Node,
				cmp.Or(k.nodes[own].Not, "has no internal IP address"))
		}
		if i < 0 {
			return fault.New(fault.Precondition, "no node has the monitor's IP address. If the monitor is permanently lost, run: ceph mon remove %s",
				shell.Quote(m.ID))
		}
		m.Node, m.Address = k.nodes[i].Name, k.nodes[i].Address
		return nil
	}
	service := k.objects.MonitorService(*m)
	var now corev1.Service
	err := k.Get(ctx, client.ObjectKeyFromObject(service), &now)
	if apierrors.IsNotFound(err) && m.Node == "" {
		return fault.New(fault.Precondition,
			"the monitor is in the monitor map, but its node is unknown. If the monitor is permanently lost, run: ceph mon remove %s",
			shell.Quote(m.ID))
	}
	if apierrors.IsNotFound(err) {
		if err = k.Create(ctx, service, fieldOwner); err == nil {
			now = *service
		}
	}
	if err != nil {
		return fmt.Errorf("get or create the monitor's Service: %w", err)
	}
	m.Address = now.Spec.ClusterIP
	if m.Node == "" {
		m.Node = now.Annotations[pods.AnnotationNode]
	}
	return nil
}

// updateMonitorList changes the monitor list that daemons are configured from. The initial list cannot change until the first quorum,
// because the monitors' stores are created from it. After that, the list follows Ceph's monitor map. Only the monitorReconciler writes the
// list, and a write from an operator that has just lost the leadership is rejected.
func (k *monitorReconciler) updateMonitorList(ctx context.Context, change func(*cephd.Cluster)) (cephd.Cluster, error) {
	var now corev1.ConfigMap
	if err := k.Get(ctx, client.ObjectKey{Namespace: k.objects.Namespace, Name: pods.MapName(k.objects.Name)}, &now); err != nil {
		return cephd.Cluster{}, fmt.Errorf("read the monitor list: %w", err)
	}
	described, err := pods.ParseMap(&now)
	if err != nil {
		return described, err
	}
	if described.FSID != k.id.fsid {
		return described, fault.New(fault.Precondition, "the ConfigMap %s belongs to the cluster %s", now.Name, described.FSID)
	}
	change(&described)
	wanted, err := k.objects.Map(described)
	if err != nil {
		return described, fmt.Errorf("write the monitors' addresses: %w", err)
	}
	before := now.DeepCopy()
	for key, value := range wanted.Data {
		now.Data = withEntry(now.Data, key, value)
	}
	if !maps.Equal(before.Data, now.Data) {
		if err := k.Patch(ctx, &now, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}), fieldOwner); err != nil {
			return described, fmt.Errorf("write the monitors' addresses: %w", err)
		}
	}
	return described, nil
}

// removeLeftovers deletes the Deployments and Services of monitors that are neither listed nor in the monitor map.
func (k *monitorReconciler) removeLeftovers(ctx context.Context, all []fleet.Monitor) error {
	var deployments appsv1.DeploymentList
	var services corev1.ServiceList
	ours := []client.ListOption{
		client.InNamespace(k.objects.Namespace), client.MatchingLabels{pods.LabelCluster: k.objects.Name, pods.LabelKind: string(daemon.Mon)},
	}
	for _, list := range []client.ObjectList{&deployments, &services} {
		if err := k.List(ctx, list, ours...); err != nil {
			return fmt.Errorf("list the monitors' objects: %w", err)
		}
	}
	var objects []client.Object
	for i := range deployments.Items {
		objects = append(objects, &deployments.Items[i])
	}
	for i := range services.Items {
		objects = append(objects, &services.Items[i])
	}
	for _, o := range objects {
		id := strings.TrimPrefix(o.GetLabels()[pods.LabelDaemon], string(daemon.Mon)+".")
		if slices.ContainsFunc(all, func(m fleet.Monitor) bool { return m.ID == id }) {
			continue
		}
		if err := k.Delete(ctx, o); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("remove the leftovers of mon.%s: %w", id, err)
		}
	}
	return nil
}
