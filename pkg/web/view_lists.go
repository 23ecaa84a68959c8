package web

import (
	"html/template"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// listOf holds the first items of a list. More counts the items that were left out.
type listOf[T any] struct {
	Items []T
	More  int
	Next  string // the URL of the page with the next items, if the list has pages
}

// maxRows keeps pages small on large clusters.
const maxRows = 100

func firstOf[T any](all []T, n int) listOf[T] {
	return listOf[T]{Items: all[:min(n, len(all))], More: max(0, len(all)-n)}
}

// listBytes is the space for a page's long lists. The whole page must stay below 100 kB.
const listBytes = 60_000

// escapedLength returns the size of a text in a page. Templates also escape the plus sign.
func escapedLength(text string) int {
	return len(template.HTMLEscapeString(text)) + 4*strings.Count(text, "+")
}

// fitting returns the first items whose estimated sizes add up to a number of bytes, but at least one.
func fitting[T any](all []T, bytes int, size func(T) int) listOf[T] {
	for i, item := range all {
		if bytes -= size(item); bytes < 0 {
			return firstOf(all, max(i, 1))
		}
	}
	return listOf[T]{Items: all}
}

// pageOf is like fitting, but skips as many items as a parameter of the query specifies.
func pageOf[T any](v *view, parameter string, all []T, bytes int, size func(T) int) listOf[T] {
	skip, _ := strconv.Atoi(v.Query.Get(parameter))
	if skip < 0 || skip >= len(all) {
		skip = 0
	}
	list := fitting(all[skip:], bytes, size)
	if list.More > 0 {
		list.Next = v.hereWith(parameter, strconv.Itoa(skip+len(list.Items)))
	}
	return list
}

func (v *view) hereWith(parameter, value string) string {
	query := maps.Clone(v.Query)
	query.Set(parameter, value)
	return pageURL(v.Page, query)
}

// matching filters a list by the query's search text.
func matching[T any](v *view, all []T, text func(T) string) []T {
	search := strings.ToLower(strings.TrimSpace(v.Query.Get("q")))
	if search == "" {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(item T) bool { return !strings.Contains(strings.ToLower(text(item)), search) })
}

func (v healthView) RecentEvents() []model.Event { return firstOf(v.Events, 5).Items }

func (v healthView) FilteredEvents() listOf[model.Event] {
	kind := v.Query.Get("kind")
	events := slices.DeleteFunc(slices.Clone(v.Events), func(e model.Event) bool {
		return kind != "" && (kind == "health") != (e.Code != "")
	})
	return firstOf(matching(v.view, events, func(e model.Event) string {
		return e.Who + " " + e.Code + " " + e.Text + " " + v.CodeTitle(e.Code)
	}), maxRows)
}
