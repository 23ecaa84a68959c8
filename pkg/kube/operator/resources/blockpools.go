package resources

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/approval"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// BlockPools reconciles CephBlockPools.
func BlockPools(c *Controller) *Reconciler[*v1alpha1.CephBlockPool] {
	return &Reconciler[*v1alpha1.CephBlockPool]{
		Controller: c, Kind: "CephBlockPool",
		NewObject: func() *v1alpha1.CephBlockPool { return &v1alpha1.CephBlockPool{} },
		newList:   func() client.ObjectList { return &v1alpha1.CephBlockPoolList{} },
		Ensure:    c.EnsureBlockPool,
	}
}

// EnsureBlockPool creates a pool and gives the CSI users access to it. `rbd pool init` is not needed, because creating the first image has
// the same effect.
func (c *Controller) EnsureBlockPool(ctx context.Context, s *Connection, pool *v1alpha1.CephBlockPool) (err error) {
	if err := c.PrepareForPools(ctx, s); err != nil {
		return err
	}
	known, err := s.Pools(ctx)
	if err != nil {
		return fmt.Errorf("list the pools: %w", err)
	}
	for _, p := range known {
		if p.Name == pool.Name && !p.MayHoldImages() {
			return conditions.WithReason(v1alpha1.ReasonInvalidSpec, fault.New(fault.Precondition,
				"metadata.name: pool %s already exists and is used for %s: choose another name", p.Name, strings.Join(p.Applications, ", ")))
		}
	}
	pool.Status.Pool, err = s.reconcilePool(ctx, poolSpec{
		name: pool.Name, spec: &pool.Spec, profile: placement.RBD, share: 1, approved: approval.Tokens(pool.Annotations), last: pool.Status.Pool,
		generation: pool.Generation, wasRooks: isTakenOver(pool),
	})
	if pool.Status.Pool == nil {
		return err
	}
	created, listed := pools.ForImages(ctx, s)
	if listed == nil && !slices.Contains(created, pool.Name) {
		listed = pools.AllowVolumes(ctx, s, pool.Name)
	}
	if listed != nil {
		return listed
	}
	if admitted := c.EnsureCSIUsers(ctx, s); admitted != nil {
		return admitted
	}
	return err
}
