package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"testing"
)

// hidesAStatement reports whether an if or a switch starts with a call, or with an assignment that its conditions do not read.
func hidesAStatement(node ast.Node) bool {
	var first ast.Stmt
	var conditions, assigned []ast.Expr
	switch s := node.(type) {
	case *ast.IfStmt:
		first, conditions = s.Init, []ast.Expr{s.Cond}
	case *ast.SwitchStmt:
		first = s.Init
		if s.Tag != nil {
			conditions = append(conditions, s.Tag)
		}
		for _, clause := range s.Body.List {
			conditions = append(conditions, clause.(*ast.CaseClause).List...)
		}
	}
	switch s := first.(type) {
	case nil:
		return false
	case *ast.AssignStmt:
		if s.Tok == token.DEFINE {
			return false
		}
		assigned = s.Lhs
	case *ast.IncDecStmt:
		assigned = []ast.Expr{s.X}
	}
	for _, condition := range conditions {
		for part := range ast.Preorder(condition) {
			read, ok := part.(ast.Expr)
			if ok && slices.ContainsFunc(assigned, func(e ast.Expr) bool { return types.ExprString(e) == types.ExprString(read) }) {
				return false
			}
		}
	}
	return true
}

func TestNoConditionHidesAStatement(t *testing.T) {
	eachFile(t, func(string) bool { return true }, func(files *token.FileSet, file *ast.File) {
		if ast.IsGenerated(file) {
			return
		}
		for node := range ast.Preorder(file) {
			if hidesAStatement(node) {
				t.Errorf("%s: the statement before the condition assigns nothing that the condition reads: give it its own line",
					files.Position(node.Pos()))
			}
		}
	})
}

func TestHiddenStatementsAreRecognised(t *testing.T) {
	for statement, want := range map[string]bool{
		"if r.Name = a.Name; r.IsNew {}":      true,
		"if n++; done {}":                     true,
		"if slices.Sort(a); len(a) > 0 {}":    true,
		"switch a = b; { case c: }":           true,
		"if err = f(); err != nil {}":         false,
		"if r.N, err = f(); r.N > 0 {}":       false,
		"if n++; n > 3 {}":                    false,
		"if v := f(); ok {}":                  false,
		"switch a = b; a { case c: }":         false,
		"switch err = f(); { case g(err): }":  false,
		"switch { case a: default: }; if b{}": false,
	} {
		function, err := parser.ParseExpr("func() { " + statement + " }")
		if err != nil {
			t.Fatal(err)
		}
		if got := slices.ContainsFunc(slices.Collect(ast.Preorder(function)), hidesAStatement); got != want {
			t.Errorf("%s: got %v, want %v", statement, got, want)
		}
	}
}
