package placement

import (
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// SetFailureDomain gives a pool a copy of its rule with another failure domain ("rack", "host", "osd"). The new rule is named POOL_DOMAIN,
// or POOL_DOMAIN_2 and so on if that name is taken. A rule with several choose steps is rejected, because it specifies more than just a
// failure domain.
func (e *Editor) SetFailureDomain(pool, domain string) error {
	i := slices.IndexFunc(e.osds.Pools, func(p osdmap.Pool) bool { return p.Name == pool })
	if i < 0 {
		return fault.New(fault.NotFound, "there is no pool %s", pool)
	}
	kind := slices.IndexFunc(e.crush.Types, func(t crush.Type) bool { return t.Name == domain })
	if kind < 0 {
		return fault.New(fault.NotFound, "the CRUSH map has no type %s", domain)
	}
	if err := e.saveIntermediate(); err != nil {
		return err
	}
	p := &e.osds.Pools[i]
	rule, err := e.spreadOver(p, e.crush.Types[kind])
	if err != nil {
		return err
	}
	e.osds.Pools = slices.Clone(e.osds.Pools)
	if same := e.nameRule(rule, p.Size); same != nil {
		rule = same
	} else {
		e.crush.Rules = append(e.crush.Rules, rule)
		e.last = append(e.last, createRule(e.crush, rule, domain))
	}
	e.osds.Pools[i].Rule = int(rule.Ruleset)
	e.last = append(e.last, "ceph osd pool set "+shell.Quote(pool)+" crush_rule "+shell.Quote(rule.Name))
	return nil
}

// nameRule gives a new rule an unused name. If the name were taken, Ceph would silently keep the existing rule and report success. If a
// candidate name belongs to a rule that is equivalent for pools of the given size, nameRule returns that existing rule instead.
func (e *Editor) nameRule(rule *crush.Rule, size int) *crush.Rule {
	desired := rule.Name
	for n := 2; ; n++ {
		i := slices.IndexFunc(e.crush.Rules, func(r *crush.Rule) bool { return r != nil && r.Name == rule.Name })
		if i < 0 {
			return nil
		}
		r := e.crush.Rules[i]
		if r.Type == rule.Type && slices.Equal(r.Steps, rule.Steps) && int(r.MinSize) <= size && size <= int(r.MaxSize) {
			return r
		}
		rule.Name = fmt.Sprintf("%s_%d", desired, n)
	}
}

// spreadOver copies a pool's rule for another failure domain.
func (e *Editor) spreadOver(p *osdmap.Pool, domain crush.Type) (*crush.Rule, error) {
	w := &world{Cluster: Cluster{OSDs: e.osds, Crush: e.crush}}
	id := osdmap.RuleOf(e.crush, p)
	if id < 0 {
		return nil, fault.New(fault.Precondition, "pool %s has no CRUSH rule", p.Name)
	}
	if e.crush.Rules[id].MSR() {
		return nil, fault.New(fault.Precondition,
			"CRUSH rule %s of pool %s is a multi-step retry (MSR) rule: add the desired rule to the CRUSH map manually, and simulate with that map",
			e.crush.Rules[id].Name, p.Name)
	}
	rule := *e.crush.Rules[id]
	rule.ID = len(e.crush.Rules)
	if rule.ID > 255 {
		return nil, fault.New(fault.Precondition, "the CRUSH map already has the maximum of %d rules: remove an unused rule", rule.ID)
	}
	rule.Ruleset, rule.Name = uint8(rule.ID), p.Name+"_"+domain.Name
	rule.Steps = slices.Clone(rule.Steps)
	choices, root := 0, crush.ItemID(0)
	for i := range rule.Steps {
		s := &rule.Steps[i]
		switch s.Op {
		case crush.OpTake:
			root = crush.ItemID(s.Arg1)
		case crush.OpChooseFirstN, crush.OpChooseleafFirstN:
			choices++
			s.Op, s.Arg2 = chooseOp(domain.ID, crush.OpChooseFirstN, crush.OpChooseleafFirstN), int32(domain.ID)
		case crush.OpChooseIndep, crush.OpChooseleafIndep:
			choices++
			s.Op, s.Arg2 = chooseOp(domain.ID, crush.OpChooseIndep, crush.OpChooseleafIndep), int32(domain.ID)
		}
	}
	if choices != 1 {
		return nil, fault.New(fault.Precondition,
			"CRUSH rule %s of pool %s has %d choose steps: add the desired rule to the CRUSH map manually, and simulate with that map",
			e.crush.Rules[id].Name, p.Name, choices)
	}
	if n := w.countBelow(root, domain.ID); n < p.Size {
		return nil, fault.New(fault.Precondition, "pool %s of size %d needs %d buckets of type %s below %s, but there are only %d",
			p.Name, p.Size, p.Size, domain.Name, w.name(int32(root)), n)
	}
	return &rule, nil
}

// chooseOp returns choose for OSDs, and chooseleaf for every bucket type.
func chooseOp(kind int, choose, chooseleaf crush.Op) crush.Op {
	if kind == 0 {
		return choose
	}
	return chooseleaf
}

// countBelow counts the items below a bucket that are of the given type and have weight.
func (w *world) countBelow(item crush.ItemID, kind int) (n int) {
	b := w.Crush.Bucket(item)
	if b == nil {
		if kind == 0 {
			return 1
		}
		return 0
	}
	if b.Type == kind {
		return 1
	}
	for i, child := range b.Items {
		if b.Weights[i] > 0 {
			n += w.countBelow(child, kind)
		}
	}
	return n
}

// createRule returns the Ceph command that creates a rule, or manual instructions if no command can create it.
func createRule(m *crush.Map, rule *crush.Rule, domain string) string {
	if rule.Type != crush.Replicated || len(rule.Steps) != 3 {
		return "# add the rule " + rule.Name + " to the CRUSH map: a copy of the pool's rule, with type " + domain + " in its choose step"
	}
	w := &world{Cluster: Cluster{Crush: m}}
	create := "ceph osd crush rule create-replicated " + shell.Join(rule.Name, w.name(rule.Steps[0].Arg1), domain)
	if b := m.Bucket(crush.ItemID(rule.Steps[0].Arg1)); b != nil && b.Class != "" {
		create += " " + shell.Quote(b.Class)
	}
	return create
}
