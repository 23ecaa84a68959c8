package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// FailureDomains returns Ceph's default CRUSH types below the root, from the narrowest.
func FailureDomains() []string { return crush.DefaultTypes() }

// Wider reports whether a bucket of type a can contain buckets of type b. It is false if either is not a default type.
func Wider(a, b string) bool { return crush.DefaultTypes().Wider(a, b) }

// IsInternal reports whether a pool belongs to Holdfast or to Ceph's manager.
func IsInternal(pool string) bool { return pool == config.PoolRecords || placement.OfManager(pool) }

// SpreadInternalPools gives the records pool and the manager's pools the widest failure domain of the other pools, if there are enough
// buckets of that type. Otherwise the loss of a zone could stop volumes whose own pools survive it. These internal pools return to a
// narrower domain when no other pool uses the wider one. The function skips a pool that stores more than maxStored, and a pool with a rule
// that an administrator has chosen.
func SpreadInternalPools(ctx context.Context, c ceph.Cluster, maxStored storage.Bytes) error {
	keeper := keeperOf(c)
	known, err := keeper.Settings(ctx)
	if err != nil {
		return fmt.Errorf("list the pools: %w", err)
	}
	if len(widerThanHosts(known)) == 0 {
		return nil
	}
	dump, err := commands.OSDTree(ctx, c)
	if err != nil {
		return fmt.Errorf("read the CRUSH hierarchy: %w", err)
	}
	tree := hierarchyOf(dump)
	domains := append(widerThanHosts(slices.DeleteFunc(slices.Clone(known), func(p *coordinatorv1.Pool) bool {
		return IsInternal(p.GetName())
	})), "host")
	for _, p := range known {
		if !IsInternal(p.GetName()) || !hasOwnRule(p) || storage.Bytes(p.GetStoredBytes()) > maxStored {
			continue
		}
		if err := spreadInternalPool(ctx, c, p, domains, tree.usable); err != nil {
			return fmt.Errorf("set the failure domain of pool %s: %w", p.GetName(), err)
		}
	}
	return nil
}

// spreadInternalPool gives a pool the first of the failure domains that has enough buckets. Two buckets are enough for pairs of copies, so
// that neither has all of them.
func spreadInternalPool(ctx context.Context, c ceph.Cluster, p *coordinatorv1.Pool, domains []string, buckets func(string) int) error {
	now := p.GetFailureDomain()
	for i, d := range domains {
		switch {
		case d == now && !pools.IsPairsRule(p.GetRule()):
			return nil
		case d == "host" && !Wider(now, "host"): // RaiseInternalPools handles failure domains up to the host level
			return nil
		case buckets(d) >= int(p.GetSize()):
			return spreadOver(ctx, c, p.GetName(), d)
		case buckets(d) == 2:
			for _, narrower := range domains[i+1:] {
				if fits, err := pools.SpreadInPairs(ctx, c, p.GetName(), d, narrower); fits || err != nil {
					return err
				}
			}
		}
		if d == now { // a bucket may be missing only temporarily
			break
		}
	}
	return nil
}

// hasOwnRule reports whether Ceph or Holdfast chose an internal pool's rule.
func hasOwnRule(p *coordinatorv1.Pool) bool {
	return pools.IsPairsRule(p.GetRule()) || slices.Contains([]string{
		defaultRule, p.GetName(), "over_osds", "over_two_hosts", "over_hosts", ruleFor(p.GetFailureDomain()),
	}, p.GetRule())
}

// widerThanHosts returns the pools' failure domains above the host, from the widest.
func widerThanHosts(known []*coordinatorv1.Pool) (domains []string) {
	for _, d := range slices.Backward(FailureDomains()) {
		if Wider(d, "host") && slices.ContainsFunc(known, func(p *coordinatorv1.Pool) bool { return p.GetFailureDomain() == d }) {
			domains = append(domains, d)
		}
	}
	return domains
}

// PlaceableOSDs returns the new OSDs that may get a weight, and the reasons why the others must wait. For example, if a pool's failure
// domain is the zone, CRUSH drops any copy that it would place on a host outside all zones.
func PlaceableOSDs(ctx context.Context, c ceph.Cluster, fresh []int) (ready []int, held []string, err error) {
	if len(fresh) == 0 {
		return nil, nil, nil
	}
	keeper := keeperOf(c)
	known, err := keeper.Settings(ctx)
	if err != nil {
		return nil, nil, fmt.Errorf("list the pools: %w", err)
	}
	dump, err := commands.OSDTree(ctx, c)
	if err != nil {
		return nil, nil, fmt.Errorf("read the CRUSH hierarchy: %w", err)
	}
	ready, held = holdOutside(dump, widerThanHosts(known), fresh)
	return ready, held, nil
}

func holdOutside(dump commands.Tree, domains []string, osds []int) (ready []int, held []string) {
	tree := hierarchyOf(dump)
	for _, osd := range osds {
		host := ""
		if i := slices.IndexFunc(dump.Nodes, func(n commands.TreeNode) bool { return slices.Contains(n.Children, osd) }); i >= 0 {
			host = dump.Nodes[i].Name
		}
		if i := slices.IndexFunc(domains, func(d string) bool { return tree.ancestor(host, d) == "" }); i >= 0 {
			held = append(held, fmt.Sprintf("osd.%d gets no data until host %s is in a %s in the CRUSH map, because a pool uses that "+
				"bucket type as its failure domain",
				osd, host,
				domains[i]))
		} else {
			ready = append(ready, osd)
		}
	}
	return ready, held
}

func ruleFor(domain string) string { return "holdfast-" + domain + "s" }

// spreadOver gives a replicated pool a rule with another failure domain.
func spreadOver(ctx context.Context, c commands.Conn, pool, domain string) error {
	rule := ruleFor(domain)
	if err := commands.CreateReplicatedRule(ctx, c, rule, domain); err != nil {
		return err
	}
	return commands.PoolSet(ctx, c, pool, "crush_rule", rule)
}

// sharedDomains computes the value of Copies.Domains. It uses the actual placement instead of the pools' rules, so it is also right for
// rules that an administrator wrote.
func sharedDomains(c placement.Cluster, hosts map[int]string) (map[string]string, error) {
	tree := hierarchyOfMap(c.Crush)
	for _, kind := range slices.Backward(c.Crush.Types) {
		if !Wider(kind.Name, "host") {
			continue
		}
		domains, members := map[string]string{}, map[string]int{}
		for _, host := range hosts {
			if bucket := tree.ancestor(host, kind.Name); bucket != "" && domains[host] == "" {
				domains[host] = kind.Name + " " + bucket
				members[domains[host]]++
			}
		}
		maps.DeleteFunc(domains, func(_, domain string) bool { return members[domain] == 1 })
		if len(domains) == 0 {
			continue
		}
		most, err := c.MostTogetherWhenUp(func(osd int) string { return domains[hosts[osd]] })
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(slices.Collect(maps.Values(most)), func(copies int) bool { return copies > 1 }) {
			return domains, nil
		}
	}
	return map[string]string{}, nil
}
