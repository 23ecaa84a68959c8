package operator

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

const monitorsTimeout = time.Minute

// monitorReconciler manages a cluster's monitors and the coordinators in their pods.
type monitorReconciler struct {
	client.Client
	ceph.Cluster

	Log      *slog.Logger
	absences *rollout.Absences
	cluster  *v1alpha1.CephCluster
	objects  pods.Cluster
	id       identity.Identity
	nodes    []decide.Node
	// removeVoter removes a monitor's coordinator from the raft cluster.
	removeVoter func(ctx context.Context, id string) error
}

// reconcileMonitors replaces lost monitors and adjusts their number. It describes the work in progress, or returns "".
func (c *clusterReconciler) reconcileMonitors(
	ctx context.Context, cluster *v1alpha1.CephCluster, objects pods.Cluster, described daemon.Cluster, id identity.Identity,
	seen observe.Observation,
) (string, error) {
	if !seen.HasQuorum() {
		return "", nil
	}
	nodes, err := observe.NodesFor(ctx, c.Client, cluster.Spec, config.Mon)
	if err != nil {
		return "", err
	}
	to, as, err := id.Admin(described.Endpoints())
	if err != nil {
		return "", err
	}
	name := client.ObjectKeyFromObject(cluster)
	err = c.jobs.Do("monitors of "+name.Name, fmt.Sprint(cluster.Generation, nodes, seen.Status.Quorum),
		func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, monitorsTimeout)
			defer cancel()
			reached, err := c.Dialer.Dial(ctx, to, as)
			if err != nil {
				return err
			}
			k := &monitorReconciler{
				Client: c.Client, Log: c.Log, absences: &c.absences, Cluster: reached, cluster: cluster, objects: objects, id: id, nodes: nodes,
			}
			k.removeVoter = k.removeCoordinator
			if err := k.followMonitorPods(ctx, described); err != nil {
				return err
			}
			described, all, waits, err := k.reconcile(ctx)
			if all == nil {
				return cmp.Or(err, conditions.Busy(waits))
			}
			// This runs after an error too: the last coordinator cannot be removed until its successor has been added.
			coordinators := k.reconcileCoordinators(ctx, described, all)
			return cmp.Or(err, conditions.Busy(waits), coordinators)
		}, func() { c.observer.Notify(c.jobs.Lifetime, name) })
	if err != nil {
		return err.Error(), nil
	}
	return "", nil
}

// reconcile executes actions until none is left or an action has to wait. It returns the resulting state.
func (k *monitorReconciler) reconcile(ctx context.Context) (described daemon.Cluster, all []decide.Monitor, waits string, err error) {
	state, err := (&rollout.Monitors{
		Ceph: k.Cluster, Runtime: podMonitors{k}, Log: k.Log, FSID: k.objects.FSID, Absences: k.absences,
		Want: k.cluster.Spec.Mon.Count, Several: k.cluster.Spec.Mon.AllowMultiplePerNode, Nodes: k.nodes, Adjust: k.leaveOtherStorage,
	}).Run(ctx)
	if err == nil && state.Idle {
		err = k.removeLeftovers(ctx, state.All)
	}
	if err == nil && state.Idle && state.Waits == "" {
		err = claimOwner(k.Client, k.objects).DeleteRetiredClaims(ctx, state.List.Monitors)
	}
	return state.List, state.All, state.Waits, err
}

// podMonitors is the rollout.MonitorRuntime of Kubernetes.
type podMonitors struct{ k *monitorReconciler }

// Rewrite changes the ConfigMap.
func (p podMonitors) Rewrite(ctx context.Context, change func(*daemon.Cluster)) (daemon.Cluster, error) {
	return (workloads.MonitorList{Client: p.k.Client}).UpdateList(ctx, p.k.objects, change)
}

// Address uses a Service, or the node's address. It also gives the monitor its claim.
func (p podMonitors) Address(ctx context.Context, m *daemon.Monitor, mappedIP string) error {
	if err := claimOwner(p.k.Client, p.k.objects).PlaceMonitor(ctx, m, p.k.cluster.Spec.Mon.ClaimTemplate, p.k.nodes); err != nil {
		return err
	}
	return (workloads.MonitorList{Client: p.k.Client}).EnsureAddress(ctx, p.k.objects, p.k.nodes, m, mappedIP)
}

// IsLost goes by the monitor's Deployment.
func (p podMonitors) IsLost(ctx context.Context, m daemon.Monitor) (bool, error) {
	return p.k.isLost(ctx, m)
}

// RemoveCoordinator removes the coordinator in the monitor's pod, and retires the claim that both have used.
func (p podMonitors) RemoveCoordinator(ctx context.Context, monitor string) error {
	if err := p.k.retireClaim(ctx, monitor); err != nil {
		return err
	}
	return p.k.removeVoter(ctx, monitor)
}

// isLost reports whether a monitor that is out of the quorum must be replaced: immediately if its node was deleted, otherwise after a
// timeout. On a cordoned node the drain timeout applies. The timeout restarts when the node comes back.
func (k *monitorReconciler) isLost(ctx context.Context, m daemon.Monitor) (bool, error) {
	var node decide.Node
	if i := slices.IndexFunc(k.nodes, func(n decide.Node) bool { return n.Name == m.Node }); i >= 0 {
		node = k.nodes[i]
	} else if m.Claim == "" { // a monitor with a claim moves to another node
		return true, nil
	}
	spec := k.cluster.Spec
	timeout := rollout.LostAfter(m, node, spec.HealthCheck.DaemonHealth.Mon.LostAfter(), spec.DisruptionManagement.Maintenance())
	out := k.absences.Since(k.objects.FSID, m.ID, time.Now())
	var d appsv1.Deployment
	err := k.Get(ctx, client.ObjectKey{Namespace: k.objects.Namespace, Name: k.objects.ObjectName(config.Ref{Kind: config.Mon, ID: m.ID})}, &d)
	if apierrors.IsNotFound(err) { // the monitor's Deployment is about to be created, unless the API server rejects it
		return m.Joins && out >= timeout, nil
	}
	if err != nil {
		return false, fmt.Errorf("check how long mon.%s has been out of quorum: %w", m.ID, err)
	}
	for _, condition := range d.Status.Conditions { // a monitor's pod is ready while it is in the quorum
		if condition.Type == appsv1.DeploymentAvailable && condition.Status == corev1.ConditionFalse {
			start, err := k.scheduledAt(ctx, &d)
			since := slices.MaxFunc([]time.Time{condition.LastTransitionTime.Time, node.Since, start}, time.Time.Compare)
			return err == nil && time.Since(since) >= timeout && out >= min(timeout, rollout.ElectionTime), err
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

// removeLeftovers deletes the Deployments and Services of monitors that are neither listed nor in the monitor map.
func (k *monitorReconciler) removeLeftovers(ctx context.Context, all []decide.Monitor) error {
	var deployments appsv1.DeploymentList
	var services corev1.ServiceList
	ours := []client.ListOption{
		client.InNamespace(k.objects.Namespace), client.MatchingLabels{pods.LabelCluster: k.objects.Name, pods.LabelKind: string(config.Mon)},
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
		id := strings.TrimPrefix(o.GetLabels()[pods.LabelDaemon], string(config.Mon)+".")
		if slices.ContainsFunc(all, func(m decide.Monitor) bool { return m.ID == id }) {
			continue
		}
		if err := k.Delete(ctx, o); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("remove the leftovers of mon.%s: %w", id, err)
		}
	}
	return nil
}
