package web

import (
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/internal/webui/overview"
)

// listOf holds the first items of a list. More counts the items that were left out.
type listOf[T any] struct {
	Items []T
	More  int
}

// maxRows keeps pages small on large clusters.
const maxRows = 100

func firstOf[T any](all []T, n int) listOf[T] {
	return listOf[T]{all[:min(n, len(all))], max(0, len(all)-n)}
}

// matching filters a list by the query's search text.
func matching[T any](v *view, all []T, text func(T) string) []T {
	search := strings.ToLower(strings.TrimSpace(v.Query.Get("q")))
	if search == "" {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(item T) bool { return !strings.Contains(strings.ToLower(text(item)), search) })
}

func (v *view) RecentEvents() []overview.Event { return firstOf(v.Events, 5).Items }

func (v *view) FilteredEvents() listOf[overview.Event] {
	kind := v.Query.Get("kind")
	events := slices.DeleteFunc(slices.Clone(v.Events), func(e overview.Event) bool {
		return kind != "" && (kind == "health") != (e.Code != "")
	})
	return firstOf(matching(v, events, func(e overview.Event) string {
		return e.Who + " " + e.Code + " " + e.Text + " " + v.CodeTitle(e.Code)
	}), maxRows)
}
