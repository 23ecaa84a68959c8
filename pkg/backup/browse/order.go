package browse

import (
	"cmp"
	"fmt"
	"strings"
)

// Order is "name", "size" or "modified", with a minus sign in front for the reverse. Any other value sorts by name. Directories come first.
type Order string

func (o Order) column() string { return strings.TrimPrefix(string(o), "-") }

func (o Order) needsStat() bool { return o.column() == "size" || o.column() == "modified" }

// Key returns an entry's position. Names are compared without regard to case, and then exactly, so that no two entries have the same.
func (o Order) Key(e Entry) string {
	kind, value := "f", ""
	if e.Type == Dir {
		kind = "d"
	}
	switch {
	case o.column() == "modified":
		value = fmt.Sprintf("%020d", max(0, e.Modified.Unix()+1<<40))
	case o.column() == "size" && e.Type != Dir:
		value = fmt.Sprintf("%020d", int64(e.Size))
	}
	return kind + value + e.Path
}

func (o Order) compare(a, b string) int {
	if a == "" || b == "" || a[0] != b[0] {
		return strings.Compare(a, b)
	}
	result := cmp.Or(strings.Compare(strings.ToLower(a), strings.ToLower(b)), strings.Compare(a, b))
	if strings.HasPrefix(string(o), "-") {
		return -result
	}
	return result
}
