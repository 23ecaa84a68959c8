package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// testPackage is a directory with tests, in any module of the repository.
type testPackage struct {
	functions []string
	uses      map[string][]string // the identifiers in each function, method or package variable, by its name
}

// reaches reports whether a function uses an identifier, directly or through functions and variables in the package's test files.
func (p testPackage) reaches(function, identifier string) bool {
	seen := map[string]bool{}
	for open := []string{function}; len(open) > 0; open = open[1:] {
		if !seen[open[0]] {
			seen[open[0]] = true
			open = append(open, p.uses[open[0]]...)
		}
	}
	return seen[identifier]
}

// marks reports whether a function calls one of these functions of package tier.
func (p testPackage) marks(function string, markers ...string) bool {
	return slices.ContainsFunc(markers, func(marker string) bool { return p.reaches(function, "tier."+marker) })
}

// testPackages returns the packages with tests by their paths, which start with "./". It omits the files that tests/kernel runs in guests.
func testPackages(t *testing.T) map[string]*testPackage {
	t.Helper()
	const root = "../.."
	all := map[string]*testPackage{}
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != root && (entry.Name() == "testdata" || strings.HasPrefix(entry.Name(), ".")):
			return filepath.SkipDir
		case !strings.HasSuffix(path, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil || len(file.Comments) > 0 && file.Comments[0].List[0].Text == "//go:build umlguest" {
			return err
		}
		name := "." + strings.TrimPrefix(filepath.Dir(path), root)
		if all[name] == nil {
			all[name] = &testPackage{uses: map[string][]string{}}
		}
		all[name].add(file)
		return nil
	})
	if err != nil || all["./tests/run"] == nil {
		t.Fatalf("found %d packages: %v", len(all), err)
	}
	return all
}

var testName = regexp.MustCompile(`^(Test|Fuzz)`)

func (p *testPackage) add(file *ast.File) {
	for _, declaration := range file.Decls {
		switch d := declaration.(type) {
		case *ast.FuncDecl:
			if d.Recv == nil && d.Name.Name != "TestMain" && testName.MatchString(d.Name.Name) {
				p.functions = append(p.functions, d.Name.Name)
			}
			p.addUses(d.Name.Name, d)
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				if variables, ok := spec.(*ast.ValueSpec); ok {
					for _, name := range variables.Names {
						p.addUses(name.Name, variables)
					}
				}
			}
		}
	}
}

func (p *testPackage) addUses(name string, declaration ast.Node) {
	ast.Inspect(declaration, func(node ast.Node) bool {
		if identifier, ok := node.(*ast.Ident); ok && identifier.Name != "_" {
			p.uses[name] = append(p.uses[name], identifier.Name)
		}
		if selector, ok := node.(*ast.SelectorExpr); ok {
			p.uses[name] = append(p.uses[name], types.ExprString(selector))
		}
		return true
	})
}

func TestAMarkerIsFoundBehindHelpersAndVariables(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "", `package a
		var cases = []func(){helper}
		func helper() { tier.System() }
		func TestDirect() { helper() }
		func TestTable() { cases[0]() }
		func TestUnit() {}`, parser.SkipObjectResolution)
	must(t, err)
	p := testPackage{uses: map[string][]string{}}
	p.add(file)
	for function, want := range map[string]bool{"TestDirect": true, "TestTable": true, "TestUnit": false} {
		if p.marks(function, "System") != want {
			t.Errorf("%s: want %t", function, want)
		}
	}
}

// anyCommand reports whether a command of the parts meets a condition.
func anyCommand(parts []part, ok func(command) bool) bool {
	return slices.ContainsFunc(parts, func(p part) bool { return slices.ContainsFunc(slices.Concat(p.needs, p.run), ok) })
}

func TestEveryPackageIsTested(t *testing.T) {
	for name, p := range testPackages(t) {
		covers := func(c command) bool { return c.covers(name) }
		if !anyCommand(slices.Concat(quickParts(), systemParts()), covers) {
			t.Errorf("neither `make test` nor `make test-system` runs the tests of %s", name)
		}
		if !strings.HasPrefix(name, "./tests/") && !anyCommand(quickParts(), covers) {
			t.Errorf("`make test` does not run the unit tests of %s", name)
		}
		isLong := func(function string) bool { return p.marks(function, "Long", "IsLong", "Seed") }
		if slices.ContainsFunc(p.functions, isLong) && !anyCommand(longParts(), covers) {
			t.Errorf("`make test-long` does not run the tests of %s", name)
		}
	}
}

// `make test-system` must select every test that is marked as a system test, also through a helper.
func TestNoTestIsFilteredOut(t *testing.T) {
	for name, p := range testPackages(t) {
		for _, function := range p.functions {
			selects := func(c command) bool { return c.selects(name, function) }
			if !anyCommand(slices.Concat(quickParts(), systemParts(), longParts()), selects) {
				t.Errorf("no part runs %s of %s", function, name)
			}
			if p.marks(function, "System", "SystemAsRoot", "IsSystem") && !anyCommand(systemParts(), selects) {
				t.Errorf("`make test-system` does not run %s of %s", function, name)
			}
		}
	}
}

func TestACommandSelectsTestsAsGoDoes(t *testing.T) {
	for flags, want := range map[string]bool{
		"": true, "-run Life": true, "-run TestLife$/wipe": true, "-run Other": false, "-skip ^TestLife$": false, "-skip Other": true,
	} {
		if c := test(flags, "./a"); c.selects("./a", "TestLife") != want || c.selects("./b", "TestLife") {
			t.Errorf("%q: want %t", flags, want)
		}
	}
}
