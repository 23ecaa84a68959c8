package arch

import (
	"go/ast"
	"path/filepath"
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
