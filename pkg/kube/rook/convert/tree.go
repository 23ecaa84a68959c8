package convert

import (
	"maps"
	"slices"
	"strings"
)

// place is the source position from which a node was read.
type place struct {
	file string
	line int
	path string
	// byDefault is true for a default of Rook's chart. The file and the line are then those of the values.
	byDefault bool
}

// below returns the place of a field that has no line of its own.
func (p place) below(key string) place {
	switch {
	case strings.ContainsAny(key, "./ \t\n"):
		p.path += "[" + strings.Join(strings.Fields(key), " ") + "]"
	case p.path == "":
		p.path = key
	default:
		p.path += "." + key
	}
	return p
}

// node is a YAML value together with its source position. A nil node is an absent value, and all methods accept it.
type node struct {
	at     place
	fields map[string]*node // not nil for a mapping
	items  []*node          // not nil for a list
	value  any              // the value of a scalar: nil, bool, int64, float64 or string
	text   string           // a scalar as it was written
	// literal is true for a block scalar, whose lines correspond to lines of the file.
	literal bool
	// optional is true if this field does not affect which data the cluster stores. Such a field is dropped if Holdfast does not accept it.
	optional bool
	// accepted is true for a field that Holdfast reads although its schema does not list it.
	accepted bool
}

func newMap(at place) *node { return &node{at: at, fields: map[string]*node{}} }

func newList(at place, items ...*node) *node {
	return &node{at: at, items: append([]*node{}, items...)}
}

func newScalar(at place, value any) *node {
	text, _ := value.(string)
	return &node{at: at, value: value, text: text}
}

func (n *node) isMap() bool  { return n != nil && n.fields != nil }
func (n *node) isList() bool { return n != nil && n.items != nil }
func (n *node) isNull() bool { return n == nil || !n.isMap() && !n.isList() && n.value == nil }
func (n *node) isTrue() bool { return n != nil && n.value == true }

// isEmpty reports whether n is null, or an empty string, mapping or list.
func (n *node) isEmpty() bool {
	return n == nil || len(n.fields)+len(n.items) == 0 && (n.value == nil || n.value == "")
}

// isZero reports whether n contains only zero values, which `kubectl get` prints for fields that the user did not set.
func (n *node) isZero() bool {
	if n.isEmpty() || n.value == false || n.value == int64(0) || n.value == 0.0 {
		return true
	}
	return n.isMap() && !slices.ContainsFunc(n.keys(), func(key string) bool { return !n.fields[key].isZero() })
}

// hasVariable reports whether n is a scalar with one of Flux's variables, or a list with such a scalar.
func (n *node) hasVariable() bool {
	return strings.Contains(n.str(), "${") || slices.ContainsFunc(n.list(), (*node).hasVariable)
}

// str returns the text of a scalar, and "" for anything else.
func (n *node) str() string {
	if n.isNull() {
		return ""
	}
	return n.text
}

func (n *node) integer() int64 {
	if n == nil {
		return 0
	}
	i, _ := n.value.(int64)
	return i
}

func (n *node) list() []*node {
	if n == nil {
		return nil
	}
	return n.items
}

func (n *node) keys() []string {
	if n == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(n.fields))
}

func (n *node) get(keys ...string) *node {
	for _, key := range keys {
		if n == nil {
			return nil
		}
		n = n.fields[key]
	}
	return n
}

// take removes a field and returns it.
func (n *node) take(key string) *node {
	taken := n.get(key)
	if taken != nil {
		delete(n.fields, key)
	}
	return taken
}

// put stores a field, unless child is nil or n is not a mapping.
func (n *node) put(key string, child *node) {
	if n.isMap() && child != nil {
		n.fields[key] = child
	}
}

// set stores a scalar. The scalar inherits the source position of the field that it replaces.
func (n *node) set(key string, value any) *node {
	if n == nil {
		return newScalar(place{}, value)
	}
	child := newScalar(n.at.below(key), value)
	if old := n.get(key); old != nil {
		child.at = old.at
	}
	n.put(key, child)
	return child
}

// setDefault stores a scalar if the field has no value.
func (n *node) setDefault(key string, value any) {
	if n.get(key).isEmpty() {
		n.set(key, value)
	}
}

// ensure returns a field, and first creates it as a mapping if it has no value.
func (n *node) ensure(key string) *node {
	if n.isMap() && n.get(key).isNull() {
		n.put(key, newMap(n.at.below(key)))
	}
	return n.get(key)
}

// filter keeps the items of a list for which keep returns true.
func (n *node) filter(keep func(*node) bool) {
	if n.isList() {
		n.items = slices.DeleteFunc(n.items, func(item *node) bool { return !keep(item) })
	}
}

// walk calls visit for n and everything below it, parents first.
func (n *node) walk(visit func(*node)) {
	if n == nil {
		return
	}
	visit(n)
	for _, key := range n.keys() {
		n.fields[key].walk(visit)
	}
	for _, item := range n.items {
		item.walk(visit)
	}
}

func (n *node) clone() *node {
	if n == nil {
		return nil
	}
	twin := *n
	twin.fields, twin.items = maps.Clone(n.fields), slices.Clone(n.items)
	for key, child := range twin.fields {
		twin.fields[key] = child.clone()
	}
	for i, item := range twin.items {
		twin.items[i] = item.clone()
	}
	return &twin
}

// plain returns n in the types of encoding/json, with int64 for whole numbers.
func (n *node) plain() any {
	switch {
	case n == nil:
		return nil
	case n.isMap():
		fields := map[string]any{}
		for key, child := range n.fields {
			fields[key] = child.plain()
		}
		return fields
	case n.isList():
		items := []any{}
		for _, item := range n.items {
			items = append(items, item.plain())
		}
		return items
	}
	return n.value
}

// merge merges the node over into the node base, as Helm does. Mappings are merged, and any other value, including
// null, replaces the old one. merge modifies base.
func merge(base, over *node) *node {
	switch {
	case over == nil:
		return base
	case !base.isMap() || !over.isMap():
		return over
	}
	base.at = over.at
	for key, child := range over.fields {
		base.fields[key] = merge(base.fields[key], child)
	}
	return base
}
