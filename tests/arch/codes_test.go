package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// checkSources matches the files whose checks reach the status, the notifications or the metrics of each kind of cluster.
var checkSources = map[codes.Kind]*regexp.Regexp{
	codes.OneMachine: regexp.MustCompile(sharedChecks + machineChecks),
	codes.Members:    regexp.MustCompile(sharedChecks + machineChecks + `|/supervisor/(\w+/)?member|/members/|/exposure|/pagecache\.go`),
	codes.Kubernetes: regexp.MustCompile(sharedChecks + `|/operator/|/rook/swap/|/mirror/`),
}

const (
	sharedChecks  = `/agent/|/coordinator/|/survey/|/control/admin/|/notify/([^n]|n[^o])`
	machineChecks = `|/supervisor/(installation/|rescuer/|services/|verdict/)?([^m/]|m[^e]|me[^m])[^/]*$|` +
		`/machine/(backups|shares|supervisorapi)/|/mirror/|/notify/notifier|/machine/keyrotation/report`
)

func TestEachKindOfClusterReportsEachHealthCodeOrStatesWhyNot(t *testing.T) {
	values, raised := codeValues(t), map[codes.Kind]map[codes.Code]bool{codes.OneMachine: {}, codes.Members: {}, codes.Kubernetes: {}}
	for _, p := range packages(t) {
		for _, file := range p.GoFiles {
			path := p.ImportPath + "/" + file
			if !slices.Contains(p.Imports, module+"pkg/health/codes") {
				continue
			}
			for _, name := range raisedCodes(parse(t, filepath.Join(p.Dir, file))) {
				for kind, sources := range checkSources {
					raised[kind][values[name]] = raised[kind][values[name]] || sources.MatchString(path)
				}
			}
		}
	}
	for _, code := range codes.All() {
		for _, kind := range codes.Kinds() {
			isRaised := raised[kind][code] || len(codes.Checks(code)) > 0 ||
				slices.Contains([]codes.Code{codes.CephOther, codes.MetricsSilent, codes.CSICaps}, code)
			if reason := codes.WhyNotReported(code, kind); isRaised == (reason != "") {
				t.Errorf("%s on %s: a check raises it: %t; the reason in codes.WhyNotReported: %q", code, kind, isRaised, reason)
			}
		}
	}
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
