package web

import (
	"slices"
	"strings"
)

// LogLines lists as many lines as fit into the page.
func (v healthView) LogLines() listOf[string] {
	list := fitting(v.Details.Log.Lines, listBytes, func(line string) int { return 10 + escapedLength(line) })
	list.More += v.Details.Log.More
	return list
}

// LogNames lists the shown log, and the others whose names contain the query's text.
func (v healthView) LogNames() listOf[string] {
	others := slices.DeleteFunc(slices.Clone(v.Details.Log.Names), func(name string) bool {
		return name == v.Details.Log.Name || !strings.Contains(name, strings.TrimSpace(v.Query.Get("logs")))
	})
	return fitting(slices.Insert(others, 0, v.Details.Log.Name), 20_000, func(name string) int { return 20 + escapedLength(name) })
}
