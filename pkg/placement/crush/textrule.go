package crush

import "math"

// rule reads `rule NAME { ... }`; the name may be missing.
func (r *textReader) rule() error {
	if err := r.makeShadows(); err != nil {
		return err
	}
	rule := &Rule{ID: -1, MinSize: defaultRuleMinSize, MaxSize: defaultRuleMaxSize}
	var err error
	if r.peek() != "{" {
		if rule.Name, err = r.name("name of a rule"); err != nil {
			return err
		}
	}
	if err := r.expect("{"); err != nil {
		return err
	}
	for !r.skip("}") {
		if err := r.ruleLine(rule); err != nil {
			return err
		}
	}
	if rule.ID < 0 {
		return r.errorf("the rule %s has no id", rule.Name)
	}
	rule.Ruleset = uint8(rule.ID)
	if err := r.m.addRule(rule); err != nil {
		return r.errorf("%w", err)
	}
	return nil
}

func (r *textReader) ruleLine(rule *Rule) error {
	word, err := r.next("'}' of rule " + rule.Name)
	if err != nil {
		return err
	}
	switch word {
	case "id", "ruleset":
		id, err := r.integer("id of a rule", 0, maxRules-1)
		rule.ID = int(id)
		return err
	case "type":
		return r.ruleType(rule)
	case "min_size":
		return r.size(&rule.MinSize)
	case "max_size":
		return r.size(&rule.MaxSize)
	case "step":
		step, err := r.step()
		rule.Steps = append(rule.Steps, step)
		return err
	default:
		return r.errorf("unexpected %q in rule %s: want id, type, min_size, max_size, step or }", word, rule.Name)
	}
}

func (r *textReader) size(to *uint8) error {
	n, err := r.integer("size", 0, math.MaxUint8)
	*to, r.m.explicitSizes = uint8(n), true
	return err
}

func (r *textReader) ruleType(rule *Rule) error {
	for name, kind := range ruleTypes {
		if r.skip(name) {
			rule.Type = kind
			return nil
		}
	}
	n, err := r.integer("type of a rule (replicated, erasure, msr_firstn, msr_indep)", 0, math.MaxUint8)
	rule.Type = uint8(n)
	return err
}

// setOps are the steps that change how the steps after them search.
var setOps = map[string]Op{
	"set_choose_tries":                OpSetChooseTries,
	"set_chooseleaf_tries":            OpSetChooseleafTries,
	"set_choose_local_tries":          OpSetChooseLocalTries,
	"set_choose_local_fallback_tries": OpSetChooseLocalFallbackTries,
	"set_chooseleaf_vary_r":           OpSetChooseleafVaryR,
	"set_chooseleaf_stable":           OpSetChooseleafStable,
	"set_msr_descents":                OpSetMSRDescents,
	"set_msr_collision_tries":         OpSetMSRCollisionTries,
}

func (r *textReader) step() (Step, error) {
	word, err := r.name("step")
	if err != nil {
		return Step{}, err
	}
	if op, ok := setOps[word]; ok {
		n, err := r.integer("value of "+word, 0, math.MaxInt32)
		return Step{Op: op, Arg1: int32(n)}, err
	}
	switch word {
	case "noop":
		return Step{}, nil
	case "emit":
		return Step{Op: OpEmit}, nil
	case "take":
		return r.takeStep()
	case "choose":
		return r.chooseStep(OpChooseFirstN, OpChooseIndep)
	case "chooseleaf":
		return r.chooseStep(OpChooseleafFirstN, OpChooseleafIndep)
	case "choosemsr":
		return r.chosenStep(OpChooseMSR)
	default:
		return Step{}, r.errorf("unknown step %s: %s", word, newerReleaseHint)
	}
}

func (r *textReader) takeStep() (Step, error) {
	id, err := r.item()
	if err != nil || !r.skip("class") {
		return Step{Op: OpTake, Arg1: int32(id)}, err
	}
	class, err := r.name("class")
	if err != nil {
		return Step{}, err
	}
	if b := r.m.Bucket(id); b != nil {
		for _, s := range b.Shadows {
			if s.Class == class {
				return Step{Op: OpTake, Arg1: int32(s.ID)}, nil
			}
		}
	}
	return Step{}, r.errorf("no device under item %d has the class %s", id, class)
}

func (r *textReader) chooseStep(firstN, indep Op) (Step, error) {
	if r.skip("firstn") {
		return r.chosenStep(firstN)
	}
	if err := r.expect("indep"); err != nil {
		return Step{}, err
	}
	return r.chosenStep(indep)
}

// chosenStep reads the count and the bucket type of a choose step.
func (r *textReader) chosenStep(op Op) (Step, error) {
	step := Step{Op: op}
	n, err := r.integer("number to choose", math.MinInt16, math.MaxInt16)
	if err != nil {
		return step, err
	}
	if err := r.expect("type"); err != nil {
		return step, err
	}
	kind, err := r.kind()
	step.Arg1, step.Arg2 = int32(n), int32(kind)
	return step, err
}

// defaultChooseArgsText is how crushtool writes DefaultChooseArgs: as an unsigned number.
const defaultChooseArgsText = "18446744073709551615"

// chooseArgs reads `choose_args INDEX { { bucket_id N weight_set [...] ids [...] } ... }`.
func (r *textReader) chooseArgs() error {
	if err := r.makeShadows(); err != nil {
		return err
	}
	index := DefaultChooseArgs
	if !r.skip(defaultChooseArgsText) {
		var err error
		if index, err = r.integer("index of choose_args", math.MinInt64, math.MaxInt64); err != nil {
			return err
		}
	}
	set := ChooseArgs{Index: index}
	for _, other := range r.m.ChooseArgs {
		if other.Index == index {
			return r.errorf("choose_args %d is defined twice", index)
		}
	}
	if err := r.expect("{"); err != nil {
		return err
	}
	for !r.skip("}") {
		arg, err := r.chooseArg()
		if err != nil {
			return err
		}
		if err := r.m.validateChooseArg(arg); err != nil {
			return r.errorf("%w", err)
		}
		set.Args = append(set.Args, arg)
	}
	r.m.ChooseArgs = append(r.m.ChooseArgs, set)
	return nil
}

func (r *textReader) chooseArg() (ChooseArg, error) {
	var arg ChooseArg
	if err := r.expect("{"); err != nil {
		return arg, err
	}
	for !r.skip("}") {
		word, err := r.next("'}' of choose_args")
		if err != nil {
			return arg, err
		}
		switch word {
		case "bucket_id":
			var n int64
			n, err = r.integer("id of a bucket", -maxBuckets, -1)
			arg.Bucket = ItemID(n)
		case "weight_set":
			err = r.weightSet(&arg)
		case "ids":
			err = r.chooseIDs(&arg)
		default:
			err = r.errorf("unexpected %q in choose_args: want bucket_id, weight_set, ids or }", word)
		}
		if err != nil {
			return arg, err
		}
	}
	return arg, nil
}

func (r *textReader) weightSet(arg *ChooseArg) error {
	if err := r.expect("["); err != nil {
		return err
	}
	for !r.skip("]") {
		if err := r.expect("["); err != nil {
			return err
		}
		weights := []Weight{}
		for !r.skip("]") {
			w, err := r.weight(math.MaxUint32)
			if err != nil {
				return err
			}
			weights = append(weights, w)
		}
		arg.WeightSet = append(arg.WeightSet, weights)
	}
	return nil
}

func (r *textReader) chooseIDs(arg *ChooseArg) error {
	if err := r.expect("["); err != nil {
		return err
	}
	for !r.skip("]") {
		n, err := r.integer("id", math.MinInt32, math.MaxInt32)
		if err != nil {
			return err
		}
		arg.IDs = append(arg.IDs, ItemID(n))
	}
	return nil
}
