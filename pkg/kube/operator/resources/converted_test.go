package resources

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/convert/converttest"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

func TestConvertedPoolsAreValid(t *testing.T) {
	converttest.Outputs(t, "CephBlockPool", func(pool *v1alpha1.CephBlockPool) error {
		p, err := policyOf(&pool.Spec)
		types := crush.DefaultTypes()
		if p.Domain != "" && !slices.Contains(types, p.Domain) || p.Grouping.Copies > 0 && !types.Wider(p.Domain, p.Grouping.SubDomain) {
			return fmt.Errorf("no new cluster has the failure domain %q above %q", p.Domain, p.Grouping.SubDomain)
		}
		if q := pool.Spec.Quotas; err == nil && q != nil && q.MaxSize != "" {
			_, err = storage.ParseBytes(q.MaxSize)
		}
		return errors.Join(err, p.Check())
	})
}
