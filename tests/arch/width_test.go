package arch

import (
	"go/ast"
	"go/token"
	"os"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"
)

// maxColumns counts a tab as one column.
const maxColumns = 140

// unbreakable matches lines that tools read as a whole, and lines with a very long word, such as a key or a regular expression.
var unbreakable = regexp.MustCompile(`// \+kubebuilder:|//go:generate|//nolint:|\S{100}`)

func TestLinesAreAtMost140ColumnsWide(t *testing.T) {
	eachFile(t, func(string) bool { return true }, func(files *token.FileSet, file *ast.File) {
		if ast.IsGenerated(file) {
			return
		}
		data := map[int]bool{} // the lines of scripts and samples in raw strings
		for node := range ast.Preorder(file) {
			if literal, ok := node.(*ast.BasicLit); ok && strings.Contains(literal.Value, "\n") {
				for line := files.Position(literal.Pos()).Line; line <= files.Position(literal.End()).Line; line++ {
					data[line] = true
				}
			}
		}
		path := files.Position(file.Pos()).Filename
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for i, line := range strings.Split(string(text), "\n") {
			if width := utf8.RuneCountInString(line); width > maxColumns && !data[i+1] && !unbreakable.MatchString(line) {
				t.Errorf("%s:%d has %d columns", path, i+1, width)
			}
		}
	})
}
