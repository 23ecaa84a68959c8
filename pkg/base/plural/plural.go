// Package plural formats a number with an English noun, and shortens long lists.
//
// Invariant: its output never changes, because the IDs of plans are hashes of texts that contain it.
//
// It imports only the standard library.
package plural

import (
	"strconv"
	"strings"
)

// Count returns "1 disk", "2 disks" or "2 passes". noun is in the singular and must have a regular plural.
func Count(n int, noun string) string {
	switch {
	case n == 1:
	case strings.HasSuffix(noun, "s"):
		noun += "es"
	default:
		noun += "s"
	}
	return strconv.Itoa(n) + " " + noun
}

// List joins at most the first limit items, and counts the others: "a, b and 3 more".
func List(items []string, limit int) string {
	if len(items) <= limit {
		return strings.Join(items, ", ")
	}
	return strings.Join(items[:limit], ", ") + " and " + strconv.Itoa(len(items)-limit) + " more"
}
