// Package api uses apidiff to check that programs that import a released version of Holdfast still compile. It is a separate module because
// no Holdfast program needs apidiff.
package api

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

const (
	module = "github.com/holdfast-storage/holdfast/"
	root   = "../.."
)

// released lists the commits whose API is compared. docs/compatibility.md lists what 58dc6d2 changed in the API of 93d3061.
var released = []string{
	"58dc6d25ee337fd06880213bb0a59316fc42bfa0", "fc199dac5e2cecdc91c04a9f361ae866b2ac46db", "fbc2cbe208a79337eca06f9a8aef6ade03199e05",
	"aa6b4430c3d1db96a0de512381a7cc2b26ca4ea0",
}

func TestTheReleasedGoAPIIsKept(t *testing.T) {
	exceptions, now := readExceptions(t), load(t, root)
	unused := maps.Clone(exceptions)
	for _, commit := range released {
		for _, change := range incompatible(load(t, unpack(t, commit)), now) {
			if !exceptions[change] {
				t.Errorf("incompatible with %.7s; add a new name and keep the old one:\n%s", commit, change)
			}
			delete(unused, change)
		}
	}
	for change := range unused {
		t.Errorf("exceptions.txt lists a change that does not exist:\n%s", change)
	}
}

func TestBreaksAreFound(t *testing.T) {
	const before = "const C = 1; func F() {}; type I interface{ M() }; type S struct{ A int }"
	for after, want := range map[string]int{
		before + "; func G() {}":                              0,
		strings.Replace(before, "= 1", "= 2", 1):              1,
		strings.Replace(before, "F()", "F(int)", 1):           1,
		strings.Replace(before, "M()", "M(); N()", 1):         1,
		strings.Replace(before, "A int", "A int; B []int", 1): 1,
	} {
		if got := incompatible(compile(t, before), compile(t, after)); len(got) != want {
			t.Errorf("%s: %q", after, got)
		}
	}
	if got := incompatible(compile(t, before), nil); len(got) != 1 {
		t.Errorf("a package that is gone: %q", got)
	}
}

// incompatible returns the changes that break callers, each as "PACKAGE: MESSAGE".
func incompatible(before, now map[string]*types.Package) (list []string) {
	for name, old := range before {
		if now[name] == nil {
			list = append(list, name+": removed")
			continue
		}
		for _, change := range apidiff.Changes(old, now[name]).Changes {
			if !change.Compatible {
				list = append(list, name+": "+strings.ReplaceAll(change.Message, module, ""))
			}
		}
	}
	slices.Sort(list)
	return list
}

// load returns the importable packages of a source tree. It uses the same flags as `make build`, so most packages are already in Go's build
// cache.
func load(t *testing.T, dir string) map[string]*types.Package {
	t.Helper()
	config := &packages.Config{
		Context: t.Context(), Dir: dir, Mode: packages.NeedName | packages.NeedTypes,
		BuildFlags: []string{"-trimpath", "-tags=pacific,ceph_preview", "-buildvcs=false"},
	}
	list, err := packages.Load(config, "./pkg/...", "./csi/...", "./deploy/...")
	if err != nil || len(list) == 0 || packages.PrintErrors(list) > 0 {
		t.Fatalf("load the packages of %s: %d packages, %v", dir, len(list), err)
	}
	all := map[string]*types.Package{}
	for _, p := range list {
		if p.Name != "main" && !strings.Contains(p.PkgPath+"/", "/internal/") {
			all[strings.TrimPrefix(p.PkgPath, module)] = p.Types
		}
	}
	return all
}

// unpack returns a directory with the source of a commit.
func unpack(t *testing.T, commit string) string {
	t.Helper()
	archive, err := exec.CommandContext(t.Context(), "git", "-C", root, "archive", commit).Output()
	if err != nil {
		missing := t.Skipf
		if os.Getenv("CI") == "true" {
			missing = t.Fatalf
		}
		missing("needs commit %.7s (%v): run `git fetch --unshallow`, or clone the repository without --depth", commit, err)
	}
	dir := t.TempDir()
	tar := exec.CommandContext(t.Context(), "tar", "-x", "-C", dir)
	tar.Stdin = bytes.NewReader(archive)
	if out, err := tar.CombinedOutput(); err != nil {
		t.Fatalf("unpack commit %.7s: %v\n%s", commit, err, out)
	}
	return dir
}

func readExceptions(t *testing.T) map[string]bool {
	t.Helper()
	text, err := os.ReadFile("exceptions.txt")
	if err != nil {
		t.Fatal(err)
	}
	all, hasReason := map[string]bool{}, false
	for _, line := range strings.Split(string(text), "\n") {
		isReason := strings.HasPrefix(line, "#")
		if line != "" && !isReason {
			all[line] = true
			if !hasReason {
				t.Errorf("exceptions.txt gives no reason for %s", line)
			}
		}
		hasReason = isReason
	}
	return all
}

func compile(t *testing.T, source string) map[string]*types.Package {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, "p.go", "package p; "+source, 0)
	if err != nil {
		t.Fatal(err)
	}
	p, err := new(types.Config).Check("p", files, []*ast.File{file}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return map[string]*types.Package{"p": p}
}
