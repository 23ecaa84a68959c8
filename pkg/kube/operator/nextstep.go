package operator

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/devicesets"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// nextStep returns the suggested action for the health codes that need Kubernetes-specific steps.
func nextStep(cluster *v1alpha1.CephCluster, seen observe.Observation, nodes []decide.Member, code codes.Code) string {
	kubectl := "kubectl -n " + shell.Quote(cluster.Namespace)
	nodeStep, osdStep := downOSDSteps(cluster, seen, nodes)
	listPods := func(kind config.Kind) string {
		command := fmt.Sprintf("`%s get pods -o wide -l %s=%s`", kubectl, pods.LabelKind, shell.Quote(string(kind)))
		if nodeStep != "" {
			return nodeStep + ". To check the pods on the other nodes, run " + command
		}
		return "find the pods that are not ready: " + command + ". A dead node's pods may still look ready: see `kubectl get nodes`"
	}
	switch code {
	case codes.MonUnreachable, codes.MonDown:
		return listPods(config.Mon)
	case codes.MgrDown:
		return listPods(config.Mgr)
	case codes.MDSDown:
		return listPods(config.MDS)
	case codes.OSDDown:
		if nodeStep != "" && osdStep != "" {
			return nodeStep + ". Also " + osdStep
		}
		return cmp.Or(nodeStep, osdStep, listPods(config.OSD))
	case codes.DataDegraded:
		return cmp.Or(nodeStep, "Ceph restores the missing copies when the OSD returns or is marked out; no action is needed while the "+
			"degraded counts are decreasing")
	case codes.PoolFull:
		return "delete unneeded claims or snapshots, or add disks; for details, see `holdfast explain " + string(codes.PoolFull) + "`"
	default:
		return ""
	}
}

// downOSDSteps looks at the OSDs that are down and that Ceph still waits for. It returns the step for the first one on a node that is not
// ready, and the step for the first one on any other node. A step is "" without such an OSD.
func downOSDSteps(cluster *v1alpha1.CephCluster, seen observe.Observation, nodes []decide.Member) (nodeStep, osdStep string) {
	for _, osd := range seen.OSDMap.OSDs {
		node := seen.Nodes[osd.ID]
		if osd.Up == 1 || osd.In == 0 || node == "" {
			continue
		}
		if i := slices.IndexFunc(nodes, func(m decide.Member) bool { return m.Name == node && !m.Ready }); i >= 0 {
			nodeStep = cmp.Or(nodeStep, deadNodeStep(nodes[i]))
		} else if osdStep == "" {
			deployment := pods.Cluster{Name: cluster.Name}.ObjectName(config.OSDRef(osd.ID))
			osdStep = fmt.Sprintf("check node %s and the disk of osd.%d; to see the OSD's log, run `kubectl -n %s logs deploy/%s`",
				node, osd.ID, shell.Quote(cluster.Namespace), shell.Quote(deployment))
		}
	}
	return nodeStep, osdStep
}

func deadNodeStep(node decide.Member) string {
	step := "node " + node.Name + " is not ready: bring it back"
	if node.Taken || node.HasFailedOver {
		return step
	}
	return fmt.Sprintf("%s. If it is powered off and its pods must move, run `%s`, and remove the taint when it is back",
		step, devicesets.OutOfServiceCommand(node.Name))
}
