package arch

import (
	"go/ast"
	"go/token"
	"path/filepath"
	"strings"
	"testing"
)

const maxMethods = 180

func TestNoTypeHasTooManyMethods(t *testing.T) {
	counts := map[string]int{}
	for name, p := range packages(t) {
		for _, file := range p.GoFiles {
			for _, declaration := range parse(t, filepath.Join(p.Dir, file)).Decls {
				if f, ok := declaration.(*ast.FuncDecl); ok && f.Recv != nil {
					counts[name+"."+receiverName(f.Recv.List[0].Type)]++
				}
			}
		}
	}
	for name, n := range counts {
		if n > maxMethods {
			t.Errorf("%s has %d methods, and the limit is %d: give a part of its work a type of its own", name, n, maxMethods)
		}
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
