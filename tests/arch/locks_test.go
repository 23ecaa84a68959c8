package arch

import (
	"go/ast"
	"go/token"
	"path/filepath"
	"strings"
	"testing"
)

// A lock that is released only by Close stays held while a forked child shares it, and the next command is refused for no reason.
func TestOnlyPackageFilelockCallsFlock(t *testing.T) {
	programs := func(path string) bool {
		return !strings.HasSuffix(path, "_test.go") && !isTestSupport(filepath.Dir(path)) && !strings.HasPrefix(path, "pkg/base/filelock/")
	}
	eachSelector(t, programs, func(at token.Position, _ ast.Expr, name string, _ bool) {
		if name == "Flock" {
			t.Errorf("%s: use pkg/base/filelock", at)
		}
	})
}
