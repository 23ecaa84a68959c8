package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// suite is the set of parts that one command runs.
type suite struct {
	command  string
	parts    []part
	env      []string      // added to the environment of every part
	aim      time.Duration // of all parts on two CPUs with warm caches; 0 for none
	deadline time.Duration // 0 for none
	checkout string        // the path at which the parts see the checkout; "" for its own
	space    space
	compiles bool // the tests are compiled before the first part starts; see withPrograms
}

func quickTier() suite {
	return suite{
		command: "make test", parts: quickParts(), aim: 15 * time.Minute, deadline: 75 * time.Minute, checkout: fixedCheckout,
		space: space{run: 4 * storage.GiB, caches: 8 * storage.GiB, warns: true},
	}
}

// systemSpace is the disk space for the parts of the system tests and the long run.
var systemSpace = space{run: 15 * storage.GiB, caches: 20 * storage.GiB}

func systemTier() suite {
	return suite{
		command: "make test-system", parts: systemParts(), aim: time.Hour, env: []string{tier.SystemVariable + "=1"}, space: systemSpace,
		compiles: true,
	}
}

func longTier() suite {
	return suite{command: "make test-long", parts: longParts(), env: []string{"HOLDFAST_TEST_LONG=1"}, space: systemSpace, compiles: true}
}

func tiers() []suite { return []suite{quickTier(), systemTier(), longTier()} }

// only returns the tier with only the named parts and the parts that build their programs. Without names it returns the whole tier.
// If the part "programs" is named, it builds the programs of the whole tier.
func (t suite) only(names []string) (suite, error) {
	whole := t
	if t.compiles {
		whole.parts = withPrograms(t.parts)
	}
	if len(names) == 0 || slices.Equal(names, []string{"all"}) {
		return whole, nil
	}
	for _, name := range names {
		if name != "all" && !whole.has(name) {
			return t, t.unknownPart(name)
		}
	}
	names, t.aim = append(slices.Clone(names), build.name), 0
	if t.compiles && !slices.Contains(names, programsPart) {
		t.parts = withPrograms(choose(t.parts, names))
	} else {
		t.parts = choose(whole.parts, names)
	}
	return t, nil
}

func (t suite) has(name string) bool {
	return slices.ContainsFunc(t.parts, func(p part) bool { return p.name == name })
}

// unknownPart returns an error that names the command that has the part, or else the parts of this tier.
func (t suite) unknownPart(name string) error {
	for _, other := range tiers() {
		if other.has(name) {
			return fmt.Errorf("`%s` has no part %q: run `%s PARTS=%s`", t.command, name, other.command, name)
		}
	}
	var names []string
	for _, p := range t.parts {
		names = append(names, p.name)
	}
	return fmt.Errorf("`%s` has no part %q: its parts are %s", t.command, name, strings.Join(names, ", "))
}
