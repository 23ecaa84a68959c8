package resources

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

//holdfast:checks kubernetes

// FewCopiesChecks returns a check for each pool whose plan for more copies is waiting for approval.
func FewCopiesChecks(ctx context.Context, api client.Reader, namespace string) (checks []health.Check, err error) {
	var blocks v1alpha1.CephBlockPoolList
	var filesystems v1alpha1.CephFilesystemList
	var stores v1alpha1.CephObjectStoreList
	in := client.InNamespace(namespace)
	if err := cmp.Or(api.List(ctx, &blocks, in), api.List(ctx, &filesystems, in), api.List(ctx, &stores, in)); err != nil {
		return nil, fmt.Errorf("list the pools: %w", err)
	}
	add := func(resource, name string, pools ...v1alpha1.PoolStatus) {
		pools = slices.DeleteFunc(slices.Clone(pools), func(p v1alpha1.PoolStatus) bool { return p.Plan == nil || p.Plan.Size <= p.Size })
		var tokens []string
		for _, p := range pools {
			tokens = append(tokens, p.Plan.Token)
		}
		for _, p := range pools {
			checks = append(checks, health.Check{
				Code: string(codes.CopiesFew), Severity: health.Warn, Subjects: []string{"pool " + p.Name},
				Message: fmt.Sprintf("pool %s has the size %d, although the OSDs allow %d", p.Name, p.Size, p.Plan.Size),
				Action: fmt.Sprintf("approve the change with `kubectl -n %s annotate --overwrite %s %s %s=%s`, or set replicated.size to keep "+
					"the size", shell.Quote(namespace), shell.Quote(resource+".holdfast.io"), shell.Quote(name), v1alpha1.Approve,
					shell.Quote(strings.Join(tokens, ","))),
			})
		}
	}
	for _, b := range blocks.Items {
		if b.Status.Pool != nil {
			add("cephblockpools", b.Name, *b.Status.Pool)
		}
	}
	for _, fs := range filesystems.Items {
		add("cephfilesystems", fs.Name, fs.Status.Pools...)
	}
	for _, s := range stores.Items {
		add("cephobjectstores", s.Name, s.Status.Pools...)
	}
	slices.SortFunc(checks, func(a, b health.Check) int { return strings.Compare(a.Message, b.Message) }) // the cache has no order
	return checks, nil
}
