package placement

import (
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// checkUnreferenced refuses to remove an item if a rule refers to it, or to something inside it. The rule's pools would have no OSDs, and
// Ceph refuses it too (CrushWrapper::_bucket_is_in_use).
func (e *Editor) checkUnreferenced(item crush.ItemID) error {
	for id, rule := range e.crush.Rules {
		if rule == nil || !e.refersTo(rule, item) {
			continue
		}
		name := (&world{Cluster: Cluster{Crush: e.crush}}).name(int32(item))
		pools := e.poolsOf(id)
		if len(pools) == 0 {
			return fault.New(fault.Precondition,
				"CRUSH rule %s refers to %s by name, and no pool uses the rule: remove the rule first (ceph osd crush rule rm %s)",
				rule.Name, name, shell.Quote(rule.Name))
		}
		return fault.New(fault.Precondition, "CRUSH rule %s of pool %s refers to %s by name: give the pool another rule first (ceph osd pool "+
			"set %s crush_rule RULE), then remove the old rule (ceph osd crush rule rm %s)",
			rule.Name, strings.Join(pools, ", "), name, shell.Quote(pools[0]), shell.Quote(rule.Name))
	}
	return nil
}

// refersTo reports whether a rule has a take step for the item or something inside it, including for a single device class.
func (e *Editor) refersTo(rule *crush.Rule, item crush.ItemID) bool {
	for _, step := range rule.Steps {
		if step.Op != crush.OpTake {
			continue
		}
		at := crush.ItemID(step.Arg1)
		if b := e.crush.Bucket(at); b != nil && b.Class != "" {
			at = b.ShadowOf
		}
		for at != item {
			above := e.crush.Holder(at)
			if above == nil {
				break
			}
			at = above.ID
		}
		if at == item {
			return true
		}
	}
	return false
}

// poolsOf lists the pools that use a rule.
func (e *Editor) poolsOf(rule int) (names []string) {
	for i := range e.osds.Pools {
		if p := &e.osds.Pools[i]; osdmap.RuleOf(e.crush, p) == rule {
			names = append(names, p.Name)
		}
	}
	return names
}
