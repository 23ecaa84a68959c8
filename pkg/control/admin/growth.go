package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// placedKey is the key that records every OSD that has ever had a weight, as a map from ID to UUID. The record distinguishes two kinds of
// OSDs without a weight: an unrecorded OSD is new, whereas a recorded OSD was emptied by an administrator.
const placedKey = "holdfast/osds-placed"

// NewOSDs lists the OSDs that are up and in and have never had a weight. It also records the OSDs that currently have a weight.
func NewOSDs(ctx context.Context, c commands.Conn) (ids []int, err error) {
	tree, err := commands.OSDTree(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("list the OSDs: %w", err)
	}
	m, err := commands.OSDDump(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("list the OSDs: %w", err)
	}
	recorded, placed := map[int]string{}, map[int]string{}
	if err := loadJSON(ctx, c, placedKey, &recorded); err != nil {
		return nil, err
	}
	for _, osd := range m.OSDs {
		i := slices.IndexFunc(tree.Nodes, func(n commands.TreeNode) bool { return n.Type == "osd" && n.ID == osd.ID })
		switch {
		case i < 0:
		case tree.Nodes[i].Weight > 0 || recorded[osd.ID] == osd.UUID:
			placed[osd.ID] = osd.UUID
		case tree.Nodes[i].Status == "up" && osd.In == 1:
			ids = append(ids, osd.ID)
		}
	}
	if maps.Equal(recorded, placed) {
		return ids, nil
	}
	return ids, storeJSON(ctx, c, placedKey, placed)
}

// publishNewOSDs stores the new OSDs, with weights for their sizes, under survey.NewOSDsKey. It omits an OSD whose size is unknown.
func publishNewOSDs(ctx context.Context, c commands.Conn, now placement.Cluster, ids []int, usage map[int]survey.Usage) error {
	if usage == nil {
		return nil
	}
	var stored, list []placement.NewOSD
	for _, osd := range now.Weightless() {
		osd.Weight = crush.WeightOf(storage.Bytes(usage[int(osd.ID)].KB) * storage.KiB)
		if osd.Weight > 0 && slices.Contains(ids, int(osd.ID)) {
			list = append(list, osd)
		}
	}
	if err := loadJSON(ctx, c, survey.NewOSDsKey, &stored); err != nil {
		return err
	}
	for _, osd := range stored { // another machine may have a newer observation
		if slices.Contains(ids, int(osd.ID)) && !slices.ContainsFunc(list, func(o placement.NewOSD) bool { return o.ID == osd.ID }) {
			list = append(list, osd)
		}
	}
	slices.SortFunc(list, func(a, b placement.NewOSD) int { return int(a.ID - b.ID) })
	if slices.Equal(stored, list) {
		return nil
	}
	return storeJSON(ctx, c, survey.NewOSDsKey, list)
}

// OfferNewOSDs stores survey.NewOSDsKey at once. It returns false if the manager does not know the sizes of the given OSDs yet.
func OfferNewOSDs(ctx context.Context, c ceph.Cluster, ids []int) (bool, error) {
	sizes, err := commands.OSDDF(ctx, c)
	usage := map[int]survey.Usage{}
	for _, u := range sizes {
		usage[u.ID] = survey.Usage{KB: u.KB}
	}
	if err != nil || slices.ContainsFunc(ids, func(id int) bool { return usage[id].KB == 0 }) {
		return false, err
	}
	now, err := survey.ReadMaps(ctx, c)
	if err == nil {
		ids, err = NewOSDs(ctx, c)
	}
	if err == nil {
		err = publishNewOSDs(ctx, c, now, ids, usage)
	}
	return err == nil, err
}

// defaultRule is the rule of a pool that was created without one.
const defaultRule = "replicated_rule"

// FitManagerPools adapts the manager's pools to a cluster with few hosts. Ceph creates these pools with three copies on three hosts, and
// plans would wait for the missing copies. The hosts parameter maps each OSD that accepts data to its host.
func FitManagerPools(ctx context.Context, c ceph.Cluster, hosts map[int]string) error {
	osdsByHost := map[string]int{}
	for _, host := range hosts {
		osdsByHost[host]++
	}
	keeper := keeperOf(c)
	known, err := keeper.Settings(ctx)
	if err != nil {
		return fmt.Errorf("list the pools: %w", err)
	}
	fits := placement.CopiesFor(slices.Collect(maps.Values(osdsByHost)))
	for _, p := range known {
		if !placement.OfManager(p.GetName()) || p.GetRule() != defaultRule || len(hosts) == 0 || int(p.GetSize()) <= len(osdsByHost) {
			continue
		}
		if err := spreadOverOSDs(ctx, c, p.GetName(), int(p.GetSize()), fits.Size); err != nil {
			return fmt.Errorf("adjust the replica count of pool %s to the available OSDs: %w", p.GetName(), err)
		}
	}
	return nil
}

func spreadOverOSDs(ctx context.Context, c commands.Conn, pool string, size, limit int) error {
	if err := spreadOver(ctx, c, pool, "osd"); err != nil {
		return err
	}
	if limit == 1 {
		if err := AllowSingleCopy(ctx, c); err != nil {
			return err
		}
	}
	if size <= limit {
		return nil
	}
	return commands.PoolSetSize(ctx, c, pool, limit)
}

// RaiseInternalPools gives the records pool and the manager's pools as many copies as the cluster's disks allow. It skips a pool that
// stores more than maxStored, because copying that much data requires an approved plan.
func RaiseInternalPools(ctx context.Context, c ceph.Cluster, maxStored storage.Bytes) error {
	known, err := c.Pools(ctx)
	if err != nil {
		return fmt.Errorf("list the pools: %w", err)
	}
	for _, pool := range known {
		if !IsInternal(pool.Name) || pool.Stored > maxStored {
			continue
		}
		p, err := planPool(ctx, c, &coordinatorv1.PlanPoolRequest{Name: pool.Name, Raise: true})
		if errors.Is(err, fault.Precondition) { // the pool already has as many copies as possible
			continue
		}
		if err == nil {
			err = RunPoolPlan(ctx, c, p)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
