package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// report writes a table of the parts, slowest first, and marks the failures. It warns if the run took longer than a nonzero aim, and
// returns whether all parts passed.
func report(w io.Writer, parts []part, outcomes []outcome, took, aim time.Duration) bool {
	slices.SortStableFunc(outcomes, func(a, b outcome) int { return cmp.Compare(b.took, a.took) })
	fmt.Fprintf(w, "\n%8s %8s %10s %8s  %s\n", "minutes", "usually", "processors", "usually", "part")
	passed, failed := 0, 0
	for _, o := range outcomes {
		verdict := ""
		passed++
		if o.err != nil {
			passed, failed = passed-1, failed+1
			verdict = "   FAILED: " + o.err.Error()
		}
		fmt.Fprintf(w, "%8.1f %8.1f %10.1f %8.1f  %s: %s%s\n",
			o.took.Minutes(), o.minutes, o.busy.Seconds()/max(o.took.Seconds(), 1), o.cores, o.name, o.shows, verdict)
	}
	for _, p := range parts {
		if !slices.ContainsFunc(outcomes, func(o outcome) bool { return o.name == p.name }) {
			failed++
			fmt.Fprintf(w, "%8s %8.1f %10s %8.1f  %s: not run, since a part that it needs has failed\n", "-", p.minutes, "-", p.cores, p.name)
		}
	}
	slowest(w, outcomes)
	failures(w, outcomes)
	fmt.Fprintf(w, "\n%.1f minutes in all\n", took.Minutes())
	if aim > 0 && took > aim {
		fmt.Fprintf(w, "warning: that is more than the aim, %.0f minutes on two processors with warm caches\n", aim.Minutes())
	}
	fmt.Fprintf(w, "parts: %d passed, %d failed\n", passed, failed)
	return failed == 0
}

// failures names the failed parts again at the very end, where a shortened log still shows them.
func failures(w io.Writer, outcomes []outcome) {
	for _, o := range outcomes {
		if o.err != nil {
			fmt.Fprintf(w, "\nfailed: %s\n%s", o.name, o.failures)
		}
	}
}

// slowest writes the tests that took the longest.
func slowest(w io.Writer, outcomes []outcome) {
	const most = 30
	var tests []timed
	for _, o := range outcomes {
		tests = append(tests, slices.DeleteFunc(slices.Clone(o.tests), func(t timed) bool { return strings.Contains(t.name, "/") })...)
	}
	slices.SortStableFunc(tests, func(a, b timed) int { return cmp.Compare(b.took, a.took) })
	if len(tests) > 0 {
		fmt.Fprintf(w, "\n%8s  %s\n", "seconds", "test")
	}
	for _, t := range tests[:min(most, len(tests))] {
		fmt.Fprintf(w, "%8.0f  %s\n", t.took.Seconds(), t.name)
	}
}

// list prints the available parts.
func list(w io.Writer, parts []part) {
	fmt.Fprintf(w, "%8s  %s\n", "minutes", "part")
	for _, p := range parts {
		fmt.Fprintf(w, "%8.0f  %s: %s\n", p.minutes, p.name, p.shows)
	}
}
