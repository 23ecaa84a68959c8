package admin

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// apply can be interrupted and repeated, because the pool does not fit before the last command that it needs.
func (p poolChange) apply(ctx context.Context, c ceph.Cluster) error {
	note := func(value string) error {
		if p.pool.Application == "" {
			return nil
		}
		return commands.PoolSetApplicationKey(ctx, c, p.pool.Name, p.pool.Application, osdmap.CopiesKey, value)
	}
	if err := note(placement.Note(p.to, p.from)); err != nil { // the pool keeps following the hardware
		return err
	}
	var err error
	if p.domain == twoHostsDomain {
		err = pools.SetSpread(ctx, c, p.pool.Name, p.to.Spread)
	} else {
		err = spreadOver(ctx, c, p.pool.Name, p.domain)
	}
	if err != nil {
		return err
	}
	if err := commands.PoolSetSize(ctx, c, p.pool.Name, p.to.Size); err != nil {
		return err
	}
	if err := commands.PoolSet(ctx, c, p.pool.Name, "min_size", strconv.Itoa(p.to.MinSize)); err != nil {
		return err
	}
	return note(placement.Note(p.to, p.to))
}

// Evacuate moves all data off a host, whose OSDs keep serving it meanwhile. It returns what it waits for, or "" once Ceph confirms that
// the OSDs are not needed, and whether the data may move. The parameter layouts is the result of Departure.Layouts that the user has
// confirmed.
func Evacuate(ctx context.Context, c ceph.Cluster, host, layouts string) (waits string, isMoving bool, err error) {
	d, _, err := planDeparture(ctx, c, host, strings.Contains(layouts, twoHostsDomain))
	if err != nil {
		return "", false, err
	}
	if len(d.weighted) == 0 {
		return whyNotEmpty(ctx, c, d.OSDs, false), true, nil
	}
	if waits, err = d.whyNotNow(ctx, c, layouts); err != nil || waits != "" {
		return waits, false, err
	}
	for _, change := range d.changes {
		if err := change.apply(ctx, c); err != nil {
			return "", false, fmt.Errorf("reduce the copies of pool %s: %w", change.pool.Name, err)
		}
	}
	if err := pools.SetWeights(ctx, c, d.emptied()); err != nil {
		return "", false, fmt.Errorf("take the CRUSH weight of %s away: %w", host, err)
	}
	return whyNotEmpty(ctx, c, d.OSDs, true), true, nil
}

// emptied returns the host's OSDs with the weight 0.
func (d Departure) emptied() (list []placement.NewOSD) {
	for _, id := range d.weighted {
		list = append(list, placement.NewOSD{ID: crush.ItemID(id)})
	}
	return list
}

// whyNotNow returns why the evacuation must not start, or "".
func (d Departure) whyNotNow(ctx context.Context, c commands.Conn, layouts string) (string, error) {
	if d.blocker != "" {
		return d.blocker, nil
	}
	if !d.isConfirmed(layouts) {
		return "the cluster has changed, so the pools would get other copies than you confirmed: run `holdfast leave --cancel` there, " +
			"and then `holdfast leave` to review this", nil
	}
	status, err := commands.GetStatus(ctx, c)
	if err == nil && (!status.PGMap.All(pgstate.State.Serving) || status.PGMap.Count(pgstate.State.Copying) > 0) {
		return "waiting for Ceph to finish its recovery", nil
	}
	return "", err
}

// BytesToEvacuate predicts how much Evacuate copies, and reports whether it has already finished.
func BytesToEvacuate(ctx context.Context, c ceph.Cluster, host, layouts string) (_ storage.Bytes, isEmpty bool, _ error) {
	d, _, err := planDeparture(ctx, c, host, strings.Contains(layouts, twoHostsDomain))
	if err != nil || len(d.weighted) == 0 {
		return 0, err == nil && whyNotEmpty(ctx, c, d.OSDs, false) == "", err
	}
	now, err := survey.ReadMaps(ctx, c)
	if err == nil {
		err = survey.ReadPGs(ctx, c, &now)
	}
	if err != nil {
		return 0, false, err
	}
	after, err := now.WithWeights(d.emptied())
	for i := 0; i < len(d.changes) && err == nil; i++ {
		var r *placement.Raise
		p := &d.changes[i].pool
		if r, err = after.ChangeOf(p, d.changes[i].to); err == nil {
			after, err = after.WithPool(p, r, p.PGs)
		}
	}
	if err != nil {
		return 0, false, err
	}
	bytes, err := now.BytesTo(after)
	return bytes, false, err
}

// whyNotEmpty returns "" if Ceph confirms that no data needs the OSDs. Ceph's response is out of date if their weights have just changed.
func whyNotEmpty(ctx context.Context, c commands.Conn, osds []int, reweighted bool) string {
	for _, id := range osds {
		switch safe, err := commands.OSDSafeToDestroy(ctx, c, id); {
		case err != nil:
			return fmt.Sprintf("Ceph cannot confirm that osd.%d is empty: %v", id, err)
		case !safe.Given || reweighted:
			return fmt.Sprintf("osd.%d still has data", id)
		}
	}
	return ""
}

// UndoEvacuation makes a host's emptied OSDs count as new, so that a plan gives them their weights again.
func UndoEvacuation(ctx context.Context, c commands.Conn, host string) error {
	hosts, err := OSDHosts(ctx, c)
	if err != nil {
		return err
	}
	placed := map[int]string{}
	if err := loadJSON(ctx, c, placedKey, &placed); err != nil {
		return err
	}
	maps.DeleteFunc(placed, func(id int, _ string) bool { return hosts[id] == host })
	return storeJSON(ctx, c, placedKey, placed)
}
