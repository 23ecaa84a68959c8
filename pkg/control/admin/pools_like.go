package admin

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// EnsurePoolsLike creates the missing pools with the size, min_size and CRUSH rule of a replicated model pool. If the model gets more
// copies when the cluster grows, the new pools do too. Each spec needs an application: the tag marks a pool as complete, and a complete
// pool keeps its settings.
func EnsurePoolsLike(ctx context.Context, c ceph.Cluster, list []Pool, model string) error {
	m, err := survey.ReadOSDs(ctx, c)
	if err != nil {
		return err
	}
	return ensurePoolsLike(ctx, c, m.Pools, list, model)
}

func ensurePoolsLike(ctx context.Context, c commands.Conn, existing []osdmap.Pool, list []Pool, modelName string) error {
	find := func(name string) *osdmap.Pool {
		if i := slices.IndexFunc(existing, func(p osdmap.Pool) bool { return p.Name == name }); i >= 0 {
			return &existing[i]
		}
		return nil
	}
	model := find(modelName)
	if model == nil {
		return fault.New(fault.NotFound, "pool %s does not exist, and new pools take their number of copies from it", modelName)
	}
	for _, spec := range list {
		p := find(spec.Name)
		if p == nil || p.Application == "" {
			if err := createPoolLike(ctx, c, spec, model, p != nil); err != nil {
				return fmt.Errorf("create pool %s: %w", spec.Name, err)
			}
		} else if p.Copies != "" || p.Size != model.Size || p.MinSize != model.MinSize || p.Rule != model.Rule {
			continue
		}
		if !placement.Follows(model) {
			continue
		}
		if err := commands.PoolSetApplicationKey(ctx, c, spec.Name, spec.Application, osdmap.CopiesKey, model.Copies); err != nil {
			return fmt.Errorf("record the replica count of pool %s: %w", spec.Name, err)
		}
	}
	return nil
}

// createPoolLike creates a pool, or completes one whose creation was interrupted.
func createPoolLike(ctx context.Context, c commands.Conn, spec Pool, model *osdmap.Pool, exists bool) error {
	rules, err := commands.CrushRules(ctx, c)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(rules, func(r commands.Rule) bool { return r.ID == model.Rule })
	if i < 0 {
		return fault.New(fault.NotFound, "the CRUSH rule %d of pool %s does not exist", model.Rule, model.Name)
	}
	if !exists {
		err = commands.PoolCreateWithRule(ctx, c, spec.Name, spec.PGs, rules[i].Name, model.Size)
	} else if err = commands.PoolSet(ctx, c, spec.Name, "crush_rule", rules[i].Name); err == nil {
		err = commands.PoolSetSize(ctx, c, spec.Name, model.Size)
	}
	if err != nil {
		return err
	}
	if err := commands.PoolSet(ctx, c, spec.Name, "min_size", strconv.Itoa(model.MinSize)); err != nil {
		return err
	}
	return enableApplication(ctx, c, spec.Name, spec.Application)
}
