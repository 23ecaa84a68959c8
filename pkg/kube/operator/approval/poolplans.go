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

// PoolStatus is the status of a pool, with the resource that has it.
type PoolStatus struct {
	v1alpha1.PoolStatus

	Resource, Object string
	IsCurrent        bool // it describes the resource's current spec
}

// PoolStatuses lists the pools of all resources in a namespace.
func PoolStatuses(ctx context.Context, api client.Reader, namespace string) (all []PoolStatus, _ error) {
	var pools v1alpha1.CephBlockPoolList
	var filesystems v1alpha1.CephFilesystemList
	var stores v1alpha1.CephObjectStoreList
	for _, list := range []client.ObjectList{&pools, &filesystems, &stores} {
		if err := api.List(ctx, list, client.InNamespace(namespace)); err != nil {
			return nil, fmt.Errorf("list the resources with pools: %w", err)
		}
	}
	add := func(resource string, o client.Object, statuses ...v1alpha1.PoolStatus) {
		for _, s := range statuses {
			all = append(all, PoolStatus{s, resource, o.GetName(), s.ObservedGeneration == o.GetGeneration()})
		}
	}
	for _, o := range pools.Items {
		if o.Status.Pool != nil {
			add("cephblockpools", &o, *o.Status.Pool)
		}
	}
	for _, o := range filesystems.Items {
		add("cephfilesystems", &o, o.Status.Pools...)
	}
	for _, o := range stores.Items {
		add("cephobjectstores", &o, o.Status.Pools...)
	}
	return all, nil
}

// PoolPlans returns the changes of pools that wait for approval. The coordinators only learn of them once they are approved.
func PoolPlans(ctx context.Context, api client.Reader, namespace string) []notify.Source {
	all, err := PoolStatuses(ctx, api, namespace)
	if err != nil {
		return nil
	}
	source := notify.Source{Name: "plans of pools"}
	for _, s := range all {
		if p := s.Plan; p != nil && p.Token != "" {
			source.Plans = append(source.Plans, notify.Plan{
				ID: p.Token, Subject: s.Resource + "/" + s.Object, What: p.What, Phase: plan.Proposed,
				Approval: fmt.Sprintf("review the plan in the resource's status, then run `kubectl -n %s annotate --overwrite %s %s=%s`",
					shell.Quote(namespace), shell.Join(s.Resource+".holdfast.io", s.Object), v1alpha1.Approve, shell.Quote(p.Token)),
			})
		}
	}
	return []notify.Source{source}
}
