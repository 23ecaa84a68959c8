package rescue

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/rescue"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/approval"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// WantsAdoption reports whether the CephCluster should adopt a cluster that exists on the nodes but not in Kubernetes.
func WantsAdoption(cluster *v1alpha1.CephCluster, known daemon.Cluster) (bool, error) {
	switch adopt := cluster.Spec.Adopt; {
	case adopt == "":
		return false, nil
	case known.FSID == "":
		return true, nil
	case known.FSID != adopt:
		return false, fault.New(fault.Precondition,
			"spec.adopt: this cluster has the ID %s and cannot adopt the cluster %s: delete this cluster and its keys first, or remove spec.adopt",
			known.FSID, adopt)
	default: // already adopted
		return false, nil
	}
}

// refusedPrefix is the prefix of the annotation value that replaces a refused restore request. If the request stayed in place, a later
// brief outage of the monitors, such as a power cut, would trigger a restore.
const refusedPrefix = "refused: "

// WantsRestore reports whether a cluster's monitors must be restored. If a restore was requested but is not carried out, it also returns
// the reason.
func (c *Controller) WantsRestore(
	ctx context.Context, cluster *v1alpha1.CephCluster, known daemon.Cluster, seen observe.Observation,
) (wanted bool, reported string, err error) {
	desired, wished := cluster.Annotations[v1alpha1.Restore]
	switch {
	case !wished || known.FSID == "":
		return false, "", nil
	case strings.HasPrefix(desired, refusedPrefix):
		return false, fmt.Sprintf("the monitors were not restored (%s). To clear this message: "+
			"kubectl -n %s annotate cephclusters.holdfast.io %s %s-",
			desired, shell.Quote(cluster.Namespace), shell.Quote(cluster.Name), v1alpha1.Restore), nil
	case desired != v1alpha1.RestoreMonitors:
		return false, fmt.Sprintf("the annotation %s is %q, but must be %s", v1alpha1.Restore, desired, v1alpha1.RestoreMonitors), nil
	case isRestored(cluster, known):
		return false, "", c.clearRestoreRequest(ctx, cluster, known)
	case !seen.Attempted():
		return false, "the operator is checking whether the monitors have a quorum", nil
	}
	quorum := seen.Status.Quorum
	// The operator itself may be disconnected, so also check the monitors' pods, which are ready while they are in the quorum.
	if !seen.HasQuorum() {
		if quorum, err = c.readyMonitors(ctx, cluster); err != nil {
			return false, "", err
		}
	}
	if len(quorum) == 0 {
		return true, "", nil
	}
	err = c.refuseRestore(ctx, cluster, fmt.Sprintf("there is a quorum (%s), and lost monitors are replaced automatically",
		strings.Join(quorum, ", ")))
	return false, cluster.Annotations[v1alpha1.Restore], err
}

// refuseRestore replaces the restore request by the reason for refusing it.
func (c *Controller) refuseRestore(ctx context.Context, cluster *v1alpha1.CephCluster, reason string) error {
	before := cluster.DeepCopy()
	cluster.Annotations[v1alpha1.Restore] = refusedPrefix + reason
	if err := c.Patch(ctx, cluster, client.MergeFrom(before), workloads.FieldOwner); err != nil {
		return fmt.Errorf("record that the monitor restore was refused: %w", err)
	}
	return nil
}

// readyMonitors returns the IDs of the monitors whose pods are ready.
func (c *Controller) readyMonitors(ctx context.Context, cluster *v1alpha1.CephCluster) (ids []string, err error) {
	var list appsv1.DeploymentList
	if err := c.List(ctx, &list, client.InNamespace(cluster.Namespace),
		client.MatchingLabels{pods.LabelCluster: cluster.Name, pods.LabelKind: string(config.Mon)}); err != nil {
		return nil, fmt.Errorf("list the monitors: %w", err)
	}
	for _, d := range list.Items {
		if d.Status.AvailableReplicas > 0 {
			ids = append(ids, strings.TrimPrefix(d.Labels[pods.LabelDaemon], string(config.Mon)+"."))
		}
	}
	return ids, nil
}

// isRestored reports whether the approved restore is done.
func isRestored(cluster *v1alpha1.CephCluster, known daemon.Cluster) bool {
	return slices.ContainsFunc(known.Monitors, func(m daemon.Monitor) bool {
		return m.Restored != "" && slices.Contains(approval.Tokens(cluster.Annotations), m.Restored)
	})
}

// clearRestoreRequest removes the request and the approval of a finished restore.
func (c *Controller) clearRestoreRequest(ctx context.Context, cluster *v1alpha1.CephCluster, known daemon.Cluster) error {
	before := cluster.DeepCopy()
	left := slices.DeleteFunc(approval.Tokens(cluster.Annotations), func(token string) bool {
		return slices.ContainsFunc(known.Monitors, func(m daemon.Monitor) bool { return m.Restored == token })
	})
	delete(cluster.Annotations, v1alpha1.Restore)
	delete(cluster.Annotations, v1alpha1.Approve)
	if len(left) > 0 {
		cluster.Annotations[v1alpha1.Approve] = strings.Join(left, ",")
	}
	if err := c.Patch(ctx, cluster, client.MergeFrom(before), workloads.FieldOwner); err != nil {
		return fmt.Errorf("record that the monitors were restored: %w", err)
	}
	return nil
}

// Rescue advances the rescue of a cluster's monitors in the background. The error describes what it is waiting for.
func (c *Controller) Rescue(cluster *v1alpha1.CephCluster, objects pods.Cluster) error {
	name := client.ObjectKeyFromObject(cluster)
	keepRelease := cluster.Spec.Adopt != "" && cluster.Spec.CephVersion.Image == "" // only the user may start an upgrade
	r := &rescuer{
		Controller: c, cluster: cluster.DeepCopy(), objects: objects, dial: func(address string, as *pki.Store) rescueClient {
			node := rescue.Dial(address, as)
			node.KeepRelease = keepRelease
			return node
		},
	}
	return c.Jobs.Do("rescue of "+name.Name, fmt.Sprint(cluster.UID, cluster.Generation, cluster.Annotations),
		func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, rescueTimeout)
			defer cancel()
			return r.run(ctx)
		}, func() { c.Observer.Notify(c.Jobs.Lifetime, name) })
}

// RemoveRescuePods deletes the pods of a finished rescue, which also deletes their Secret.
func (c *Controller) RemoveRescuePods(ctx context.Context, cluster client.ObjectKey) error {
	var list appsv1.DeploymentList
	if err := c.List(ctx, &list, client.InNamespace(cluster.Namespace),
		client.MatchingLabels{pods.LabelCluster: cluster.Name, pods.LabelKind: pods.RescueKind}); err != nil {
		return fmt.Errorf("list the rescue's pods: %w", err)
	}
	for i := range list.Items {
		if err := c.Delete(ctx, &list.Items[i]); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("end %s: %w", list.Items[i].Name, err)
		}
	}
	return nil
}
