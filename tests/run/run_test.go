package main

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestPartsAreNamedOnceAndAfterOthers(t *testing.T) {
	for _, tier := range tiers() {
		seen := map[string]bool{"all": true}
		for _, p := range tier.parts {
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
	synctest.Test(t, func(t *testing.T) {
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
		if report(&text, parts, outcomes, 8*time.Minute, 0) || !strings.HasSuffix(text.String(), "parts: 6 passed, 2 failed\n") {
			t.Errorf("reported:\n%s", &text)
		}
	})
}

func TestLongPartsTakeAtMostAnHour(t *testing.T) {
	for _, p := range longParts() {
		if p.minutes <= 0 || p.minutes > 60 {
			t.Errorf("part %s of `make test-long` takes %.0f minutes, and may take an hour: split it", p.name, p.minutes)
		}
	}
}

func TestQuietPartsStartAfterTheOthersEvenIfOneFails(t *testing.T) {
	parts := []part{
		{name: "build", minutes: 1, cores: 2},
		{name: "check", minutes: 1, cores: 1, after: []string{"build"}},
		{name: "lint", minutes: 3, cores: 1, after: []string{"check"}},
		{name: "life", minutes: 1, cores: 1, after: []string{"build"}, quiet: true},
		{name: "sanity", minutes: 2, cores: 1, after: []string{"build"}, quiet: true},
	}
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		outcomes := carryOut(parts, 16, func(p part) outcome {
			if p.quiet && time.Since(start) != 5*time.Minute {
				t.Errorf("%s started after %s", p.name, time.Since(start))
			}
			time.Sleep(time.Duration(p.minutes) * time.Minute)
			if p.name == "lint" {
				return outcome{part: p, err: errors.New("findings")}
			}
			return outcome{part: p}
		})
		if len(outcomes) != len(parts) {
			t.Errorf("%d of %d parts ran", len(outcomes), len(parts))
		}
	})
}

func TestARunOverItsAimPassesWithAWarning(t *testing.T) {
	for aim, warns := range map[time.Duration]bool{0: false, 15 * time.Minute: true, time.Hour: false} {
		var text strings.Builder
		if !report(&text, []part{build}, []outcome{{part: build}}, 16*time.Minute, aim) || strings.Contains(text.String(), "warning") != warns {
			t.Errorf("with an aim of %s:\n%s", aim, &text)
		}
	}
}

func TestChoosingParts(t *testing.T) {
	chosen, err := systemTier().only([]string{"s3", "uml"})
	var names []string
	for _, p := range chosen.parts {
		names = append(names, p.name)
	}
	if err != nil || !slices.Equal(names, []string{"build", programsPart, "uml", "s3"}) || chosen.aim != 0 {
		t.Errorf("got %v with an aim of %s, %v", names, chosen.aim, err)
	}
	for name, want := range map[string]string{"uml": "run `make test-system PARTS=uml`", "lnit": "its parts are build, check"} {
		if _, err := quickTier().only([]string{name}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestARepeatedTestGetsItsUsualCluster(t *testing.T) {
	for _, test := range []struct {
		pkg, function string
		cluster       bool
	}{
		{"./csi/node", "TestNodeSuiteOnThisHost", true},
		{"./tests/csi/volumes", "TestTheFirstStepsOfTheManual", true},
		{"./tests/csi/sanity", "TestDriversPassCSISanityWithServicesKilledBeforeEveryCall", true},
		{"./tests/machine/single", "TestLife", false},
	} {
		if p, at := usualPart(test.pkg, test.function); at < 0 || p.cluster != test.cluster {
			t.Errorf("%s: part %q, cluster %t", test.function, p.name, p.cluster)
		}
	}
}

func TestASecondRunIsRefusedAndNamesTheFirst(t *testing.T) {
	dir := t.TempDir()
	unlock, err := lockState(dir, "make test-system")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := lockState(dir, "make test"); err == nil || !strings.Contains(err.Error(), "`make test-system` in /") {
		t.Errorf("the second run: %v", err)
	}
	unlock()
	if unlock, err = lockState(dir, "make test"); err != nil {
		t.Fatalf("after the first run: %v", err)
	}
	unlock()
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
