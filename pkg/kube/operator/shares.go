package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	runnables "sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/shares"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// setUpShares adds the controller of Shares.
func setUpShares(manager ctrl.Manager, api client.Client, c *currentCluster) (*shares.Controller, error) {
	shares := &shares.Controller{
		API: api, Namespace: c.Namespace, Log: c.Log,
		Apply: func(ctx context.Context, object client.Object) error {
			return c.get().workloads.ApplyObject(ctx, object)
		},
		FindCluster: func(ctx context.Context) (shares.Cluster, error) { return clusterForShares(ctx, c.get()) },
		Emit: func(ctx context.Context, before, after *v1alpha1.Share) {
			c.get().workloads.Emit(ctx, "Share", after, workloads.ReadinessChanges(before.Status.Conditions, after.Status.Conditions))
		},
		Warn: func(ctx context.Context, claim *corev1.PersistentVolumeClaim, reason, message string) {
			c.get().workloads.EmitAbout(ctx, "v1", "PersistentVolumeClaim", claim,
				[]workloads.Event{{Type: corev1.EventTypeWarning, Reason: reason, Text: message}})
		},
	}
	return shares, manager.Add(runnables.RunnableFunc(func(ctx context.Context) error { return shares.Run(ctx, manager) }))
}

var errNoMonitors = fault.New(fault.Precondition, "the CephCluster has no monitors yet")

// readCluster returns the CephCluster with its monitors and keys. It returns fault.Precondition until they exist.
func (c *clusterReconciler) readCluster(
	ctx context.Context,
) (cluster *v1alpha1.CephCluster, known daemon.Cluster, id identity.Identity, err error) {
	if cluster, err = observe.ClusterOf(ctx, c.Client, c.Namespace); err != nil {
		return cluster, known, id, err
	}
	name := client.ObjectKeyFromObject(cluster)
	if known, err = observe.MonitorList(ctx, c.Client, name); err != nil || known.FSID == "" {
		return cluster, known, id, cmp.Or(err, errNoMonitors)
	}
	id, err = identity.Read(ctx, c.Client, name, known.FSID)
	return cluster, known, id, err
}

// clusterForShares does not wait for OSDs as connect does, because a server must move while its node's OSDs are down.
func clusterForShares(ctx context.Context, c *clusterReconciler) (found shares.Cluster, err error) {
	cluster, known, id, err := c.readCluster(ctx)
	if errors.Is(err, fault.Precondition) && known.FSID == "" {
		return found, shares.ErrNoCluster
	} else if err != nil {
		return found, err
	}
	to, as, err := id.Admin(known.Endpoints())
	if err != nil {
		return found, err
	}
	var nodes corev1.NodeList
	if err := c.List(ctx, &nodes); err != nil {
		return found, fmt.Errorf("list the nodes: %w", err)
	}
	operator, err := id.Certificate(identity.Operator)
	found = shares.Cluster{
		Objects: c.objects(cluster, id.FSID), Monitors: known.Endpoints(), Nodes: nodes.Items,
		IsIPv6:  slices.ContainsFunc(known.Monitors, func(m daemon.Monitor) bool { return strings.Contains(m.Address, ":") }),
		Connect: func(ctx context.Context) (ceph.Cluster, error) { return c.Dialer.Dial(ctx, to, as) },
		HasVolume: func(ctx context.Context, v *corev1.CSIPersistentVolumeSource) (bool, error) {
			ids, err := observe.ReadClusterIDs(ctx, c.Client, c.Namespace, id.FSID)
			_, isOurs := ids.HandleOf(v.Driver, v.VolumeHandle)
			return isOurs, err
		},
		EnsureCertificate: func(ctx context.Context, objects pods.Cluster, server pki.Identity) error {
			return c.certificates.Ensure(ctx, objects, id, server, nil)
		},
		Transport: func(address string, server pki.Identity) http.RoundTripper {
			return jsonrpc.TLSTransport(address, operator.Client(pki.HTTP, server.Role, server.Name))
		},
	}
	found.Objects.Image = c.Image // spec.cephVersion.image may be too old to contain the servers
	return found, err
}
