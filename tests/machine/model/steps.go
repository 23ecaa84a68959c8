package model

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Step is one operation or fault of a random test. Its text is a line such as "snapshot v1 m2 s3 kill=400ms &".
type Step struct {
	Operation string
	Arguments []string
	// Kill is the time after which the step's main command is killed and repeated, or 0.
	Kill time.Duration
	// Concurrent is true if the next step starts at the same time.
	Concurrent bool
}

const killPrefix = "kill="

func (s Step) String() string {
	words := slices.Concat([]string{s.Operation}, s.Arguments)
	if s.Kill > 0 {
		words = append(words, killPrefix+s.Kill.String())
	}
	if s.Concurrent {
		words = append(words, "&")
	}
	return strings.Join(words, " ")
}

// ParseSteps reads one step from each line. It ignores empty lines, and comments, which start with #.
func ParseSteps(text string) (steps []Step, err error) {
	for i, line := range strings.Split(strings.TrimPrefix(text, "\ufeff"), "\n") {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		s := Step{Operation: words[0]}
		for _, word := range words[1:] {
			delay, isKill := strings.CutPrefix(word, killPrefix)
			switch {
			case word == "&":
				s.Concurrent = true
			case !isKill:
				s.Arguments = append(s.Arguments, word)
			default:
				if s.Kill, err = time.ParseDuration(delay); err != nil || s.Kill <= 0 {
					return nil, fmt.Errorf("line %d: %q needs a positive duration, such as %s400ms", i+1, word, killPrefix)
				}
			}
		}
		steps = append(steps, s)
	}
	return steps, nil
}
