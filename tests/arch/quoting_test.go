package arch

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// programs matches the programs that Holdfast's messages tell the user to run.
const programs = `holdfastd?|kubectl|helm|ceph|rbd|rados|radosgw-admin|ceph-[a-z-]+tool|mdadm|systemctl|journalctl|smartctl|cryptsetup|` +
	`losetup|umount|fuser|lsof|chmod|chown|mkdir|rm|sudo|aws|pvresize|lvextend|resize2fs|xfs_[a-z]+|e2fsck|qemu-img|modprobe|sed|ssh|scp|wipefs`

// commandStarts matches the first words of a command that is printed without backticks. It does not match a sentence that only mentions the
// program.
const commandStarts = `holdfastd? (?:--|[a-z]+ )|` + program + ` |kubectl |ceph (?:osd|mon|auth|config|fs|pg|tell) |export [A-Z_]+=|` +
	`umount |sed -i |systemctl |journalctl |aws --|s3cmd |rclone |pvresize |lvextend |resize2fs |xfs_growfs `

// value is the placeholder for an argument in the text of a message, and program is the placeholder for an argument that names this
// program.
const value, program = "\x00", "\x01"

var (
	// printedCommand matches a command in backticks, a command without backticks up to the next punctuation, or the token that the user
	// adds to a command.
	printedCommand = regexp.MustCompile("`(?:" + programs + "|" + program + ") [^`]*`?" +
		`|(?:^|[\s(])(?:` + commandStarts + `)(?:[^\n;,()` + "`" + `:]|:\S)*|--token ` + value)
	// safePackages lists the packages whose functions and constants are safe to insert into a shell command.
	safePackages = []string{"shell", "codes", "v1alpha1"}
	// constants matches the names of other constants whose values are known to need no quoting.
	constants  = regexp.MustCompile(`^(AES|AES256K|Checksum(Variable|Value))$`)
	formatVerb = regexp.MustCompile(`%[-+# 0]*(?:\[(\d+)\])?[\d.]*([a-zA-Z%])`)
)

// isQuoted reports whether an expression yields words that are safe for a shell. By convention, this includes any name that ends in
// "Command" or starts with "quoted".
func isQuoted(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.BasicLit:
		return true
	case *ast.CallExpr:
		if fmt.Sprint(e.Fun) == "string" {
			return isQuoted(e.Args[0])
		}
		return isQuoted(e.Fun)
	case *ast.SelectorExpr:
		name := fmt.Sprint(e.X)
		return slices.Contains(safePackages, name) || slices.Contains([]string{"command.Quote", "strconv.Itoa"}, name+"."+e.Sel.Name) ||
			isQuoted(e.Sel)
	case *ast.Ident:
		return e.Name == "self" || constants.MatchString(e.Name) || strings.HasSuffix(e.Name, "Command") || strings.HasPrefix(e.Name, "quoted")
	}
	return false
}

// message is a text with placeholders, and the expressions that fill them.
type message struct {
	text   string
	values []ast.Expr
}

func (m *message) addValue(e ast.Expr) {
	if call, ok := e.(*ast.CallExpr); ok && fmt.Sprint(call.Fun) == "self" {
		m.text += program
		return
	}
	m.text, m.values = m.text+value, append(m.values, e)
}

// addSum adds the operands of a concatenation.
func (m *message) addSum(e ast.Expr) {
	if sum, ok := e.(*ast.BinaryExpr); ok && sum.Op == token.ADD {
		m.addSum(sum.X)
		m.addSum(sum.Y)
	} else if literal, ok := e.(*ast.BasicLit); ok && literal.Kind == token.STRING {
		text, _ := strconv.Unquote(literal.Value)
		m.text += text
	} else {
		m.addValue(e)
	}
}

// formatted fills the verbs of a format with the arguments. Numbers need no quoting. The %q verb does not count as quoting, because Go's
// quoting differs from a shell's.
func formatted(format string, args []ast.Expr) (m message) {
	next, done := 0, 0
	for _, match := range formatVerb.FindAllStringSubmatchIndex(format, -1) {
		m.text, done = m.text+format[done:match[0]], match[1]
		if match[2] >= 0 {
			next, _ = strconv.Atoi(format[match[2]:match[3]])
			next--
		}
		verb := format[match[4]:match[5]]
		if verb == "%" {
			continue
		}
		if next < len(args) && strings.ContainsAny(verb, "svq") {
			m.addValue(args[next])
		}
		next++
	}
	m.text += format[done:]
	return m
}

// unquoted returns the values that are inside a command and not quoted.
func (m message) unquoted() (found []ast.Expr) {
	for _, at := range printedCommand.FindAllStringIndex(m.text, -1) {
		inside := m.values[strings.Count(m.text[:at[0]], value):strings.Count(m.text[:at[1]], value)]
		found = append(found, slices.DeleteFunc(slices.Clone(inside), isQuoted)...)
	}
	return found
}

// unquotedValues searches all concatenations and all calls with a format in a file.
func unquotedValues(file *ast.File) (found []ast.Expr) {
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.KeyValueExpr:
			return !slices.Contains([]string{"Example", "Long"}, fmt.Sprint(node.Key)) // help texts contain no user-supplied values
		case *ast.BinaryExpr:
			var m message
			m.addSum(node)
			found = append(found, m.unquoted()...)
		case *ast.CallExpr:
			for i, arg := range node.Args {
				var format message
				format.addSum(arg)
				if strings.Contains(format.text, "%") {
					found = append(found, formatted(strings.ReplaceAll(format.text, value, ""), node.Args[i+1:]).unquoted()...)
					break
				}
			}
		}
		return true
	})
	slices.SortFunc(found, func(a, b ast.Expr) int { return int(a.Pos() - b.Pos()) })
	return slices.Compact(found)
}

func TestValuesInPrintedCommandsAreQuoted(t *testing.T) {
	files := token.NewFileSet()
	for _, top := range []string{"cmd", "csi", "pkg"} {
		err := filepath.WalkDir(filepath.Join("..", "..", top), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") ||
				strings.HasSuffix(filepath.Dir(path), "test") {
				return err
			}
			file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			for _, e := range unquotedValues(file) {
				t.Errorf("%s: a value in a printed command needs shell.Quote (up to column %d)",
					files.Position(e.Pos()), files.Position(e.End()).Column)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestTheCheckOfQuotingFindsCommands(t *testing.T) {
	for code, want := range map[string]int{
		`Printf("next: %s volume mount %s /mnt/%s\n", self(cmd), name, name)`:             2,
		`Errorf("volume %s is busy: run ` + "`holdfast volume umount %[1]s`" + `", name)`: 1,
		`Errorf("%s: ` + "`rbd info %q` shows %s" + `", a, b, c)`:                         1,
		`print("see " + a + ": kubectl -n " + namespace + " get pods; " + b)`:             1,
		`Errorf("to replace %s, use --token %s", path, token)`:                            1,
		`Printf("next: %s plan run %s\n", self(cmd), shell.Quote(path))`:                  0,
		`Errorf("` + "`ceph osd out %d`" + ` for %s", id, name)`:                          0,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; var _ = "+code, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(unquotedValues(file)); got != want {
			t.Errorf("%s: %d values, want %d", code, got, want)
		}
	}
}
