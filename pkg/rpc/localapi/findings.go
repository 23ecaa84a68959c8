package localapi

import (
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/obs/codes"
)

// Findings collects the problems of many objects, for a status that has one check for each code.
type Findings map[codes.Code]finding

type finding struct{ messages, subjects []string }

// Add records a problem of a subject; see Check.Subjects.
func (f Findings) Add(code codes.Code, subject, format string, args ...any) {
	add := func(list []string, text string) []string {
		if slices.Contains(list, text) {
			return list
		}
		return append(list, text)
	}
	f[code] = finding{add(f[code].messages, fmt.Sprintf(format, args...)), add(f[code].subjects, subject)}
}

// Checks returns a warning without an action for each code. It has the first message, and all subjects.
func (f Findings) Checks() (list []Check) {
	for _, code := range slices.Sorted(maps.Keys(f)) {
		c := Check{Code: string(code), Severity: HealthWarn, Message: f[code].messages[0], Subjects: f[code].subjects}
		if more := len(f[code].messages) - 1; more > 0 {
			c.Message += fmt.Sprintf(" (and %d more)", more)
		}
		list = append(list, c)
	}
	return list
}
