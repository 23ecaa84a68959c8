package observe

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// ClusterOf returns the cluster of a namespace: the oldest, if there are several.
func ClusterOf(ctx context.Context, api client.Reader, namespace string) (*v1alpha1.CephCluster, error) {
	var list v1alpha1.CephClusterList
	if err := api.List(ctx, &list, client.InNamespace(namespace)); err != nil {
		return nil, fmt.Errorf("find the CephCluster: %w", err)
	}
	if len(list.Items) == 0 {
		return nil, fault.New(fault.Precondition, "a CephCluster is required, but the namespace %s has none", namespace)
	}
	oldest := slices.MinFunc(list.Items, func(a, b v1alpha1.CephCluster) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
	return &oldest, nil
}

// MonitorList reads a cluster's monitor list. It returns the zero value if the monitors are not placed yet.
func MonitorList(ctx context.Context, api client.Reader, cluster client.ObjectKey) (daemon.Cluster, error) {
	var known corev1.ConfigMap
	err := api.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: pods.MapName(cluster.Name)}, &known)
	switch {
	case apierrors.IsNotFound(err):
		return daemon.Cluster{}, nil
	case err != nil:
		return daemon.Cluster{}, fmt.Errorf("read the monitor list: %w", err)
	}
	return pods.ParseMap(&known)
}

// NewMonitorList returns an empty monitor list with the settings that are fixed when a cluster is created. encrypt applies if
// the spec does not decide on the encryption.
func NewMonitorList(objects pods.Cluster, network v1alpha1.Network, encrypt bool) daemon.Cluster {
	return daemon.Cluster{
		FSID: objects.FSID, HostDir: objects.HostDir, HostNetwork: objects.HostNetwork,
		Encrypted: network.Connections.Encryption.IsEnabledOr(encrypt), Msgr2Only: network.Connections.RequireMsgr2,
	}
}

// LastChecks returns the checks of a status that have one of the codes.
func LastChecks(status *v1alpha1.CephClusterStatus, wanted ...codes.Code) (checks []health.Check) {
	for _, last := range status.Checks {
		if slices.Contains(wanted, codes.Code(last.Code)) {
			checks = append(checks, health.Check{Code: last.Code, Severity: health.Level(last.Severity), Message: last.Message, Action: last.Action})
		}
	}
	return checks
}
