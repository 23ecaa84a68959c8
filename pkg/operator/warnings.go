package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
)

// latestWarnings holds the warnings of a background job's last run.
type latestWarnings struct {
	mu   sync.Mutex
	list []string
}

func (w *latestWarnings) get() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.list
}

// maxWarningsPerJob keeps the status small if many nodes have the same problem.
const maxWarningsPerJob = 10

// set stores the warnings, each with a prefix that names the setting.
func (w *latestWarnings) set(prefix string, list []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.list = nil
	for _, text := range list[:min(len(list), maxWarningsPerJob)] {
		w.list = append(w.list, prefix+text)
	}
	if more := len(list) - maxWarningsPerJob; more > 0 {
		w.list = append(w.list, fmt.Sprintf("%sand %d more", prefix, more))
	}
}

// warnings lists the settings that are not in effect, and the checks that could not run. Unlike a task, a warning causes no early retry.
func (c *clusterReconciler) warnings(
	ctx context.Context, cluster *v1alpha1.CephCluster, monitors []cephd.Monitor, seen observation,
) []string {
	list := slices.Concat(c.topology.moves.get(), c.topology.warnings.get(), c.moduleWarnings.get(), c.backups.Warnings(),
		c.configWarnings.get(), monitorsOutsideRanges(cluster.Spec.Network.Ranges(), monitors), readAffinityWarnings(cluster.Spec, seen),
		ignoredKeyWarnings(cluster.Spec.Storage), c.lostVolumeWarnings(cluster.Name))
	if err := checkFamily(cluster.Spec.Network, monitors, nil); err != nil {
		list = append(list, err.Error())
	}
	speaksV1 := func(o cephadmin.OSD) bool { return o.Up == 1 && len(o.Addresses.List) > 1 }
	if cluster.Spec.Network.Connections.RequireMsgr2 && slices.ContainsFunc(seen.OSDMap.OSDs, speaksV1) {
		list = append(list, "spec.network.connections.requireMsgr2: OSDs still offer the v1 protocol: set a newer spec.cephVersion.image")
	}
	if upkeep := c.observer.upkeepOf(client.ObjectKeyFromObject(cluster)); upkeep != nil && seen.UpOSDs() > 0 && upkeep.WhyUnfinished() != "" {
		list = append(list, "spec.cephVersion.image: the upgrade is not finalized, because "+upkeep.WhyUnfinished())
	}
	if text := c.requests.warning(); text != "" {
		list = append(list, text)
	}
	var nodes corev1.NodeList
	err := c.List(ctx, &nodes)
	return withCheckFailure(append(list, memoryWarnings(cluster.Spec, nodes.Items, seen)...), "the nodes' memory", err)
}

// withCheckFailure adds the failure of a check to a cluster's warnings, or removes it if err is nil.
func withCheckFailure(warnings []string, subject string, err error) []string {
	unknown := "cannot check " + subject + ": "
	warnings = slices.DeleteFunc(warnings, func(text string) bool { return strings.HasPrefix(text, unknown) })
	if err != nil {
		warnings = append(warnings, unknown+err.Error())
	}
	return warnings
}
