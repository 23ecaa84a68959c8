package pools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// layout is the part of a policy that a pool's CRUSH rule implements.
type layout struct {
	domain, class string
	grouping      placement.Grouping
}

func advisedLayout(a *placement.Advice) layout {
	return layout{a.Domain, a.Policy.Class, a.Policy.Grouping}
}

func (l layout) String() string {
	text := fmt.Sprintf("failure domain %s (class %q)", l.domain, l.class)
	if g := l.grouping; g.Copies > 0 {
		text += fmt.Sprintf(", each with %d copies on different %ss", g.Copies, g.SubDomain)
	}
	return text
}

// layoutOf is like spread, but also recognises the rule that this package creates for a grouping.
func (w world) layoutOf(p *osdmap.Pool) (l layout) {
	r := w.rule(p)
	l.domain, l.class = w.spread(r)
	if r == nil || r.Name != p.Name && !IsPairsRule(r.Name) || len(r.Steps) != 4 {
		return l
	}
	outer, inner := r.Steps[1], r.Steps[2]
	if outer.Op == crush.OpChooseFirstN && outer.Arg1 == 0 && inner.Op == crush.OpChooseleafFirstN && inner.Arg1 > 1 {
		l.domain, l.grouping = w.typeName(int(outer.Arg2)), placement.Grouping{Copies: int(inner.Arg1), SubDomain: l.domain}
	}
	return l
}

// ErrGroupingChanged means that a policy has another number of copies in each failure domain than its existing pool.
var ErrGroupingChanged = errors.New("the copies in each failure domain are fixed")

// checkGrouping refuses to change the grouping of an existing pool, and refuses grouped copies that the CRUSH map cannot place.
func (w world) checkGrouping(name string, root *crush.Bucket, a *placement.Advice) error {
	p, want := w.pool(name), advisedLayout(a)
	if p != nil {
		has := w.layoutOf(p)
		// A grouping satisfies a policy for its narrower type, as a rule that an administrator has written may do.
		dropsGrouping := has.grouping.Copies > 0 && a.Policy.Size > 0 && a.Policy.Domain != has.grouping.SubDomain
		if has != want && (want.grouping.Copies > 0 || dropsGrouping) {
			return fault.New(fault.Unsupported, "%w: pool %s has the %s, and cannot change to the %s: restore its settings, or create "+
				"another pool and move the data", ErrGroupingChanged, name, has, want)
		}
	}
	switch g := want.grouping; {
	case g.Copies == 0 || p != nil && a.Size <= p.Size:
	case !crush.TypesOf(w.crush).Wider(a.Domain, g.SubDomain):
		return fault.New(fault.Invalid, "pool %s: %s and %s must be CRUSH types, and the second must be narrower, as with room and host",
			name, a.Domain, g.SubDomain)
	case a.Inventory.Count(a.Domain) == 0:
		return fault.New(fault.Precondition, "%w for pool %s: %s", ErrTooFewDomains, name, hostsOutside(a.Domain))
	case g.Capacity(w.crush, root, a.Domain) < a.Size:
		return fault.New(fault.Precondition, "%w for pool %s: %d copies need %d %ss with %d %ss each: add OSDs, or change the pool's settings",
			ErrTooFewDomains, name, a.Size, a.Size/g.Copies, a.Domain, g.Copies, g.SubDomain)
	}
	return nil
}

// ensureGroupingRule adds a rule to the CRUSH map unless its name exists, because no command creates a rule with two steps.
func ensureGroupingRule(ctx context.Context, c ceph.Cluster, name string, l layout) error {
	w, err := read(ctx, c)
	if err != nil || slices.ContainsFunc(w.crush.Rules, func(r *crush.Rule) bool { return r != nil && r.Name == name }) {
		return err
	}
	root := w.root("", l.class)
	if root == nil {
		return fault.New(fault.Precondition, "the CRUSH map no longer has OSDs of the class %q", l.class)
	}
	after, err := l.grouping.WithRule(w.crush, name, root.ID, l.domain)
	if err != nil {
		return err
	}
	return w.replaceCrush(ctx, c, after)
}

func (s *create) ensureGroupingRule(ctx context.Context) error {
	return ceph.Patiently(ctx, s.heartbeat, func() error { return ensureGroupingRule(ctx, s.cluster, s.Name, advisedLayout(s.Advice)) })
}

const pairsRulePrefix = "holdfast-two-per-"

// IsPairsRule reports whether SpreadInPairs has created the CRUSH rule of this name.
func IsPairsRule(name string) bool { return strings.HasPrefix(name, pairsRulePrefix) }

// SpreadInPairs gives a replicated pool a rule with at most two copies in each bucket of the type domain, and one in each subDomain. It
// returns false and changes nothing if the pool's copies do not fit. It moves data without a plan, so it is only for small pools.
func SpreadInPairs(ctx context.Context, c ceph.Cluster, pool, domain, subDomain string) (fits bool, err error) {
	w, err := read(ctx, c)
	if err != nil {
		return false, err
	}
	p, root, pairs := w.pool(pool), w.root("", ""), placement.Grouping{Copies: 2, SubDomain: subDomain}
	if p == nil || root == nil || w.inventory(root).Count(domain) == 0 || pairs.Capacity(w.crush, root, domain) < p.Size {
		return false, nil
	}
	rule := pairsRulePrefix + domain + "-by-" + subDomain
	if w.state(pool).Rule == rule {
		return true, nil
	}
	if err := ensureGroupingRule(ctx, c, rule, layout{domain: domain, grouping: pairs}); err != nil {
		return true, err
	}
	return true, commands.PoolSet(ctx, c, pool, "crush_rule", rule)
}
