package workloads

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// MonitorList changes the addresses and the list of a cluster's monitors.
type MonitorList struct{ client.Client }

// EnsureAddress gives a monitor a Service with a stable address. If the Service already exists, its address is kept. If the monitor has no
// node yet, it gets the node recorded on that Service. With host networking, the monitor uses the node's address.
func (l MonitorList) EnsureAddress(
	ctx context.Context, objects pods.Cluster, nodes []decide.Node, m *daemon.Monitor, mappedIP string,
) error {
	if objects.HostNetwork {
		i := slices.IndexFunc(nodes, func(n decide.Node) bool {
			return n.Address != "" && (n.Name == m.Node || m.Node == "" && n.Address == mappedIP)
		})
		if own := slices.IndexFunc(nodes, func(n decide.Node) bool { return n.Name == m.Node }); i < 0 && own >= 0 {
			return fault.New(fault.Precondition, "mon.%s has no address, because node %s %s", m.ID, m.Node,
				cmp.Or(nodes[own].Not, "has no internal IP address"))
		}
		if i < 0 {
			return fault.New(fault.Precondition, "no node has the monitor's IP address. If the monitor is permanently lost, run: ceph mon remove %s",
				shell.Quote(m.ID))
		}
		m.Node, m.Address = nodes[i].Name, nodes[i].Address
		return nil
	}
	service := objects.MonitorService(*m)
	var now corev1.Service
	err := l.Get(ctx, client.ObjectKeyFromObject(service), &now)
	if apierrors.IsNotFound(err) && m.Node == "" {
		return fault.New(fault.Precondition,
			"the monitor is in the monitor map, but its node is unknown. If the monitor is permanently lost, run: ceph mon remove %s",
			shell.Quote(m.ID))
	}
	if apierrors.IsNotFound(err) {
		if err := CheckOwnership(ctx, l.Client, service); err != nil {
			return err
		}
		if err = l.Create(ctx, service, FieldOwner); err == nil {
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

// UpdateList changes the monitor list that daemons are configured from. The initial list cannot change until the first quorum,
// because the monitors' stores are created from it. After that, the list follows Ceph's monitor map. Only this method writes the
// list, and a write from an operator that has just lost the leadership is rejected.
func (l MonitorList) UpdateList(ctx context.Context, objects pods.Cluster, change func(*daemon.Cluster)) (daemon.Cluster, error) {
	var now corev1.ConfigMap
	if err := l.Get(ctx, client.ObjectKey{Namespace: objects.Namespace, Name: pods.MapName(objects.Name)}, &now); err != nil {
		return daemon.Cluster{}, fmt.Errorf("read the monitor list: %w", err)
	}
	described, err := pods.ParseMap(&now)
	if err != nil {
		return described, err
	}
	if described.FSID != objects.FSID {
		return described, fault.New(fault.Precondition, "the ConfigMap %s belongs to the cluster %s", now.Name, described.FSID)
	}
	change(&described)
	wanted, err := objects.NextMap(&now, described)
	if err != nil {
		return described, fmt.Errorf("write the monitors' addresses: %w", err)
	}
	before := now.DeepCopy()
	for key, value := range wanted.Data {
		now.Data = WithEntry(now.Data, key, value)
	}
	if !maps.Equal(before.Data, now.Data) {
		if err := l.Patch(ctx, &now, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}),
			FieldOwner); err != nil {
			return described, fmt.Errorf("write the monitors' addresses: %w", err)
		}
	}
	return described, nil
}
