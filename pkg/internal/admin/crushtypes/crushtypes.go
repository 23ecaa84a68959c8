// Package crushtypes orders the types of CRUSH buckets, such as host and rack.
package crushtypes

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/crush"
)

// Order lists the names of types, from the narrowest.
type Order []string

// Default returns Ceph's default types below the root.
func Default() Order {
	return Order{"osd", "host", "chassis", "rack", "row", "pdu", "pod", "room", "datacenter", "zone", "region"}
}

// Of returns the types of a CRUSH map, which an administrator may have changed.
func Of(m *crush.Map) (o Order) {
	for _, t := range slices.SortedFunc(slices.Values(m.Types), func(a, b crush.Type) int { return cmp.Compare(a.ID, b.ID) }) {
		o = append(o, t.Name)
	}
	return o
}

// Wider reports whether a bucket of type a can contain buckets of type b. It is false if either type is unknown.
func (o Order) Wider(a, b string) bool {
	i := slices.Index(o, b)
	return i >= 0 && slices.Index(o, a) > i
}

var classPattern = regexp.MustCompile(`^[a-zA-Z0-9_.-]{1,64}$`)

// IsClassName reports whether a device class may have a name.
func IsClassName(name string) bool { return classPattern.MatchString(name) }
