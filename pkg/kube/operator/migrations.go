package operator

import (
	"context"
	"fmt"
	"sync"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/disruption"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// migration converts objects that an earlier operator has stored. It is idempotent.
type migration struct {
	name  string
	apply func(context.Context, *v1alpha1.CephCluster) error
}

// migrator runs the migrations.
type migrator struct {
	client.Client

	objects func(cluster *v1alpha1.CephCluster, fsid string) pods.Cluster
	done    sync.Map // by the cluster's UID
}

func (c *migrator) migrations() []migration {
	return []migration{
		{"merge the PodDisruptionBudgets of the nodes", func(ctx context.Context, cluster *v1alpha1.CephCluster) error {
			return disruption.MergeNodeBudgets(ctx, c.Client, c.objects(cluster, cluster.Status.FSID))
		}},
		{"add the condition Reconciling", c.markAllApplied},
	}
}

// migrate runs the migrations once, before the first pass. The other resources wait for that pass, because they need its observation.
func (c *migrator) migrate(ctx context.Context, cluster *v1alpha1.CephCluster) error {
	if _, isDone := c.done.Load(cluster.UID); isDone {
		return nil
	}
	for _, m := range c.migrations() {
		if err := m.apply(ctx, cluster); err != nil {
			return fmt.Errorf("upgrade the stored objects: %s: %w", m.name, err)
		}
	}
	c.done.Store(cluster.UID, true)
	return nil
}

// markAllApplied covers the kinds that have daemons. These restart because of the upgrade, which Flux must not take for a new spec.
func (c *migrator) markAllApplied(ctx context.Context, cluster *v1alpha1.CephCluster) error {
	var filesystems v1alpha1.CephFilesystemList
	var stores v1alpha1.CephObjectStoreList
	for _, list := range []client.ObjectList{&filesystems, &stores} {
		if err := c.List(ctx, list, client.InNamespace(cluster.Namespace)); err != nil {
			return fmt.Errorf("list the resources: %w", err)
		}
	}
	all := map[client.Object]*[]metav1.Condition{cluster: &cluster.Status.Conditions}
	for _, fs := range filesystems.Items {
		all[&fs] = fs.Conditions()
	}
	for _, store := range stores.Items {
		all[&store] = store.Conditions()
	}
	for object, list := range all {
		if err := c.markApplied(ctx, object, list); err != nil {
			return err
		}
	}
	return nil
}

// markApplied changes a ready object that has neither of the conditions that conditions.Set derives.
func (c *migrator) markApplied(ctx context.Context, object client.Object, list *[]metav1.Condition) error {
	if !conditions.IsCurrent(*list, object.GetGeneration()) || !meta.IsStatusConditionTrue(*list, v1alpha1.Ready) ||
		meta.FindStatusCondition(*list, v1alpha1.Reconciling) != nil || meta.FindStatusCondition(*list, v1alpha1.Stalled) != nil {
		return nil
	}
	before, _ := object.DeepCopyObject().(client.Object)
	conditions.Set(list, nil, nil)
	if err := c.Status().Patch(ctx, object, client.MergeFrom(before), workloads.FieldOwner); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("update the status of %s: %w", object.GetName(), err)
	}
	return nil
}
