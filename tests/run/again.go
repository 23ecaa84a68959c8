package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// repeated returns a part that repeats one test, such as TestLife or TestLife/wipe. The part has the same prerequisites as the part that
// normally runs the test.
func repeated(ctx context.Context, name string, times int) ([]part, error) {
	packages, err := packagesWith(ctx, name)
	if err != nil {
		return nil, err
	}
	if len(packages) != 1 {
		return nil, fmt.Errorf("%d packages have a test %s: %s", len(packages), name, strings.Join(packages, " "))
	}
	p, flags := part{name: "again", shows: name, cores: 1}, ""
	function, _, _ := strings.Cut(name, "/")
	if usual, at := usualPart(packages[0], function); at >= 0 {
		p.cluster, p.env = usual.cluster, usual.env
		p.run = slices.DeleteFunc(slices.Concat(usual.needs, usual.run[:at]), func(c command) bool { return len(c.tests) > 0 })
		if slices.Contains(usual.run[at].argv, "-race") {
			flags = "-race "
		}
	}
	var pattern []string
	for level := range strings.SplitSeq(name, "/") {
		pattern = append(pattern, "^"+level+"$")
	}
	again := test(flags+fmt.Sprintf("-failfast -timeout 3h -count=%d -run %s", times, strings.Join(pattern, "/")), packages[0])
	p.run = append(p.run, again)
	return []part{p}, nil
}

// usualPart returns the part that normally runs a test, and the index of the command, or -1. The system parts come first, because they
// have the prerequisites of all tests in their packages.
func usualPart(pkg, function string) (p part, at int) {
	for _, p := range slices.Concat(systemParts(), quickParts(), longParts()) {
		if at := slices.IndexFunc(p.run, func(c command) bool { return c.selects(pkg, function) }); at >= 0 {
			return p, at
		}
	}
	return part{}, -1
}

// repeats returns an error if a repetition passed only because the test was skipped or does not exist.
func repeats(tests []timed, name string) error {
	exists := false
	for _, t := range tests {
		if t.name == name && t.skipped {
			return fmt.Errorf("%s was skipped, for the reason above", name)
		}
		exists = exists || t.name == name
	}
	if !exists {
		return fmt.Errorf("there is no test %s", name)
	}
	return nil
}

// packagesWith returns the relative paths of the packages that contain the named test in this build.
func packagesWith(ctx context.Context, name string) ([]string, error) {
	function, _, _ := strings.Cut(name, "/")
	const format = `{{$dir := .Dir}}{{range .TestGoFiles}}{{$dir}}/{{.}}{{"\n"}}{{end}}{{range .XTestGoFiles}}{{$dir}}/{{.}}{{"\n"}}{{end}}`
	files, err := exec.CommandContext(ctx, "go", "list", "-f", format, "./...").Output()
	if err != nil {
		return nil, fmt.Errorf("list the tests: %w", err)
	}
	here, err := os.Getwd()
	if err != nil {
		return nil, fmt.Errorf("find out where this is: %w", err)
	}
	declares := regexp.MustCompile(`(?m)^func ` + regexp.QuoteMeta(function) + `\(`)
	var found []string
	for file := range strings.Lines(string(files)) {
		file = strings.TrimSpace(file)
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("look for the test: %w", err)
		}
		if declares.Match(text) {
			dir, err := filepath.Rel(here, path.Dir(file))
			if err != nil {
				return nil, fmt.Errorf("name the package: %w", err)
			}
			found = append(found, "./"+dir)
		}
	}
	return found, nil
}
