package convert

import (
	"encoding/json"
	"go/ast"
	goparser "go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// removalAdvice matches the advice that withoutRefused follows, and valueAdvice the advice that only describes the valid values.
var (
	removalAdvice = regexp.MustCompile(`leave (it|them|the class) out|remove (it|one|this|the field|the option|any other)`)
	valueAdvice   = regexp.MustCompile(`^([^ ]+(, [^ ]+)*: )?(want|at most|must (not|differ)|the field [^ ]+ is missing)`)
)

func refusalsOf(t *testing.T, input string) []Note {
	t.Helper()
	result, err := converter(t).Convert([]File{{"in", []byte(input)}}, Options{Namespace: "storage"})
	must(t, err)
	return slices.DeleteFunc(result.Report, func(n Note) bool { return n.Action != Refused })
}

// withoutRefused removes the fields and documents that the refusals name.
func withoutRefused(t *testing.T, input string, refusals []Note) string {
	t.Helper()
	documents, err := new(report).parse([]byte(input), place{}, func(line int) int { return line })
	must(t, err)
	isRefused := func(n *node) bool {
		return slices.ContainsFunc(refusals, func(r Note) bool { return r.Field == n.at.path && r.Line == n.at.line })
	}
	root := newList(place{line: -1}, documents...)
	root.walk(func(n *node) {
		maps.DeleteFunc(n.fields, func(_ string, child *node) bool { return isRefused(child) })
		n.filter(func(item *node) bool { return !isRefused(item) })
	})
	text, err := json.Marshal(root.plain())
	must(t, err)
	return string(text)
}

// follow checks that an input is refused, and that the followed one is converted. If that is "", the advice must be to remove the field.
func follow(t *testing.T, input, followed string) (reasons []string) {
	t.Helper()
	refusals := refusalsOf(t, input)
	if len(refusals) == 0 {
		t.Errorf("%s is not refused", input)
	}
	for _, r := range refusals {
		reasons = append(reasons, r.Reason)
		if followed == "" && !removalAdvice.MatchString(r.Reason) {
			t.Errorf("%s: the advice is not to remove the field: %s", input, r)
		}
	}
	if followed == "" {
		followed = withoutRefused(t, input, refusals)
	}
	if result, _, notes := convert(t, followed, Options{}); !result.Converted {
		t.Errorf("after the advice %q, this is refused:\n%s\n%s", reasons, followed, notes)
	} else {
		checkAccepted(t, result)
	}
	return reasons
}

func TestTheAdviceOfEachRefusalLeadsToAConversion(t *testing.T) {
	var reasons []string
	for _, c := range slices.Concat(adviceOnInputs(), adviceOnClusters(), adviceOnDisks(), adviceOnPools(), adviceOnClasses()) {
		reasons = append(reasons, follow(t, c[0], c[1])...)
	}
	followed := strings.Join(reasons, "\n") + ": pass each file once, in the release's order" // TestValuesFilesInTheWrongOrderAreRefused
	for _, text := range refusalsInSource(t) {
		if !valueAdvice.MatchString(text) && !strings.Contains(followed, text) {
			t.Errorf("no case follows the advice %q", text)
		}
	}
	// The CRDs' rules are broken one field at a time.
	for _, kind := range kinds {
		for _, spec := range singleFields(converter(t).schemas[kind].Properties["spec"], 0) {
			input := resource(kind, spec[1:len(spec)-1])
			refusals := refusalsOf(t, input)
			if len(refusals) > 0 && !slices.ContainsFunc(refusals, func(r Note) bool { return !removalAdvice.MatchString(r.Reason) }) &&
				!slices.ContainsFunc(refusals, func(r Note) bool { return strings.Contains(followed, r.Reason) }) {
				follow(t, input, "")
				continue
			}
			for _, r := range refusals {
				if !valueAdvice.MatchString(r.Reason) && !removalAdvice.MatchString(r.Reason) && !strings.Contains(followed, r.Reason) {
					t.Errorf("%s: no case follows the advice %q", spec, r.Reason)
					followed += r.Reason
				}
			}
		}
	}
}

// singleFields returns values of a schema that each set one field with a rule, and the required fields around it.
func singleFields(s *schema, depth int) (values []string) {
	if len(s.Rules) > 0 && depth > 0 {
		values = map[string][]string{
			"boolean": {"true", "false"}, "integer": {"77777", "-1"}, "number": {"7.5"}, "string": {"x", "'a b'"},
			"object": {"{enabled: true}", "{name: x}"}, "array": {"[x]", "[{name: x}]"},
		}[s.Type]
	}
	if s.Items != nil {
		for _, value := range singleFields(s.Items, depth+1) {
			values = append(values, "["+value+"]")
		}
	}
	for _, key := range slices.Sorted(maps.Keys(s.Properties)) {
		for _, value := range singleFields(s.Properties[key], depth+1) {
			for _, required := range s.Required {
				if example := requiredExamples[required]; required != key && example != "" {
					value += ", " + required + ": " + example
				}
			}
			values = append(values, "{"+key+": "+value+"}")
		}
	}
	return values
}

var requiredExamples = map[string]string{
	"name": "a", "store": "a", "filesystemName": "a", "size": "3", "dataChunks": "2", "codingChunks": "1", "count": "1",
	"caps": "{mon: allow r}", "volumeClaimTemplates": "[" + blockClaim + "]",
}

// refusalsInSource returns the longest constant part of the text of each call of refuse.
func refusalsInSource(t *testing.T) (texts []string) {
	t.Helper()
	names, err := filepath.Glob("*.go")
	must(t, err)
	constants, formats := map[string]ast.Expr{}, []ast.Expr{}
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := goparser.ParseFile(token.NewFileSet(), name, nil, 0)
		must(t, err)
		for n := range ast.Preorder(file) {
			if spec, is := n.(*ast.ValueSpec); is && len(spec.Values) == 1 {
				constants[spec.Names[0].Name] = spec.Values[0]
			} else if call, is := n.(*ast.CallExpr); is {
				if method, is := call.Fun.(*ast.SelectorExpr); is && method.Sel.Name == "refuse" {
					formats = append(formats, call.Args[1])
				}
			}
		}
	}
	for _, format := range formats {
		text := literalOf(format, constants)
		if !strings.HasPrefix(text, "want") {
			text = slices.MaxFunc(regexp.MustCompile(`%[a-z]`).Split(text, -1), func(a, b string) int { return len(a) - len(b) })
		}
		texts = append(texts, text)
	}
	return texts
}

func literalOf(e ast.Expr, constants map[string]ast.Expr) (text string) {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, _ = strconv.Unquote(e.Value)
	case *ast.BinaryExpr:
		text = literalOf(e.X, constants) + literalOf(e.Y, constants)
	case *ast.Ident:
		text = literalOf(constants[e.Name], constants)
	}
	return text
}
