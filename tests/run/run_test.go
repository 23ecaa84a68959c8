package main

import (
	"errors"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/tests/bubble"
)

// TestTheRunGetsNoLonger limits the sum of the declared durations of the parts of `make test`. To add a part, save the same time elsewhere.
func TestTheRunGetsNoLonger(t *testing.T) {
	const (
		processors = 2
		packed     = 0.9 // the CPUs are never fully used, because scheduling leaves gaps
	)
	work := 0.0
	for _, p := range quick() {
		work += p.minutes * p.cores
	}
	if took := work / processors / packed; took > aim.Minutes() {
		t.Errorf("`make test` takes %.0f minutes, and may take %.0f: move what repeats, samples or waits to long.go", took, aim.Minutes())
	}
	for _, p := range longer() {
		if p.minutes <= 0 || p.minutes > 60 {
			t.Errorf("part %s of `make test-long` takes %.0f minutes, and may take an hour: split it", p.name, p.minutes)
		}
	}
}

func TestEveryPackageIsTested(t *testing.T) {
	const (
		tested = `{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}`
		long   = `{{range .TestImports}}{{if eq . "github.com/holdfast-storage/holdfast/tests/long"}}{{$.ImportPath}}{{end}}{{end}}` +
			`{{range .XTestImports}}{{if eq . "github.com/holdfast-storage/holdfast/tests/long"}}{{$.ImportPath}}{{end}}{{end}}`
	)
	for _, run := range []struct {
		name, wanted string
		parts        []part
	}{{"make test", tested, quick()}, {"make test-long", long, longer()}} {
		var patterns []string
		for _, p := range run.parts {
			for _, c := range p.run {
				patterns = append(patterns, c.tests...)
			}
		}
		covered, wanted := listed(t, tested, patterns...), listed(t, run.wanted, "./...")
		if len(wanted) == 0 {
			t.Errorf("%s has nothing to run", run.name)
		}
		for _, name := range wanted {
			if !slices.Contains(covered, name) {
				t.Errorf("`%s` does not run the tests of %s", run.name, name)
			}
		}
	}
}

// listed returns the packages that `go list` prints with the given template.
func listed(t *testing.T, template string, patterns ...string) []string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"list", "-f", template}, patterns...)...)
	cmd.Dir = "../.."
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list %v: %v", patterns, err)
	}
	return strings.Fields(string(out))
}

func TestPartsAreNamedOnceAndAfterOthers(t *testing.T) {
	for _, list := range [][]part{quick(), longer()} {
		seen := map[string]bool{"all": true}
		for _, p := range list {
			if seen[p.name] {
				t.Errorf("the name %s is taken", p.name)
			}
			for _, name := range p.after {
				if !seen[name] {
					t.Errorf("%s comes after %s, which is not before it in the list", p.name, name)
				}
			}
			seen[p.name] = true
		}
	}
}

func TestPartsRunSideBySideWhereThereAreProcessors(t *testing.T) {
	parts := []part{
		{name: "build", minutes: 1, cores: 2},
		{name: "long", minutes: 5, cores: 1, after: []string{"build"}},
		{name: "wide", minutes: 2, cores: 2, after: []string{"build"}},
		{name: "short", minutes: 1, cores: 1, after: []string{"build"}},
		{name: "broken", minutes: 1, cores: 1},
		{name: "never", minutes: 1, cores: 1, after: []string{"broken"}},
		{name: "only", minutes: 1, cores: 0.5, holds: "the ring"},
		{name: "one", minutes: 1, cores: 0.5, holds: "the ring"},
	}
	bubble.Test(t, func(t *testing.T) {
		start, order := time.Now(), []string{}
		var ring sync.Mutex
		outcomes := carryOut(parts, 2, func(p part) outcome {
			if p.holds != "" {
				if !ring.TryLock() {
					t.Errorf("%s has %s, which another part has", p.name, p.holds)
				}
				defer ring.Unlock()
			}
			time.Sleep(time.Duration(p.minutes) * time.Minute)
			o := outcome{part: p, took: time.Duration(p.minutes) * time.Minute}
			if p.name == "broken" {
				o.err = errors.New("broken")
			}
			return o
		})
		for _, o := range outcomes {
			order = append(order, o.name)
		}
		if got, want := strings.Join(order, " "), "build short broken only one long wide"; got != want {
			t.Errorf("ended: %s; want %s", got, want)
		}
		if took := time.Since(start); took != 8*time.Minute {
			t.Errorf("took %s", took)
		}
		var text strings.Builder
		if report(&text, parts, outcomes, 8*time.Minute) || !strings.HasSuffix(text.String(), "parts: 6 passed, 2 failed\n") {
			t.Errorf("reported:\n%s", &text)
		}
	})
}

func TestAPackageIsInThePartThatTestsIt(t *testing.T) {
	c := test("", "./csi/...", "./pkg/disk")
	for name, want := range map[string]bool{
		"./csi": true, "./csi/node": true, "./pkg/disk": true, "./csix": false, "./pkg/disk/signature": false,
	} {
		if c.covers(name) != want {
			t.Errorf("%s: got %t", name, !want)
		}
	}
}

func TestAPassedPartIsToldInShort(t *testing.T) {
	const printed = "$ go test ./a\n=== RUN   TestSlow\n=== RUN   TestSlow/inner\n    a_test.go:5: much\n=== RUN   TestSlow/left\n" +
		"    a_test.go:7: no network\n" +
		"=== NAME  TestSlow\n        --- SKIP: TestInAGuest (3.00s)\n--- PASS: TestSlow (12.50s)\n    --- PASS: TestSlow/inner (1.00s)\n" +
		"    --- SKIP: TestSlow/left (0.00s)\n" +
		"=== RUN   TestRoot\n    a_test.go:9: needs root\n--- SKIP: TestRoot (0.00s)\nPASS\nok  \ta\t12.6s\n"
	short, tests := digest([]byte(printed))
	const want = "$ go test ./a\n    --- SKIP: TestSlow/left (0.00s)\n    a_test.go:7: no network\n--- SKIP: TestRoot (0.00s)\n" +
		"    a_test.go:9: needs root\nok  \ta\t12.6s\n"
	if string(short) != want {
		t.Errorf("got\n%s", short)
	}
	if len(tests) != 4 || tests[0] != (timed{"TestSlow", 12500 * time.Millisecond, false}) {
		t.Errorf("tests: %v", tests)
	}
	for name, want := range map[string]string{"TestSlow/inner": "", "TestSlow/left": "skipped", "TestSlow/other": "no test"} {
		if err := repeats(tests, name); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s is repeated: %v", name, err)
		}
	}
}
