package arch

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	maxMethods = 80
	maxLines   = 7000
)

// isExempt is true for the solver, whose layers extend each other.
func isExempt(name string) bool { return name == "pkg/placement" }

// compiled imports packages from the build cache.
func compiled(t *testing.T, files *token.FileSet) types.Importer {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}", "./cmd/...")
	cmd.Dir = filepath.Join("..", "..")
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	exports := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = file
	}
	return importer.ForCompiler(files, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
}

func TestTypesAndPackagesStaySmall(t *testing.T) {
	files, checked := token.NewFileSet(), 0
	// Errors are left to the compiler: the declarations that use C have some here.
	config := types.Config{Importer: compiled(t, files), IgnoreFuncBodies: true, FakeImportC: true, Error: func(error) {}}
	for name, p := range packages(t) {
		var syntax []*ast.File
		lines := 0
		for _, base := range slices.Concat(p.GoFiles, p.CgoFiles) {
			file, err := parser.ParseFile(files, filepath.Join(p.Dir, base), nil, parser.ParseComments|parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			syntax = append(syntax, file)
			if !ast.IsGenerated(file) {
				lines += files.File(file.Pos()).LineCount()
			}
		}
		if isExempt(name) || lines == 0 {
			continue
		}
		if lines > maxLines {
			t.Errorf("%s has %d lines, and the limit is %d: give a part of its work a package of its own", name, lines, maxLines)
		}
		declared, _ := config.Check(p.ImportPath, files, syntax, nil)
		for _, id := range declared.Scope().Names() {
			if named, isType := declared.Scope().Lookup(id).(*types.TypeName); isType {
				n := max(types.NewMethodSet(named.Type()).Len(), types.NewMethodSet(types.NewPointer(named.Type())).Len())
				checked += n
				if n > maxMethods {
					t.Errorf("%s.%s has %d methods with the promoted ones, and the limit is %d: give a part of its work a type of its own",
						name, id, n, maxMethods)
				}
			}
		}
	}
	if checked == 0 {
		t.Error("no method was counted")
	}
}

// A type that embedded the reconciler would reach all of its state, and get around the limit of methods.
func TestNoTypeEmbedsTheClusterReconciler(t *testing.T) {
	isOperator := func(path string) bool {
		return filepath.Dir(path) == "pkg/kube/operator" && !strings.HasSuffix(path, "_test.go")
	}
	isDeclared := false
	eachFile(t, isOperator, func(files *token.FileSet, file *ast.File) {
		for node := range ast.Preorder(file) {
			switch n := node.(type) {
			case *ast.TypeSpec:
				isDeclared = isDeclared || n.Name.Name == "clusterReconciler"
			case *ast.StructType:
				for _, field := range n.Fields.List {
					if field.Names == nil && receiverName(field.Type) == "clusterReconciler" {
						t.Errorf("%s: give the type only the values that it needs", files.Position(field.Pos()))
					}
				}
			}
		}
	})
	if !isDeclared {
		t.Error("pkg/kube/operator has no type clusterReconciler")
	}
}

// receiverName returns the name of a receiver's type, without a star or type parameters.
func receiverName(receiver ast.Expr) (name string) {
	ast.Inspect(receiver, func(n ast.Node) bool {
		if identifier, ok := n.(*ast.Ident); ok && name == "" {
			name = identifier.Name
		}
		return name == ""
	})
	return name
}
