package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// eachFile visits the module's Go files. The path passed to the `wanted` function is relative to the module's root.
func eachFile(t *testing.T, wanted func(path string) bool, visit func(*token.FileSet, *ast.File)) {
	t.Helper()
	root, files := filepath.Join("..", ".."), token.NewFileSet()
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && path != root && strings.HasPrefix(entry.Name(), ".") {
			return filepath.SkipDir
		}
		if !strings.HasSuffix(path, ".go") || !wanted(strings.TrimPrefix(path, root+"/")) {
			return nil
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution|parser.ParseComments)
		if err == nil {
			visit(files, file)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// eachSelector visits every expression x.Name in those files.
func eachSelector(t *testing.T, wanted func(path string) bool, visit func(at token.Position, x ast.Expr, name string, called bool)) {
	t.Helper()
	eachFile(t, wanted, func(files *token.FileSet, file *ast.File) {
		called := map[ast.Expr]bool{}
		for node := range ast.Preorder(file) {
			switch n := node.(type) {
			case *ast.CallExpr:
				called[n.Fun] = true
			case *ast.SelectorExpr:
				visit(files.Position(n.Pos()), n.X, n.Sel.Name, called[n])
			}
		}
	})
}

// TestServicesSendNoRawCommands keeps the rules for administering Ceph in one place.
func TestServicesSendNoRawCommands(t *testing.T) {
	services := func(path string) bool {
		dir := filepath.Dir(path)
		return !strings.HasSuffix(path, "_test.go") && !isTestSupport(dir) && slices.ContainsFunc([]string{
			"cmd", "csi/admin", "csi/controller", "csi/node", "pkg/cli", "pkg/control/agent", "pkg/control/coordinator", "pkg/kube",
			"pkg/machine/supervisor", "pkg/web",
		}, func(folder string) bool { return isWithin(dir, folder) })
	}
	visited := 0
	eachSelector(t, services, func(at token.Position, x ast.Expr, name string, called bool) {
		visited++
		id, _ := x.(*ast.Ident)
		if (name == "Mon" || name == "Mgr") && called || id != nil && id.Name == "ceph" && name == "Order" {
			t.Errorf("%s: a service calls %s: add a typed function to pkg/ceph/commands", at, name)
		}
	})
	if visited == 0 {
		t.Error("no file of a service was read")
	}
}
