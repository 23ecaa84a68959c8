package crush

import "github.com/holdfast-storage/holdfast/pkg/base/fault"

// msrRule is a compiled MSR rule: its settings and its blocks.
type msrRule struct {
	firstN               bool // empty positions are omitted from the result
	descents, collisions uint32
	blocks               []msrBlock
	// malformed is set if Ceph does not accept the order of the steps. Such a rule maps nothing.
	malformed bool
}

// msrBlock is one `take, choosemsr ..., emit`.
type msrBlock struct {
	root    int // the bucket's index
	choices []Step
}

// msrRule compiles an MSR rule. It returns an error for a rule that would make Ceph's daemons abort.
func (m *Map) msrRule(r *Rule) (*msrRule, error) {
	plan := &msrRule{firstN: r.Type == MSRFirstN}
	plan.descents, plan.collisions = m.msrTries()
	steps := r.Steps
	for ; len(steps) > 0 && plan.set(steps[0]); steps = steps[1:] {
	}
	for len(steps) > 0 {
		end := 1
		for end < len(steps) && steps[end].Op == OpChooseMSR {
			end++
		}
		if steps[0].Op != OpTake || end == len(steps) || steps[end].Op != OpEmit || steps[0].Arg1 >= 0 && end > 1 {
			plan.malformed = true
			return plan, nil
		}
		if err := m.validateMSRBlock(ItemID(steps[0].Arg1), steps[1:end]); err != nil {
			return nil, fault.New(fault.Invalid, "rule %s: %w", r.Name, err)
		}
		plan.blocks = append(plan.blocks, msrBlock{root: int(-1 - steps[0].Arg1), choices: steps[1:end]})
		steps = steps[end+1:]
	}
	return plan, nil
}

// set applies one of the steps before the first block. It returns false for other steps.
func (r *msrRule) set(s Step) bool {
	switch s.Op {
	case OpSetMSRDescents:
		r.descents = uint32(s.Arg1)
	case OpSetMSRCollisionTries:
		r.collisions = uint32(s.Arg1)
	default:
		return false
	}
	return true
}

func (m *Map) validateMSRBlock(root ItemID, choices []Step) error {
	if m.Bucket(root) == nil {
		return fault.New(fault.Invalid, "the take step refers to item %d, which is not a bucket in the map", root)
	}
	if len(choices) == 0 {
		return fault.New(fault.Invalid, "there is no choosemsr step between take and emit: add one that chooses OSDs")
	}
	for _, s := range choices {
		if s.Arg1 < 0 || s.Arg1 > maxReplicas {
			return fault.New(fault.Invalid, "step `choosemsr %d` is out of range: the number must be from 0 to %d", s.Arg1, maxReplicas)
		}
	}
	return nil
}
