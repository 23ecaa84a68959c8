package convert

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Limits on one input. Without them, YAML aliases could expand endlessly.
const (
	maxAliased = 100_000
	maxDepth   = 200
)

// parser turns YAML into nodes. It expands aliases and merge keys.
type parser struct {
	*report
	// line maps a line of the text to a line of the file.
	line    func(int) int
	aliased int
}

// parse returns the documents of a text that are not empty.
func (r *report) parse(text []byte, at place, line func(int) int) ([]*node, error) {
	p := parser{report: r, line: line}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	var documents []*node
	for {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF):
			return documents, nil
		case err != nil && strings.Contains(err.Error(), "anchor"): // the library has no error types, and its own message would quote the input
			return nil, fault.New(fault.Invalid, "an alias has no anchor: quote values that start with *")
		case err != nil:
			return nil, fault.New(fault.Invalid, "%w: correct the syntax; if this is a template, render it first", err)
		}
		at.line = line(document.Content[0].Line)
		root, err := p.build(document.Content[0], at, 0, false)
		if err != nil {
			return nil, err
		}
		if !root.isNull() {
			documents = append(documents, root)
		}
	}
}

// parseEmbedded returns the values in a string field, or nil.
func (r *report) parseEmbedded(n *node) (values *node) {
	if n.isMap() {
		return n
	}
	if n.isEmpty() {
		return nil
	}
	documents, err := r.parse([]byte(n.str()), n.at, n.lineOf)
	if err != nil {
		r.refuse(n, "%v", err)
	}
	for _, document := range documents {
		if !document.isMap() {
			r.refuse(n, "want a mapping of values")
			continue
		}
		values = merge(values, document)
	}
	return values
}

// lineOf converts a line number within a string value to a line number in the file.
func (n *node) lineOf(line int) int {
	if n.literal {
		return n.at.line + line
	}
	return n.at.line
}

func (p *parser) build(y *yaml.Node, at place, depth int, aliased bool) (*node, error) {
	if aliased {
		p.aliased++
	}
	if depth > maxDepth || p.aliased > maxAliased {
		return nil, fault.New(fault.Invalid,
			"line %d: values are nested too deeply, or YAML aliases repeat too often: expand the aliases", at.line)
	}
	switch y.Kind {
	case yaml.AliasNode:
		return p.build(y.Alias, at, depth+1, true)
	case yaml.MappingNode:
		return p.buildMap(y, at, depth, aliased)
	case yaml.SequenceNode:
		list := newList(at)
		for i, item := range y.Content {
			itemAt := at
			itemAt.line, itemAt.path = p.line(item.Line), fmt.Sprintf("%s[%d]", at.path, i)
			child, err := p.build(item, itemAt, depth+1, aliased)
			if err != nil {
				return nil, err
			}
			list.items = append(list.items, child)
		}
		return list, nil
	}
	return &node{at: at, value: valueOf(y), text: y.Value, literal: y.Style&yaml.LiteralStyle != 0}, nil
}

func (p *parser) buildMap(y *yaml.Node, at place, depth int, aliased bool) (*node, error) {
	n := newMap(at)
	var merged []*node
	for i := 0; i+1 < len(y.Content); i += 2 {
		key := y.Content[i]
		childAt := at
		childAt.line = p.line(key.Line)
		if key.Kind == yaml.AliasNode {
			key = key.Alias
		}
		if key.Kind != yaml.ScalarNode {
			return nil, fault.New(fault.Invalid, "line %d: a key is not a string; if this is a template, render it first", childAt.line)
		}
		isMerge := key.ShortTag() == "!!merge"
		if !isMerge {
			childAt = childAt.below(key.Value)
		}
		child, err := p.build(y.Content[i+1], childAt, depth+1, aliased)
		switch {
		case err != nil:
			return nil, err
		case isMerge:
			merged = append(append(merged, child), child.list()...)
		default:
			p.dropKey(n, key.Value, "this key is repeated later, and only its last value is used")
			n.put(key.Value, child)
		}
	}
	for _, other := range merged {
		for key, child := range other.fields {
			if n.get(key) == nil {
				n.put(key, child)
			}
		}
	}
	return n, nil
}

// valueOf returns a scalar's value as Helm and kubectl read it. They follow YAML 1.1, in which yes and off are booleans.
func valueOf(y *yaml.Node) any {
	if y.Style == 0 {
		switch y.Value {
		case "y", "Y", "yes", "Yes", "YES", "on", "On", "ON":
			return true
		case "n", "N", "no", "No", "NO", "off", "Off", "OFF":
			return false
		}
	}
	var value any
	if y.Decode(&value) != nil {
		return y.Value
	}
	switch v := value.(type) {
	case nil, bool, int64:
		return v
	case int:
		return int64(v)
	case float64:
		if v == math.Trunc(v) && math.Abs(v) < 1<<53 {
			return int64(v)
		}
		if !math.IsNaN(v) && !math.IsInf(v, 0) {
			return v
		}
	}
	return y.Value
}
