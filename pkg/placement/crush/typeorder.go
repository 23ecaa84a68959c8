package crush

import (
	"cmp"
	"regexp"
	"slices"
)

// TypeOrder lists the names of types, from the narrowest.
type TypeOrder []string

// DefaultTypes returns Ceph's default types below the root.
func DefaultTypes() TypeOrder {
	return TypeOrder{"osd", "host", "chassis", "rack", "row", "pdu", "pod", "room", "datacenter", "zone", "region"}
}

// TypesOf returns the types of a CRUSH map, which an administrator may have changed.
func TypesOf(m *Map) (o TypeOrder) {
	for _, t := range slices.SortedFunc(slices.Values(m.Types), func(a, b Type) int { return cmp.Compare(a.ID, b.ID) }) {
		o = append(o, t.Name)
	}
	return o
}

// Wider reports whether a bucket of type a can contain buckets of type b. It is false if either type is unknown.
func (o TypeOrder) Wider(a, b string) bool {
	i := slices.Index(o, b)
	return i >= 0 && slices.Index(o, a) > i
}

var classPattern = regexp.MustCompile(`^[a-zA-Z0-9_.-]{1,64}$`)

// IsClassName reports whether a device class may have a name.
func IsClassName(name string) bool { return classPattern.MatchString(name) }
