package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// A file with health checks declares the kinds of clusters whose status, notifications or metrics they reach.
const checksDirective = "//holdfast:checks "

var kindsByName = map[string]codes.Kind{"one-machine": codes.OneMachine, "members": codes.Members, "kubernetes": codes.Kubernetes}

func TestEachKindOfClusterReportsEachHealthCodeOrStatesWhyNot(t *testing.T) {
	raised := declaredChecks(t)
	for _, code := range codes.All() {
		for _, kind := range codes.Kinds() {
			// Ceph's checks are mapped to codes by a table, and Prometheus raises MetricsSilent.
			isRaised := raised[kind][code] || len(codes.Checks(code)) > 0 || code == codes.CephOther || code == codes.MetricsSilent
			if reason := codes.WhyNotReported(code, kind); isRaised == (reason != "") {
				t.Errorf("%s on %s: a file with %q raises it: %t; the reason in codes.WhyNotReported: %q",
					code, kind, checksDirective, isRaised, reason)
			}
		}
	}
}

// declaredChecks returns the codes that each kind of cluster raises.
func declaredChecks(t *testing.T) map[codes.Kind]map[codes.Code]bool {
	t.Helper()
	values, raised := codeValues(t), map[codes.Kind]map[codes.Code]bool{codes.OneMachine: {}, codes.Members: {}, codes.Kubernetes: {}}
	for _, p := range packages(t) {
		if !slices.Contains(p.Imports, module+"pkg/health/codes") {
			continue
		}
		for _, file := range p.GoFiles {
			path := filepath.Join(p.Dir, file)
			kinds := declaredKinds(t, path)
			names := slices.DeleteFunc(raisedCodes(parse(t, path)), func(name string) bool { return values[name] == "" })
			if len(kinds) > 0 && len(names) == 0 {
				t.Errorf("%s declares checks, but raises no code", path)
			}
			for _, kind := range kinds {
				for _, name := range names {
					raised[kind][values[name]] = true
				}
			}
		}
	}
	return raised
}

func declaredKinds(t *testing.T, path string) (kinds []codes.Kind) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	_, declared, _ := strings.Cut(string(text), "\n"+checksDirective)
	declared, _, _ = strings.Cut(declared, "\n")
	for name := range strings.FieldsSeq(declared) {
		if kindsByName[name] == "" {
			t.Fatalf("%s declares checks for the unknown kind %q", path, name)
		}
		kinds = append(kinds, kindsByName[name])
	}
	return kinds
}

func parse(t *testing.T, path string) *ast.File {
	t.Helper()
	tree, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return tree
}

// codeValues returns the codes by the names of their constants.
func codeValues(t *testing.T) map[string]codes.Code {
	t.Helper()
	values := map[string]codes.Code{}
	for node := range ast.Preorder(parse(t, "../../pkg/health/codes/codes.go")) {
		if spec, ok := node.(*ast.ValueSpec); ok && len(spec.Values) == 1 {
			if literal, ok := spec.Values[0].(*ast.BasicLit); ok {
				values[spec.Names[0].Name] = codes.Code(strings.Trim(literal.Value, `"`))
			}
		}
	}
	return values
}

// raisedCodes returns the constants that a file uses other than in a comparison, a case, a list of codes or a sentence.
func raisedCodes(file *ast.File) (names []string) {
	var visit func(ast.Node) bool
	visit = func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.BinaryExpr:
			return false
		case *ast.CaseClause:
			ast.Inspect(&ast.BlockStmt{List: n.Body}, visit)
			return false
		case *ast.CompositeLit:
			return n.Type == nil || !strings.Contains(types.ExprString(n.Type), "codes.Code")
		case *ast.SelectorExpr:
			if types.ExprString(n.X) == "codes" {
				names = append(names, n.Sel.Name)
			}
		}
		return true
	}
	ast.Inspect(file, visit)
	return names
}
