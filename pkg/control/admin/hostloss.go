package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
)

// HostLoss describes what depends on a dead host.
type HostLoss struct {
	OSDs []int
	// Of all PGs, needed are not known to work without the host. Of those, blocked have a copy elsewhere, but fewer than min_size.
	all, needed, blocked int
}

// Warning explains why deleting the OSDs may lose data. It is "" only if every PG is known to work without them. The parameter rescue is
// the command that allows writes with a single copy.
func (l HostLoss) Warning(rescue string) string {
	if l.needed == 0 {
		return ""
	}
	text := "DATA WILL BE LOST unless the machine's disks are recovered first"
	if l.blocked >= l.needed {
		text = "DATA MAY BE LOST"
	}
	text += fmt.Sprintf(": %d of %d placement groups do not work without the machine, or are still being recovered", l.needed, l.all)
	if l.blocked > 0 {
		text += fmt.Sprintf(". %d of them only have too few copies to be used: run `%s` first, and then repeat this command",
			min(l.blocked, l.needed), rescue)
	}
	return text
}

// CheckHostLoss returns fault.Precondition while one of the host's OSDs is up.
func CheckHostLoss(ctx context.Context, c commands.Conn, host string) (loss HostLoss, err error) {
	hosts, err := OSDHosts(ctx, c)
	if err != nil {
		return loss, err
	}
	m, err := commands.OSDDump(ctx, c)
	if err != nil {
		return loss, err
	}
	for _, osd := range m.OSDs {
		if hosts[osd.ID] != host {
			continue
		}
		loss.OSDs = append(loss.OSDs, osd.ID)
		if osd.Up == 1 {
			return loss, fault.New(fault.Precondition, "osd.%d on %s is still up. If the machine has just died, wait a minute; if it runs, "+
				"run `holdfast up` and `holdfast leave` there", osd.ID, host)
		}
	}
	if len(loss.OSDs) == 0 {
		return loss, nil
	}
	pgs, known, err := commands.CurrentPGs(ctx, c)
	if err != nil {
		return loss, err
	}
	if !known {
		return loss, fault.New(fault.Unavailable, "no active manager has reported whether the data has other copies: try again soon")
	}
	loss.all, loss.needed = pgs.PGs, pgs.Count(func(s pgstate.State) bool { return !s.SelfSufficient() })
	if loss.needed > 0 {
		blocked, _ := FindBlockedPGs(ctx, c) // after an error, the stronger warning stays
		for _, ids := range blocked {
			loss.blocked += len(ids)
		}
	}
	return loss, nil
}

// AwaitHostDown returns when no OSD of a host is up, or ctx is done. An OSD that is purged while it runs can boot again with its open
// session, and then stays in the OSD map without a host.
func AwaitHostDown(ctx context.Context, c commands.Conn, host string) {
	_ = wait.Until(ctx, time.Second, func() (bool, error) { // the host is removed in any case
		tree, err := commands.OSDTree(ctx, c)
		hosts := hostsIn(tree)
		return !slices.ContainsFunc(tree.Nodes, func(n commands.TreeNode) bool { return hosts[n.ID] == host && n.Status == "up" }), err
	})
}

// RemoveHost deletes a host with its OSDs, whatever they store, and the keys of its other daemons.
func RemoveHost(ctx context.Context, c commands.Conn, host string, daemons ...config.Ref) error {
	tree, err := commands.OSDTree(ctx, c)
	if err != nil {
		return fmt.Errorf("list the OSDs: %w", err)
	}
	hosts := hostsIn(tree)
	for _, n := range tree.Nodes {
		if n.Type != "osd" || hosts[n.ID] != host {
			continue
		}
		if n.Status == "up" { // it may still be stopping
			err = errors.Join(commands.AuthRemove(ctx, c, n.Name), commands.OSDDown(ctx, c, n.ID))
		}
		if purged := commands.OSDGiveUp(ctx, c, n.ID, false); purged != nil {
			return fmt.Errorf("delete %s: %w", n.Name, errors.Join(purged, err))
		}
	}
	if slices.ContainsFunc(tree.Nodes, func(n commands.TreeNode) bool { return n.Type == "host" && n.Name == host }) {
		if err := commands.RemoveBucket(ctx, c, host); err != nil {
			return fmt.Errorf("remove the host from the CRUSH map: %w", err)
		}
	}
	for _, d := range daemons {
		if err := commands.AuthRemove(ctx, c, d.Entity()); err != nil && !errors.Is(err, fault.NotFound) {
			return fmt.Errorf("delete the key of %s: %w", d.Name(), err)
		}
	}
	return nil
}
