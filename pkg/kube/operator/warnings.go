package operator

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
)

// warnings lists the settings that are not in effect, and the checks that could not run. Unlike a task, a warning causes no early retry.
func (c *clusterReconciler) warnings(
	ctx context.Context, cluster *v1alpha1.CephCluster, monitors []daemon.Monitor, seen observe.Observation,
) []string {
	list := slices.Concat(c.topology.moves.Get(), c.topology.warnings.Get(), c.moduleWarnings.Get(), c.backups.Warnings(),
		c.configWarnings.Get(), monitorsOutsideRanges(cluster.Spec.Network.Ranges(), monitors), readAffinityWarnings(cluster.Spec, seen),
		ignoredKeyWarnings(cluster.Spec.Storage), c.lostVolumeWarnings(cluster.Name))
	if err := checkFamily(cluster.Spec.Network, monitors, nil); err != nil {
		list = append(list, err.Error())
	}
	speaksV1 := func(o commands.OSD) bool { return o.Up == 1 && len(o.Addresses.List) > 1 }
	if cluster.Spec.Network.Connections.RequireMsgr2 && slices.ContainsFunc(seen.OSDMap.OSDs, speaksV1) {
		list = append(list, "spec.network.connections.requireMsgr2: OSDs still offer the v1 protocol: set a newer spec.cephVersion.image")
	}
	if upkeep := c.observer.UpkeepOf(client.ObjectKeyFromObject(cluster)); upkeep != nil && seen.UpOSDs() > 0 && upkeep.WhyUnfinished() != "" {
		list = append(list, "spec.cephVersion.image: the upgrade is not finalized, because "+upkeep.WhyUnfinished())
	}
	var nodes corev1.NodeList
	err := c.List(ctx, &nodes)
	return conditions.WithCheckFailure(append(list, memoryWarnings(cluster.Spec, nodes.Items, seen)...), "the nodes' memory", err)
}
