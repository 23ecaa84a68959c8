package operator

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

//holdfast:checks kubernetes

// findUnreadyOSDs names the OSDs that Ceph lists as up although their pods are not ready. If all OSDs have stopped together, none has
// reported the others, and the monitors keep the old OSD map for 15 minutes.
func findUnreadyOSDs(
	ctx context.Context, api client.Reader, cluster *v1alpha1.CephCluster, seen observe.Observation,
) (names []string, err error) {
	var list appsv1.DeploymentList
	if err := api.List(ctx, &list, client.InNamespace(cluster.Namespace),
		client.MatchingLabels{pods.LabelCluster: cluster.Name, pods.LabelKind: string(config.OSD)}); err != nil {
		return nil, fmt.Errorf("list the OSDs' Deployments: %w", err)
	}
	for _, o := range seen.OSDMap.OSDs {
		name := config.OSDRef(o.ID).Name()
		isReady := func(d appsv1.Deployment) bool {
			return d.Labels[pods.LabelDaemon] == name && d.Status.AvailableReplicas > 0
		}
		isManaged := seen.Nodes[o.ID] != "" || seen.Claims[o.ID].UUID != ""
		if o.Up == 1 && isManaged && !slices.ContainsFunc(list.Items, isReady) {
			names = append(names, name)
		}
	}
	return names, nil
}

// unreadyOSDChecks keeps an old OSD map from showing as healthy.
func unreadyOSDChecks(cluster *v1alpha1.CephCluster, seen observe.Observation) []health.Check {
	if len(seen.Unready) == 0 {
		return nil
	}
	const maxNamed = 5
	return []health.Check{{
		Code: string(codes.OSDDown), Severity: health.Warn, Action: nextStep(cluster, seen, nil, codes.OSDDown),
		Message: "Ceph lists OSDs as up whose pods are not ready: " + plural.List(seen.Unready, maxNamed), Subjects: seen.Unready,
	}}
}
