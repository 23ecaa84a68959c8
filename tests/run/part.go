package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
)

// part is the unit of scheduling in a run: a sequence of commands.
type part struct {
	name    string
	shows   string
	minutes float64   // usual duration with warm caches
	cores   float64   // CPUs that it keeps busy
	after   []string  // parts that must pass first
	holds   string    // a resource that only one part can use at a time
	quiet   bool      // it runs only beside other quiet parts, because a compiler would make its daemons miss their heartbeats
	cluster bool      // it gets its own Ceph cluster, named by HOLDFAST_TEST_CLUSTER
	env     []string  // defaults; the caller's environment takes precedence
	needs   []command // build the programs that its tests start; see withPrograms
	run     []command // stops at the first failure
}

// command is a program with its arguments.
type command struct {
	argv  []string
	tests []string // the packages that it tests, if it is `go test`
}

// tool parses a command line that has no quotes.
func tool(line string) command { return command{argv: strings.Fields(line)} }

// test returns a command that tests packages, with additional `go test` flags. It disables vet, because the "check" part already vets all
// packages with more analyzers. Otherwise `go test` would vet each package a second time, and a third time with -race.
func test(flags string, packages ...string) command {
	argv := append([]string{"go", "test", "-v", "-vet=off", "-count=1"}, strings.Fields(flags)...)
	return command{argv: append(argv, packages...), tests: packages}
}

// testModule returns a command that tests a separate module with one package.
func testModule(flags, dir string) command {
	argv := []string{"env", "GOFLAGS=-buildvcs=false -trimpath", "go", "-C", dir, "test", "-v", "-count=1"}
	return command{argv: slices.Concat(argv, strings.Fields(flags), []string{"."}), tests: []string{"./" + dir}}
}

// selects reports whether the command runs a test function of a package, or some of its subtests.
func (c command) selects(pkg, function string) bool {
	matches := func(flag string, absent bool) bool {
		at := slices.Index(c.argv, flag)
		if at < 0 {
			return absent
		}
		top, _, _ := strings.Cut(c.argv[at+1], "/")
		return regexp.MustCompile(top).MatchString(function)
	}
	return c.covers(pkg) && matches("-run", true) && !matches("-skip", false)
}

// covers reports whether the command tests a package, whose path starts with "./".
func (c command) covers(name string) bool {
	return slices.ContainsFunc(c.tests, func(pattern string) bool {
		root, all := strings.CutSuffix(pattern, "/...")
		return name == root || all && strings.HasPrefix(name, root+"/")
	})
}

// variables returns the part's environment variables, except those that the caller has set.
func (p part) variables() []string {
	var list []string
	for _, v := range p.env {
		if name, _, _ := strings.Cut(v, "="); os.Getenv(name) == "" {
			list = append(list, v)
		}
	}
	return list
}

// choose returns the named parts in list order; "all" selects every part. Dependencies on parts that are not selected are dropped.
func choose(parts []part, names []string) []part {
	existing := map[string]bool{}
	var chosen []part
	for _, p := range parts {
		if slices.Contains(names, "all") || slices.Contains(names, p.name) {
			p.after = slices.DeleteFunc(slices.Clone(p.after), func(name string) bool { return !existing[name] })
			chosen, existing[p.name] = append(chosen, p), true
		}
	}
	return chosen
}
