// Package parameter validates the names and values of StorageClass parameters. Its errors name the parameter, its value and the allowed
// values. It does no I/O.
package parameter

import (
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Rule validates one parameter's value. Want describes the allowed values, for messages.
type Rule struct {
	Want string
	OK   func(value string) bool
}

// Rules are a driver's parameters by name.
type Rules map[string]Rule

// Any accepts every value that is not empty.
func Any(want string) Rule {
	return Rule{Want: want, OK: func(v string) bool { return strings.TrimSpace(v) != "" }}
}

// OneOf accepts the given values.
func OneOf(values ...string) Rule {
	return Rule{Want: "one of " + strings.Join(values, ", "), OK: func(v string) bool { return slices.Contains(values, v) }}
}

// Check returns fault.Invalid for the first parameter, in name order, that is unknown or has an invalid value.
func (r Rules) Check(parameters map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		rule, known := r[name]
		if !known {
			return fault.New(fault.Invalid, "unknown parameter %q; supported parameters: %s", name, strings.Join(slices.Sorted(maps.Keys(r)), ", "))
		}
		if !rule.OK(parameters[name]) {
			return Refuse(name, parameters[name], rule.Want)
		}
	}
	return nil
}

// Refuse returns the error for a value that is not allowed.
func Refuse(name, value, want string) error {
	return fault.New(fault.Invalid, "parameter %q has the invalid value %q: expected %s", name, value, want)
}
