package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// This file takes a host out of a cluster by moving its data. A dead host is removed in hostloss.go.

// OSDHosts returns the host of each OSD in the CRUSH map.
func OSDHosts(ctx context.Context, c commands.Conn) (map[int]string, error) {
	tree, err := commands.OSDTree(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("list the OSDs: %w", err)
	}
	return hostsIn(tree), nil
}

func hostsIn(tree commands.Tree) map[int]string {
	hosts := map[int]string{}
	for _, n := range tree.Nodes {
		for _, child := range n.Children {
			if n.Type == "host" && child >= 0 {
				hosts[child] = n.Name
			}
		}
	}
	return hosts
}

// Departure describes what happens to the data when a host leaves.
type Departure struct {
	OSDs []int // the host's OSDs

	weighted     []int // those that still attract data
	changes      []poolChange
	overHosts    map[string]int // the number of copies of each pool that will have one copy per host
	shards       map[string]int // the number of data shards of each pool
	hosts        map[int]string // the host of each OSD
	blocker      string         // why the data must not move now
	usesTwoHosts bool           // pools may keep three copies on two hosts
}

type poolChange struct {
	pool     osdmap.Pool
	from, to placement.Copies
	domain   string
}

// Reductions describes how the pools' redundancy must be reduced, because the other hosts cannot provide it.
func (d Departure) Reductions() (list []string) {
	pools := map[string][]string{}
	for _, c := range d.changes {
		text := fmt.Sprintf("%d copies on different %s instead of %d", c.to.Size, c.to.Spread, c.from.Size)
		switch {
		case c.to.Size == 1:
			text = fmt.Sprintf("a single copy instead of %d", c.from.Size)
		case c.to.Spread == placement.OverTwoHosts:
			text = "two of their three copies on one machine"
		case c.to.Size == c.from.Size:
			text = "all copies on one machine"
		}
		if c.to.Size > 1 && c.to.MinSize == 1 && c.from.MinSize > 1 {
			text += ", and will accept writes with a single copy while an OSD is down"
		}
		pools[text] = append(pools[text], c.pool.Name)
	}
	for _, text := range slices.Sorted(maps.Keys(pools)) {
		list = append(list, fmt.Sprintf("these pools will have %s: %s", text, strings.Join(sortedSet(pools[text]), ", ")))
	}
	return list
}

// Layouts lists the layouts that pools are reduced to, or is "none". Evacuate reduces pools only to those that the user has confirmed.
func (d Departure) Layouts() string {
	var list []string
	for _, c := range d.changes {
		list = append(list, c.layout())
	}
	return cmp.Or(strings.Join(sortedSet(list), " "), "none")
}

func (p poolChange) layout() string { return strconv.Itoa(p.to.Size) + "/" + p.domain }

// isConfirmed reports whether all changes lead to layouts of an earlier call of Layouts. Older versions recorded none.
func (d Departure) isConfirmed(layouts string) bool {
	return layouts == "" ||
		!slices.ContainsFunc(d.changes, func(c poolChange) bool { return !slices.Contains(strings.Fields(layouts), c.layout()) })
}

// maxFillAfterDeparture returns how full the remaining OSDs may become on average. It leaves a margin below the nearfull ratio that a
// cluster of their size has.
func maxFillAfterDeparture(sizes []storage.Bytes) float64 {
	copies := placement.CopiesFor([]int{len(sizes)}).Size
	return ratiosFor(placement.RawCapacity(sizes, copies)).NearFull - 0.05
}

// twoHostsDomain is the layouts' name of placement.OverTwoHosts. It needs cluster version 6.
const twoHostsDomain = "two-hosts"

// PlanDeparture returns fault.Precondition if the other hosts cannot store the data. With usesTwoHosts, two hosts keep three copies if
// they have the OSDs and the space, as they would get them by `holdfast pool raise`.
func PlanDeparture(ctx context.Context, c ceph.Cluster, host string, usesTwoHosts bool) (Departure, error) {
	d, remaining, err := planDeparture(ctx, c, host, usesTwoHosts)
	if err != nil || len(d.weighted) == 0 {
		return d, err
	}
	if d.blocker != "" {
		return d, fault.New(fault.Precondition, "%s", d.blocker)
	}
	usage, err := commands.OSDDF(ctx, c)
	if err != nil {
		return d, fmt.Errorf("read how full the OSDs are: %w", err)
	}
	pools, err := c.Pools(ctx)
	if err != nil {
		return d, fmt.Errorf("list the pools: %w", err)
	}
	err = d.checkSpace(usage, pools, remaining)
	if strings.Contains(d.Layouts(), twoHostsDomain) && (err != nil || !d.fitsOnTwoHosts(usage, pools, remaining)) {
		return PlanDeparture(ctx, c, host, false)
	}
	return d, err
}

// fitsOnTwoHosts assumes the worst placement: a host with several OSDs gets two copies of everything, in equal parts on its OSDs if it
// has only two.
func (d Departure) fitsOnTwoHosts(usage []commands.OSDUsage, pools []ceph.PoolInfo, remaining []int) bool {
	var oneCopy storage.Bytes
	for _, p := range pools {
		oneCopy += p.Stored
	}
	var sizes []storage.Bytes
	byHost := map[string][]storage.Bytes{}
	for _, u := range usage {
		if size := storage.Bytes(u.KB) * storage.KiB; slices.Contains(remaining, u.ID) {
			sizes, byHost[d.hosts[u.ID]] = append(sizes, size), append(byHost[d.hosts[u.ID]], size)
		}
	}
	for _, osds := range byHost {
		var room storage.Bytes
		for _, size := range osds {
			room += min(oneCopy, storage.Bytes(maxFillAfterDeparture(sizes)*float64(size)))
		}
		if room < oneCopy*storage.Bytes(min(2, len(osds))) {
			return false
		}
	}
	return true
}

// checkSpace returns fault.Precondition if the remaining OSDs are too small together, or if their hosts are too unequal.
func (d Departure) checkSpace(usage []commands.OSDUsage, pools []ceph.PoolInfo, remaining []int) error {
	var needed, capacity storage.Bytes
	var sizes []storage.Bytes
	byHost := map[string]storage.Bytes{}
	for _, u := range usage {
		needed += storage.Bytes(u.UsedKB) * storage.KiB
		if slices.Contains(remaining, u.ID) {
			capacity += storage.Bytes(u.KB) * storage.KiB
			sizes = append(sizes, storage.Bytes(u.KB)*storage.KiB)
			byHost[d.hosts[u.ID]] += storage.Bytes(u.KB) * storage.KiB
		}
	}
	var logical, dropped storage.Bytes
	for _, p := range pools {
		logical += p.Stored * storage.Bytes(p.Size) / storage.Bytes(max(d.shards[p.Name], 1))
	}
	for _, change := range d.changes {
		if i := slices.IndexFunc(pools, func(p ceph.PoolInfo) bool { return p.Name == change.pool.Name }); i >= 0 {
			dropped += pools[i].Stored * storage.Bytes(change.from.Size-change.to.Size)
		}
	}
	if logical > needed { // a compressed copy frees less than its size
		dropped = storage.Bytes(float64(dropped) * float64(needed) / float64(logical))
	}
	needed -= dropped
	maxFill := maxFillAfterDeparture(sizes)
	if float64(needed) > maxFill*float64(capacity) {
		return fault.New(fault.Precondition,
			"the other machines have %s, which is too little for %s of copies: add disks or delete volumes first", capacity, needed)
	}
	var oneCopy, allCopies, room storage.Bytes
	for _, p := range pools {
		if size := d.overHosts[p.Name]; size > 0 {
			oneCopy, allCopies = oneCopy+p.Stored, allCopies+p.Stored*storage.Bytes(size)
		}
	}
	if needed = max(needed, 0); allCopies > needed { // the data is compressed or sparse
		share := float64(needed) / float64(allCopies)
		oneCopy, allCopies = storage.Bytes(share*float64(oneCopy))+1, needed // rounded up
	}
	for _, size := range byHost {
		room += min(oneCopy, storage.Bytes(maxFill*float64(size)))
	}
	if room < allCopies {
		return fault.New(fault.Precondition, "each machine may store only one copy, so the other machines have room for %s of the %s of "+
			"copies: add disks to the smallest machines, or delete volumes first", room, allCopies)
	}
	return nil
}

// planDeparture also returns the OSDs that will store the data.
func planDeparture(ctx context.Context, c ceph.Cluster, host string, usesTwoHosts bool) (d Departure, remaining []int, err error) {
	d.usesTwoHosts = usesTwoHosts
	tree, err := commands.OSDTree(ctx, c)
	if err != nil {
		return d, nil, fmt.Errorf("list the OSDs: %w", err)
	}
	hosts, others := hostsIn(tree), map[string]bool{}
	for _, n := range tree.Nodes {
		switch {
		case n.Type != "osd":
		case hosts[n.ID] == host:
			d.OSDs = append(d.OSDs, n.ID)
			if n.Weight > 0 {
				d.weighted = append(d.weighted, n.ID)
			}
		case n.Weight > 0 && n.Status != "destroyed": // an OSD that is down counts, or else its failure would reduce the copies
			remaining, others[hosts[n.ID]] = append(remaining, n.ID), true
			if n.Status != "up" {
				d.blocker = fmt.Sprintf("%s on %s is down: start it or remove it", n.Name, hosts[n.ID])
			}
		}
	}
	if len(d.weighted) == 0 {
		return d, remaining, nil
	}
	if len(remaining) == 0 {
		return d, nil, fault.New(fault.Precondition, "no other machine has an OSD that accepts data: add a disk to one first")
	}
	d.hosts, d.overHosts, d.shards = hosts, map[string]int{}, map[string]int{}
	if err = d.planPools(ctx, c, len(others), len(remaining)); err == nil && d.blocker == "" {
		d.blocker, err = d.whyAllCopiesAreNeeded(ctx, c)
	}
	return d, remaining, err
}

// whyAllCopiesAreNeeded returns "" unless the departure would reduce copies while some are damaged. Ceph could delete the good one.
func (d Departure) whyAllCopiesAreNeeded(ctx context.Context, c commands.Conn) (string, error) {
	if len(d.changes) == 0 {
		return "", nil
	}
	status, err := commands.GetStatus(ctx, c)
	if err != nil || status.PGMap.Count(pgstate.State.Damaged) == 0 {
		return "", err
	}
	return "some data is damaged, and its only good copy could be deleted: repair it first, see `holdfast explain " +
		string(codes.DataDamaged) + "`", nil
}

// planPools finds the changes that make all pools fit onto this many hosts and OSDs.
func (d *Departure) planPools(ctx context.Context, c ceph.Cluster, hosts, osds int) error {
	m, err := survey.ReadOSDs(ctx, c)
	if err != nil {
		return err
	}
	keeper := keeperOf(c)
	known, err := keeper.Settings(ctx)
	if err != nil {
		return fmt.Errorf("list the pools: %w", err)
	}
	for _, p := range m.Pools {
		d.shards[p.Name] = m.DataShards(&p)
		i := slices.IndexFunc(known, func(k *coordinatorv1.Pool) bool { return k.GetName() == p.Name })
		if i < 0 {
			continue
		}
		twoHosts := known[i].GetRule() == "over_two_hosts"
		switch domain := known[i].GetFailureDomain(); {
		case twoHosts && hosts >= 2 && osds >= p.Size, !twoHosts && (domain == "osd" && osds >= p.Size || hosts >= p.Size):
			if !twoHosts && domain != "osd" && !p.Erasure() {
				d.overHosts[p.Name] = p.Size
			}
			continue
		case !placement.Follows(&p):
			return fault.New(fault.Precondition, "pool %s needs %d OSDs in different failure domains, and you chose its layout yourself: "+
				"add a machine, or change or delete the pool", p.Name, p.Size)
		}
		change := poolChange{pool: p, from: placement.Copies{Size: p.Size, MinSize: p.MinSize}, domain: "osd"}
		change.to = placement.CopiesFor([]int{min(p.Size, osds)})
		if hosts == 2 && d.usesTwoHosts && p.Size == 3 && osds >= p.Size {
			change.to.Spread, change.domain = placement.OverTwoHosts, twoHostsDomain
		} else if hosts > 1 {
			change.to, change.domain = placement.CopiesFor([]int{min(p.Size, hosts)}), "host"
			change.to.Spread, d.overHosts[p.Name] = placement.OverHosts, change.to.Size
		}
		d.changes = append(d.changes, change)
	}
	return nil
}
