package crush

import (
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Op is the operation of a rule's step (CRUSH_RULE_* in crush.h).
type Op uint32

// The operations, with the numbers that binary maps use for them.
const (
	OpNoop Op = iota
	OpTake
	OpChooseFirstN
	OpChooseIndep
	OpEmit
	_
	OpChooseleafFirstN
	OpChooseleafIndep
	OpSetChooseTries
	OpSetChooseleafTries
	OpSetChooseLocalTries
	OpSetChooseLocalFallbackTries
	OpSetChooseleafVaryR
	OpSetChooseleafStable
	OpSetMSRDescents
	OpSetMSRCollisionTries
	OpChooseMSR
)

// Step is one step of a rule. Depending on the operation, Arg1 is the item to take, the number of items to choose or the value to set. Arg2
// is the type to choose.
type Step struct {
	Op         Op
	Arg1, Arg2 int32
}

// Rule types (enum crush_rule_type in crush.h). The first two are also pool types. The other two are MSR (multi-step retry) rules, which
// retry all of their steps: MSRFirstN for replicated pools, and MSRIndep for erasure-coded pools.
const (
	Replicated = 1
	Erasure    = 3
	MSRFirstN  = 4
	MSRIndep   = 5
)

// ruleTypes maps the names in text maps to rule types.
var ruleTypes = map[string]uint8{"replicated": Replicated, "erasure": Erasure, "msr_firstn": MSRFirstN, "msr_indep": MSRIndep}

// Rule maps an input to a list of OSDs.
type Rule struct {
	ID      int
	Name    string
	Type    uint8
	Ruleset uint8 // equal to ID in all modern maps
	// MinSize and MaxSize limit the pool sizes that the rule applies to. In Ceph 17 and later, a rule applies to pools of any size: text
	// and JSON maps omit both fields, and binary maps store 1 and 100.
	MinSize, MaxSize uint8
	Steps            []Step
}

// MSR reports whether the rule is a multi-step retry rule, which Ceph 19 introduced.
func (r *Rule) MSR() bool { return r.Type == MSRFirstN || r.Type == MSRIndep }

// The defaults of MinSize and MaxSize (CrushWrapper::encode).
const (
	defaultRuleMinSize = 1
	defaultRuleMaxSize = 100
)

// hasSizes reports whether the rules in the map's text form include min_size and max_size. Ceph 16 requires them, and later releases omit
// them. A binary map always contains the sizes, so its release has to be guessed. It counts as newer than Ceph 16 if it supports MSR rules,
// or if every rule has min_size 1 and max_size 100.
func (m *Map) hasSizes() bool {
	return m.explicitSizes || !m.hasMSRTunables() && slices.ContainsFunc(m.Rules, func(r *Rule) bool {
		return r != nil && (r.MinSize != defaultRuleMinSize || r.MaxSize != defaultRuleMaxSize)
	})
}

// hasMSRTunables reports whether the map's binary form includes the MSR tunables. The encoding of Ceph 18 and older ends before these
// fields.
func (m *Map) hasMSRTunables() bool {
	descents, collisionTries := m.msrTries()
	return m.msr || descents != defaultMSRTries || collisionTries != defaultMSRTries ||
		slices.ContainsFunc(m.Rules, func(r *Rule) bool { return r != nil && r.MSR() })
}

// msrTries returns the tunables of MSR rules. A map that was built in code may have 0 for both, which means the defaults.
func (m *Map) msrTries() (descents, collisionTries uint32) {
	t := m.Tunables
	if !m.msr && t.MSRDescents == 0 && t.MSRCollisionTries == 0 {
		return defaultMSRTries, defaultMSRTries
	}
	return t.MSRDescents, t.MSRCollisionTries
}

// addRule stores a rule at the index that corresponds to its ID.
func (m *Map) addRule(r *Rule) error {
	if r.ID < 0 || r.ID >= maxRules {
		return fault.New(fault.Invalid, "rule %s has id %d: rule ids must be from 0 to %d", r.Name, r.ID, maxRules-1)
	}
	for len(m.Rules) <= r.ID {
		m.Rules = append(m.Rules, nil)
	}
	if m.Rules[r.ID] != nil {
		return fault.New(fault.Invalid, "rules %s and %s have the same id, %d", m.Rules[r.ID].Name, r.Name, r.ID)
	}
	m.Rules[r.ID] = r
	return nil
}
