package approval

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// PoolPlans returns the changes of pools that wait for approval. The coordinators only learn of them once they are approved.
func PoolPlans(ctx context.Context, api client.Reader, namespace string) []notify.Source {
	var pools v1alpha1.CephBlockPoolList
	var filesystems v1alpha1.CephFilesystemList
	var stores v1alpha1.CephObjectStoreList
	for _, list := range []client.ObjectList{&pools, &filesystems, &stores} {
		if api.List(ctx, list, client.InNamespace(namespace)) != nil {
			return nil
		}
	}
	source := notify.Source{Name: "plans of pools"}
	add := func(resource, name string, statuses ...v1alpha1.PoolStatus) {
		for _, s := range statuses {
			if p := s.Plan; p != nil && p.Token != "" {
				source.Plans = append(source.Plans, notify.Plan{
					ID: p.Token, Subject: resource + "/" + name, What: p.What, Phase: plan.Proposed,
					Approval: fmt.Sprintf("review the plan in the resource's status, then run `kubectl -n %s annotate --overwrite %s %s=%s`",
						shell.Quote(namespace), shell.Join(resource+".holdfast.io", name), v1alpha1.Approve, shell.Quote(p.Token)),
				})
			}
		}
	}
	for _, o := range pools.Items {
		if o.Status.Pool != nil {
			add("cephblockpools", o.Name, *o.Status.Pool)
		}
	}
	for _, o := range filesystems.Items {
		add("cephfilesystems", o.Name, o.Status.Pools...)
	}
	for _, o := range stores.Items {
		add("cephobjectstores", o.Name, o.Status.Pools...)
	}
	return []notify.Source{source}
}
