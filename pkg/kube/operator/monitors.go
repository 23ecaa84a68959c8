package operator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// ensureMonitorList gives every monitor a permanent node and address. It returns no monitors while addresses are missing.
func (c *clusterReconciler) ensureMonitorList(
	ctx context.Context, cluster *v1alpha1.CephCluster, objects pods.Cluster, id identity.Identity, known daemon.Cluster,
) (daemon.Cluster, error) {
	switch {
	case known.FSID == "" && id.Formed():
		return known, fault.New(fault.Precondition,
			"the ConfigMap %s, which lists the monitors' nodes and addresses, is missing. Restore it, or set spec.adopt: %s so that the operator "+
				"searches the nodes for the monitors' stores. The operator creates no new monitors, because they could not access the existing data",
			pods.MapName(cluster.Name), id.FSID)
	case known.FSID == "":
	case known.FSID != id.FSID:
		return known, fault.New(fault.Precondition,
			"the ConfigMap %s belongs to the cluster %s, but the Secret %s belongs to %s: restore both from the same cluster",
			pods.MapName(cluster.Name), known.FSID, pods.IdentityName(cluster.Name), id.FSID)
	case known.HostDir != objects.HostDir:
		return known, fault.New(fault.Precondition,
			"spec.dataDirHostPath: the monitors' stores are in %s on their nodes, not in %s: restore the previous value",
			known.HostDir, objects.HostDir)
	default:
		if err := checkSameNetwork(known, cluster.Spec.Network); err != nil {
			return known, err
		}
		return known, id.MarkFormed(ctx, c.Client)
	}
	return c.createMonitorList(ctx, cluster, objects, id, known)
}

// createMonitorList places the monitors of a new cluster. It returns the known, empty list while addresses are missing.
func (c *clusterReconciler) createMonitorList(
	ctx context.Context, cluster *v1alpha1.CephCluster, objects pods.Cluster, id identity.Identity, known daemon.Cluster,
) (daemon.Cluster, error) {
	nodes, err := observe.Nodes(ctx, c.Client)
	if err := cmp.Or(err, checkFamily(cluster.Spec.Network, nil, nodes)); err != nil { // an existing cluster gets a warning instead
		return known, err
	}
	placed, err := c.placeMonitors(ctx, cluster, id.FSID)
	if err != nil {
		return known, err
	}
	if err := placeOnClaims(ctx, claimOwner(c.Client, objects), cluster.Spec.Mon, placed, nodes); err != nil {
		return known, err
	}
	missing := false
	for _, m := range placed {
		if m.Address == "" && objects.HostNetwork {
			return known, fault.New(fault.Precondition, "the node %s has no internal IP address, but %s needs one (spec.network.provider: host)",
				m.Node, m.ID)
		}
		if m.Address == "" {
			missing = true
			if err := c.ensureMonitorService(ctx, objects.MonitorService(m)); err != nil {
				return known, err
			}
		}
	}
	if missing {
		return known, nil // the Services' addresses trigger the next reconcile
	}
	described := observe.NewMonitorList(objects, cluster.Spec.Network, true)
	described.Monitors = placed
	object, err := objects.Map(described)
	if err != nil {
		return known, fmt.Errorf("write the monitors' addresses: %w", err)
	}
	if err := c.Create(ctx, object, workloads.FieldOwner); err != nil { // create the list only once: the monitors' stores are built from it
		return known, fmt.Errorf("write the monitors' addresses: %w", err)
	}
	return described, id.MarkFormed(ctx, c.Client)
}

// placeMonitors chooses the nodes for a new cluster's monitors. A monitor that already has a Service keeps its node.
func (c *clusterReconciler) placeMonitors(ctx context.Context, cluster *v1alpha1.CephCluster, fsid string) ([]daemon.Monitor, error) {
	var services corev1.ServiceList
	if err := c.List(ctx, &services, client.InNamespace(cluster.Namespace),
		client.MatchingLabels{pods.LabelCluster: cluster.Name, pods.LabelKind: string(config.Mon)}); err != nil {
		return nil, fmt.Errorf("list the monitors' Services: %w", err)
	}
	have, addresses := map[string]string{}, map[string]string{}
	for _, s := range services.Items {
		if isOfOtherCluster(&s, fsid) {
			continue
		}
		id := strings.TrimPrefix(s.Labels[pods.LabelDaemon], string(config.Mon)+".")
		have[id], addresses[id] = s.Annotations[pods.AnnotationNode], s.Spec.ClusterIP
	}
	nodes, err := observe.NodesFor(ctx, c.Client, cluster.Spec, config.Mon)
	if err != nil {
		return nil, err
	}
	placed, err := decide.PlaceMonitors(cluster.Spec.Mon.Count, cluster.Spec.Mon.AllowMultiplePerNode, nodes, have)
	var monitors []daemon.Monitor
	if cluster.Spec.Network.Provider == v1alpha1.HostNetwork {
		for id, name := range placed {
			if i := slices.IndexFunc(nodes, func(n decide.Node) bool { return n.Name == name }); i >= 0 {
				addresses[id] = nodes[i].Address
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(placed)) {
		monitors = append(monitors, daemon.Monitor{ID: id, Address: addresses[id], Node: placed[id]})
	}
	return monitors, err
}

// isOfOtherCluster reports whether a monitor's Service belongs to an earlier Ceph cluster of the same name.
func isOfOtherCluster(s *corev1.Service, fsid string) bool {
	of := s.Annotations[pods.AnnotationFSID]
	return of != "" && of != fsid
}

// ensureMonitorService applies a monitor's Service, after deleting a Service left by an earlier cluster. Otherwise the earlier cluster's
// clients would reach new monitors at the old address, fail to authenticate, and give up permanently instead of waiting for their own
// monitors.
func (c *clusterReconciler) ensureMonitorService(ctx context.Context, service *corev1.Service) error {
	var now corev1.Service
	err := c.Get(ctx, client.ObjectKeyFromObject(service), &now)
	if err == nil && isOfOtherCluster(&now, service.Annotations[pods.AnnotationFSID]) {
		err = c.Delete(ctx, &now, client.Preconditions{UID: &now.UID})
	}
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("replace the Service %s: %w", service.Name, err)
	}
	return c.workloads.ApplyObject(ctx, service)
}
