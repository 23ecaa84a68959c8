package health

import (
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// Problems collects the problems of many objects, for a status that has one check for each code.
type Problems map[codes.Code]problem

type problem struct{ messages, subjects []string }

// Add records a problem of a subject; see Check.Subjects.
func (f Problems) Add(code codes.Code, subject, format string, args ...any) {
	add := func(list []string, text string) []string {
		if slices.Contains(list, text) {
			return list
		}
		return append(list, text)
	}
	f[code] = problem{add(f[code].messages, fmt.Sprintf(format, args...)), add(f[code].subjects, subject)}
}

// Checks returns a warning without an action for each code. It has the first message, and all subjects.
func (f Problems) Checks() (list []Check) {
	for _, code := range slices.Sorted(maps.Keys(f)) {
		c := Check{Code: string(code), Severity: Warn, Message: f[code].messages[0], Subjects: f[code].subjects}
		if more := len(f[code].messages) - 1; more > 0 {
			c.Message += fmt.Sprintf(" (and %d more)", more)
		}
		list = append(list, c)
	}
	return list
}
