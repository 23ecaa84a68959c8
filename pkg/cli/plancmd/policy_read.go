package plancmd

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/cli/calccmd"
	"github.com/holdfast-storage/holdfast/pkg/cli/sizes"
)

// policyReader reads a policy file as YAML nodes, so that every error can name a line and a field.
type policyReader struct {
	ownTypes []string // bucket types that the administrator has added
	policies map[string]*policySpec
}

// readPolicies parses and validates a policy file. It returns the policies by name.
func readPolicies(data []byte, ownTypes ...string) (map[string]*policySpec, error) {
	r := policyReader{ownTypes: ownTypes, policies: map[string]*policySpec{}}
	for decoder := yaml.NewDecoder(bytes.NewReader(data)); ; {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, yamlSyntaxError(data, err)
		}
		for _, root := range document.Content {
			if err := r.readSections(root); err != nil {
				return nil, err
			}
		}
	}
	if len(r.policies) == 0 {
		return nil, fault.New(fault.Invalid, "the file has no policies: expected at least one of the sections cluster, classes and pools")
	}
	return r.policies, nil
}

var (
	yamlProblem = regexp.MustCompile(`^yaml: (?:line ([0-9]+): )?`)
	tabIndent   = regexp.MustCompile(`(?m)^ *\t`)
)

func yamlSyntaxError(data []byte, err error) error {
	if at := tabIndent.FindIndex(data); at != nil {
		return fault.New(fault.Invalid, "line %d is indented with a tab: YAML needs spaces", 1+bytes.Count(data[:at[0]], []byte("\n")))
	}
	line := 1
	if m := yamlProblem.FindStringSubmatch(err.Error()); m != nil && m[1] != "" {
		line, _ = strconv.Atoi(m[1])
	}
	return fault.New(fault.Invalid, "line %d, or the next one, is not valid YAML: check the indentation, colons, quotes and brackets (%s)",
		line, yamlProblem.ReplaceAllString(err.Error(), ""))
}

// yamlEntry is a key and its value.
type yamlEntry struct {
	name, path string // for example "failures" and "pools.vms.failures"
	line       int
	value      *yaml.Node
}

func (e yamlEntry) errorf(format string, args ...any) error {
	return fault.New(fault.Invalid, "line %d: %s: %w", e.line, e.path, fmt.Errorf(format, args...))
}

// entries returns the entries of a YAML mapping. Entries that are merged with "<<" come first. A key without a value has no entries.
func (e yamlEntry) entries(prefix string) ([]yamlEntry, error) {
	if e.value.Tag == "!!null" {
		return nil, nil
	}
	var values map[string]yaml.Node
	if e.value.Kind != yaml.MappingNode {
		return nil, e.errorf("expected names with values, such as \"name: value\"")
	}
	lines := map[string]int{}
	for pair := range slices.Chunk(e.value.Content, 2) {
		key := pair[0]
		if first, twice := lines[key.Value]; twice {
			return nil, yamlEntry{path: prefix + key.Value, line: key.Line}.errorf("the key is already set in line %d", first)
		}
		lines[key.Value] = key.Line
	}
	if e.value.Decode(&values) != nil {
		return nil, e.errorf("invalid YAML mapping: each key must be a plain string, and a merge key (<<) must refer to a policy")
	}
	var list []yamlEntry
	for name, value := range values {
		entry := yamlEntry{name: name, path: prefix + name, line: value.Line, value: &value}
		if line, own := lines[name]; own {
			entry.line = line
		}
		if value.Alias != nil {
			entry.value = value.Alias
		}
		list = append(list, entry)
	}
	slices.SortFunc(list, func(a, b yamlEntry) int { return cmp.Or(a.line-b.line, strings.Compare(a.name, b.name)) })
	return list, nil
}

func (r policyReader) readSections(root *yaml.Node) error {
	sections, err := yamlEntry{path: "read policies", line: root.Line, value: root}.entries("")
	if err != nil {
		return err
	}
	for _, section := range sections {
		prefix, named := map[string]string{"classes": classPolicy, "pools": poolPolicy}[section.name]
		list := []yamlEntry{section}
		switch {
		case named:
			if list, err = section.entries(section.name + "."); err != nil {
				return err
			}
		case section.name != clusterPolicy:
			return section.errorf("there is no such section: expected cluster, classes or pools")
		case section.value.Tag == "!!null":
			continue
		}
		for _, e := range list {
			if err := r.readPolicy(prefix+e.name, e); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r policyReader) readPolicy(name string, e yamlEntry) error {
	fields, err := e.entries(e.path + ".")
	switch {
	case err != nil:
		return err
	case e.value.Tag == "!!null":
		return e.errorf("the policy is empty")
	case r.policies[name] != nil:
		return e.errorf("this policy is already defined in an earlier YAML document of the file")
	}
	p := &policySpec{}
	for _, f := range fields {
		if err := p.set(f); err != nil {
			return err
		}
		if err := calccmd.CheckFailureDomain(p.Domain, r.ownTypes...); err != nil {
			return f.errorf("%w; for a type that you have added to the CRUSH map, use --crush-type", err)
		}
	}
	if err = p.check(name); err == nil {
		r.policies[name] = p
		return nil
	}
	for _, f := range fields { // find the faulty field: removing it changes the error
		without := *p
		field, _ := without.field(f.name)
		field.SetZero()
		if other := without.check(name); other == nil || other.Error() != err.Error() {
			return f.errorf("%w", err)
		}
	}
	return e.errorf("%w", err)
}

// field returns the field that has the given name in a policy file. If there is none, it returns the names of all fields.
func (p *policySpec) field(name string) (field reflect.Value, known []string) {
	for f, value := range reflect.ValueOf(p).Elem().Fields() {
		tag, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if strings.EqualFold(tag, name) {
			return value, nil
		}
		known = append(known, tag)
	}
	return field, known
}

func (p *policySpec) set(e yamlEntry) error {
	field, known := p.field(e.name)
	if known != nil {
		return e.errorf("there is no such field: expected one of %s", strings.Join(known, ", "))
	}
	if e.value.Tag == "!!null" {
		return nil
	}
	if field.Type() == reflect.TypeFor[size]() {
		n, err := sizes.Parse(e.value.Value)
		if err != nil {
			return e.errorf("%w", err)
		}
		field.SetInt(int64(n))
		return nil
	}
	var number float64 // the YAML library would truncate 1.5 to 1 in an integer
	fractional := field.CanInt() && e.value.Decode(&number) == nil && number != math.Trunc(number)
	if fractional || e.value.Decode(field.Addr().Interface()) != nil || field.CanFloat() && math.IsNaN(field.Float()) {
		expected := map[reflect.Kind]string{reflect.String: "one word", reflect.Float64: "a number", reflect.Slice: "a list, such as [a, b]"}
		if e.value.Kind != yaml.ScalarNode {
			return e.errorf("expected %s", cmp.Or(expected[field.Kind()], "a whole number"))
		}
		return e.errorf("expected %s, not %q", cmp.Or(expected[field.Kind()], "a whole number"), e.value.Value)
	}
	return nil
}
