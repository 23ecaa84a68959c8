package operator

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/devicesets"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// followMonitorPods records the nodes to which monitors have moved with their claims, for drains and for the placement of new monitors.
func (k *monitorReconciler) followMonitorPods(ctx context.Context, described daemon.Cluster) error {
	if !slices.ContainsFunc(described.Monitors, func(m daemon.Monitor) bool { return m.Claim != "" }) {
		return nil
	}
	var list corev1.PodList
	if err := k.List(ctx, &list, client.InNamespace(k.objects.Namespace),
		client.MatchingLabels{pods.LabelCluster: k.objects.Name, pods.LabelKind: string(config.Mon)}); err != nil {
		return fmt.Errorf("list the monitors' pods: %w", err)
	}
	byDaemon := map[string][]corev1.Pod{}
	for _, pod := range list.Items {
		byDaemon[pod.Labels[pods.LabelDaemon]] = append(byDaemon[pod.Labels[pods.LabelDaemon]], pod)
	}
	_, err := (workloads.MonitorList{Client: k.Client}).UpdateList(ctx, k.objects, func(c *daemon.Cluster) {
		for i, m := range c.Monitors {
			if m.Claim != "" {
				c.Monitors[i].Node = cmp.Or(devicesets.RunningNode(byDaemon[m.Daemon().Ref.Name()]), m.Node)
			}
		}
	})
	return err
}

// leaveOtherStorage has a monitor replaced if its store is not where the spec puts it.
func (k *monitorReconciler) leaveOtherStorage(listed daemon.Monitor, m *decide.Monitor) {
	const needs = " (a replacement needs a spare node, or spec.mon.allowMultiplePerNode)"
	switch wantsClaim := k.cluster.Spec.Mon.ClaimTemplate != nil; {
	case wantsClaim && listed.Claim == "":
		m.Leaves = "spec.mon.volumeClaimTemplate is set" + needs
	case !wantsClaim && listed.Claim != "":
		m.Leaves = "spec.mon.volumeClaimTemplate was removed" + needs
	}
}

// placeOnClaims gives the monitors of a new cluster their claims, if the spec has a template.
func placeOnClaims(
	ctx context.Context, owner devicesets.Owner, spec v1alpha1.MonSpec, monitors []daemon.Monitor, nodes []decide.Node,
) error {
	for i := range monitors {
		if err := owner.PlaceMonitor(ctx, &monitors[i], spec.ClaimTemplate, nodes); err != nil {
			return err
		}
	}
	return nil
}

func (k *monitorReconciler) retireClaim(ctx context.Context, id string) error {
	described, err := observe.MonitorList(ctx, k.Client, client.ObjectKeyFromObject(k.cluster))
	if i := slices.IndexFunc(described.Monitors, func(m daemon.Monitor) bool { return m.ID == id }); i >= 0 && err == nil {
		return claimOwner(k.Client, k.objects).RetireMonitor(ctx, described.Monitors[i])
	}
	return err
}
