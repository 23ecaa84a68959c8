package arch

import (
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// TestRefusalsOfFormsNameNoFlags reads every error that the packages behind the web page's forms create. Advice with a flag must be a
// fault.Step, which the page replaces by its own text, or a whole command in backquotes.
func TestRefusalsOfFormsNameNoFlags(t *testing.T) {
	behindForms := []string{
		"csi/csiclient/", "pkg/backup/", "pkg/ceph/osd/", "pkg/ceph/s3/", "pkg/control/notify/", "pkg/machine/backups/", "pkg/machine/failover/",
		"pkg/machine/machineapi/", "pkg/machine/shares/", "pkg/machine/volumeops/", "pkg/machine/webpage/tasks/", "pkg/share/",
		"pkg/web/accounts/", "pkg/web/backend/",
	}
	// No form can cause these errors: the page names volumes and backups by their IDs, and lacks the options.
	onlyCommands := []string{
		"both an rbd and a cephfs", "--id %s", "a narrower pattern", "--before and --after", "--to needs", "--removable", "need --stop",
		"--stop needs", "choose a protocol", "named by both", "separate DB device", "limit with --space", "revoke its key", "with --address",
		"with --listen", "--keep must",
	}
	flag, command := regexp.MustCompile(`(^|[ (])--[a-z]`), regexp.MustCompile("`[^`]*`")
	var texts []string
	for _, language := range []string{"en", "ko"} {
		data, err := os.ReadFile(filepath.Join("..", "..", "pkg", "web", "locales", language+".json"))
		if err != nil {
			t.Fatal(err)
		}
		texts = append(texts, string(data))
	}
	eachFile(t, func(path string) bool {
		return !strings.HasSuffix(path, "_test.go") &&
			slices.ContainsFunc(behindForms, func(dir string) bool { return strings.HasPrefix(path, dir) })
	}, func(files *token.FileSet, file *ast.File) {
		for node := range ast.Preorder(file) {
			call, isCall := node.(*ast.CallExpr)
			if !isCall {
				continue
			}
			switch at, name := files.Position(call.Pos()), calledName(call); name {
			case "fault.Advise":
				remedy := literalText(call.Args[1])
				if remedy != "" && slices.ContainsFunc(texts, func(all string) bool { return !strings.Contains(all, `"remedy.`+remedy+`"`) }) {
					t.Errorf("%s: add the text remedy.%s to the web page's locales", at, remedy)
				}
			case "fault.New", "fmt.Errorf", "errors.New":
				text := literalText(call.Args[strings.Count(name, "fault")])
				if flag.MatchString(command.ReplaceAllString(text, "")) &&
					!slices.ContainsFunc(onlyCommands, func(part string) bool { return strings.Contains(text, part) }) {
					t.Errorf("%s: the web page would show a flag: use fault.Advise for %q", at, text)
				}
			}
		}
	})
}

func calledName(call *ast.CallExpr) string {
	if selector, ok := call.Fun.(*ast.SelectorExpr); ok {
		if pkg, ok := selector.X.(*ast.Ident); ok {
			return pkg.Name + "." + selector.Sel.Name
		}
	}
	return ""
}

// literalText joins the string literals in an expression.
func literalText(e ast.Expr) (text string) {
	for node := range ast.Preorder(e) {
		if literal, ok := node.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			part, _ := strconv.Unquote(literal.Value)
			text += part
		}
	}
	return text
}
