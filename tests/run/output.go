package main

import (
	"bytes"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// timed is a test and its duration.
type timed struct {
	name string
	took time.Duration

	skipped bool
}

// Lines of `go test -v`: a test's result, and the header that names the test whose output follows.
var (
	ended   = regexp.MustCompile(`^( *)--- (PASS|FAIL|SKIP): (\S+) \(([0-9.]+)s\)$`)
	speaker = regexp.MustCompile(`^=== [A-Z]+ +(\S+)$`)
)

// digest summarizes the output of a part that passed: one line per package, and the skipped tests with their reasons. It also returns the
// durations of all tests.
func digest(printed []byte) (short []byte, tests []timed) {
	speaks, said := "", map[string][]byte{}
	for line := range bytes.Lines(printed) {
		text := strings.TrimRight(string(line), "\n")
		if match := speaker.FindStringSubmatch(text); match != nil {
			speaks = match[1]
			continue
		}
		match := ended.FindStringSubmatch(text)
		switch {
		// A result line counts only if its indentation matches the test's name. Other result lines were printed by a test, and refer to
		// tests that it ran in a guest.
		case match != nil && (match[1] == "") != strings.Contains(match[3], "/"):
			seconds, _ := strconv.ParseFloat(match[4], 64) // the pattern matches only numbers
			skipped := match[2] == "SKIP"
			tests = append(tests, timed{match[3], time.Duration(seconds * float64(time.Second)), skipped})
			if skipped {
				short = append(append(short, line...), said[match[3]]...)
			}
		case strings.HasPrefix(text, "ok  \t"), strings.HasPrefix(text, "$ "):
			short = append(short, line...)
		default:
			said[speaks] = append(said[speaks], line...)
		}
	}
	return short, tests
}
