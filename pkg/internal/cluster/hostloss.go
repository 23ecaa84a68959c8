package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/pgstate"
)

// CheckHostLoss returns the OSDs of a dead host, and the reason why deleting them may lose data. That is "" only if every PG is known to
// work without them.
func CheckHostLoss(ctx context.Context, c cephadmin.Conn, host string) (osds []int, risk string, err error) {
	hosts, err := OSDHosts(ctx, c)
	if err != nil {
		return nil, "", err
	}
	m, err := cephadmin.OSDDump(ctx, c)
	if err != nil {
		return nil, "", err
	}
	for _, osd := range m.OSDs {
		if hosts[osd.ID] != host {
			continue
		}
		if osds = append(osds, osd.ID); osd.Up == 1 {
			return nil, "", fault.New(fault.Precondition, "osd.%d on %s is still up. If the machine has just died, wait a minute; if it runs, "+
				"run `holdfast up` and `holdfast leave` there", osd.ID, host)
		}
	}
	if len(osds) == 0 {
		return nil, "", nil
	}
	status, err := cephadmin.GetStatus(ctx, c)
	if err != nil {
		return nil, "", err
	}
	if !status.MgrMap.Available {
		return nil, "", fault.New(fault.Unavailable, "no manager is active, so it is unknown whether the data has other copies: try again soon")
	}
	if bad := status.PGMap.Count(func(s pgstate.State) bool { return !s.SelfSufficient() }); bad > 0 {
		risk = fmt.Sprintf("%d of %d placement groups do not work without it, or are still being recovered", bad, status.PGMap.PGs)
	}
	return osds, risk, nil
}

// RemoveHost deletes a host with its OSDs, whatever they store, and the keys of its other daemons.
func RemoveHost(ctx context.Context, c cephadmin.Conn, host string, daemons ...daemon.Ref) error {
	tree, err := cephadmin.OSDTree(ctx, c)
	if err != nil {
		return fmt.Errorf("list the OSDs: %w", err)
	}
	hosts := hostsIn(tree)
	for _, n := range tree.Nodes {
		if n.Type != "osd" || hosts[n.ID] != host {
			continue
		}
		if n.Status == "up" { // it may still be stopping
			err = errors.Join(cephadmin.AuthRemove(ctx, c, n.Name), cephadmin.OSDDown(ctx, c, n.ID))
		}
		if purged := cephadmin.OSDGiveUp(ctx, c, n.ID, false); purged != nil {
			return fmt.Errorf("delete %s: %w", n.Name, errors.Join(purged, err))
		}
	}
	if slices.ContainsFunc(tree.Nodes, func(n cephadmin.TreeNode) bool { return n.Type == "host" && n.Name == host }) {
		if err := cephadmin.RemoveBucket(ctx, c, host); err != nil {
			return fmt.Errorf("remove the host from the CRUSH map: %w", err)
		}
	}
	for _, d := range daemons {
		if err := cephadmin.AuthRemove(ctx, c, d.Entity()); err != nil && !errors.Is(err, fault.NotFound) {
			return fmt.Errorf("delete the key of %s: %w", d.Name(), err)
		}
	}
	return nil
}
