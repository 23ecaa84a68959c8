package convert

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// check reports the parts of a normalized node that the API server would reject.
func (c checker) check(n *node, s *schema) { c.checkBelow(n, s, s) }

// checkBelow returns false if the caller must remove the node.
func (c checker) checkBelow(n *node, s, root *schema) (keep bool) {
	before := len(c.notes)
	for _, key := range n.keys() {
		child, field := n.get(key), s.field(key)
		switch {
		case child.accepted:
		case field == nil:
			c.checkUnknown(n, key, s, root)
		case !c.checkBelow(child, field, root) || s.omits(key, child):
			n.take(key)
		}
	}
	for i, item := range n.items {
		c.checkBelow(item, s.Items, root)
		if len(s.ListKeys) == 1 && repeats(n.items[:i], item, s.ListKeys[0]) {
			c.refuse(item, "an earlier entry has the same %s: remove one", s.ListKeys[0])
		}
	}
	problems := c.problemsOf(n, s)
	if len(problems) > 0 && (s.Opaque && len(s.Properties) <= 1 || s.Items != nil && s.Items.Opaque) {
		c.notes = c.notes[:before] // Holdfast lacks the whole feature, so its fields need no separate notes
	}
	dispensable := n.optional || n.isZero() && !strings.HasSuffix(n.at.path, "]") && s.Required == nil
	for _, problem := range problems {
		if path, rest, _ := strings.Cut(problem, ": "); strings.HasSuffix(n.at.path, strings.TrimPrefix(path, "spec.")) {
			problem = rest
		}
		if dispensable {
			withoutAdvice := strings.NewReplacer(": leave it out, and", ":", ": leave it out", "", "leave it out, and ", "")
			c.dropFeature(n, withoutAdvice.Replace(problem))
		} else {
			c.refuse(n, "%s", problem)
		}
	}
	return len(problems) == 0 || !dispensable
}

// repeats reports whether one of the earlier items of a list has the same value of key.
func repeats(earlier []*node, item *node, key string) bool {
	return slices.ContainsFunc(earlier, func(other *node) bool { return other.get(key).str() == item.get(key).str() })
}

// problemsOf returns the violations of a node's own constraints.
func (c checker) problemsOf(n *node, s *schema) (problems []string) {
	for _, key := range s.Required {
		if n.get(key) == nil {
			problems = append(problems, "the field "+key+" is missing")
		}
	}
	if len(problems) > 0 {
		return problems
	}
	if problem := limitOf(n, s); problem != "" && !n.hasVariable() {
		return []string{problem}
	}
	for _, r := range s.Rules {
		// A variable's value is not known yet. However, a rule that requires the field to be absent or empty rejects any value.
		undecided := n.hasVariable() && r.Rule != "false" && r.Rule != "self == ''" && r.Rule != "self.size() == 0"
		if !undecided && !strings.Contains(r.Rule, "oldSelf") && !c.satisfies(n, s, r) && !c.refuseEntries(n, s, r) {
			problems = append(problems, r.Message)
		}
	}
	return problems
}

// refuseEntries names the entries of a free mapping that each break a rule, and reports whether there are any.
func (c checker) refuseEntries(n *node, s *schema, r *rule) (found bool) {
	if s.AdditionalProperties == nil || n.optional || !c.satisfies(newMap(n.at), s, r) {
		return false
	}
	for _, key := range n.keys() {
		single := newMap(n.at)
		single.put(key, n.get(key))
		if !c.satisfies(single, s, r) {
			_, problem, _ := strings.Cut(r.Message, ": ")
			c.refuse(n.get(key), "%s", cmp.Or(problem, r.Message))
			found = true
		}
	}
	return found
}

func limitOf(n *node, s *schema) string {
	switch {
	case s.Enum != nil && !slices.Contains(s.Enum, n.value):
		return fmt.Sprintf("want one of %v", s.Enum)
	case s.Minimum != nil && float64(n.integer()) < *s.Minimum:
		return fmt.Sprintf("want at least %v", *s.Minimum)
	case s.Maximum != nil && float64(n.integer()) > *s.Maximum:
		return fmt.Sprintf("want at most %v", *s.Maximum)
	case s.MaxLength > 0 && utf8.RuneCountInString(n.text) > s.MaxLength:
		return fmt.Sprintf("want at most %d characters", s.MaxLength)
	case s.MaxItems > 0 && len(n.items) > s.MaxItems, s.MaxProperties > 0 && len(n.fields) > s.MaxProperties:
		return fmt.Sprintf("want at most %d entries", max(s.MaxItems, s.MaxProperties))
	}
	if text, is := n.value.(string); is && s.Pattern != "" {
		if matches, _ := regexp.MatchString(s.Pattern, text); !matches {
			return "want a value that matches " + s.Pattern
		}
	}
	return ""
}

// satisfies evaluates a rule. As in the API server, a rule that cannot be evaluated counts as failed, unless an unexpanded variable may be
// the cause.
func (c checker) satisfies(n *node, s *schema, r *rule) bool {
	if r.program == nil {
		ast, issues := c.cel.Parse(r.Rule)
		if issues.Err() != nil {
			return false
		}
		program, err := c.cel.Program(ast)
		if err != nil {
			return false
		}
		r.program = program
	}
	result, _, err := r.program.Eval(map[string]any{"self": withDefaults(n.plain(), s)})
	if err == nil {
		return result.Value() == true
	}
	variable := false
	n.walk(func(below *node) { variable = variable || below.hasVariable() })
	return variable
}

// withDefaults adds the defaults that the API server adds before it evaluates rules.
func withDefaults(value any, s *schema) any {
	if fields, is := value.(map[string]any); is {
		for key, field := range s.Properties {
			if _, isMap := field.Default.(map[string]any); isMap && fields[key] == nil {
				fields[key] = map[string]any{}
			} else if field.Default != nil && fields[key] == nil {
				fields[key] = field.Default
			}
			withDefaults(fields[key], field)
		}
	}
	return value
}

// markOptional marks the fields that the conversion drops if Holdfast refuses them. Paths are separated by spaces.
func markOptional(n *node, paths string) {
	for path := range strings.FieldsSeq(paths) {
		if field := n.get(strings.Split(path, ".")...); field != nil {
			field.optional = true
		}
	}
}
