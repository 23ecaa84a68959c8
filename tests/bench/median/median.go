// Package median summarizes the rounds of a benchmark.
package median

import (
	"cmp"
	"slices"
)

// Of returns the middle value, or the higher of the two in the middle.
func Of[T cmp.Ordered](values []T) T { return slices.Sorted(slices.Values(values))[len(values)/2] }
