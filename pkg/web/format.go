package web

import (
	"fmt"
	"html/template"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// functions returns the functions that templates can call.
func (l *language) functions() template.FuncMap {
	return template.FuncMap{
		"t": l.text, "tOr": l.textOr, "duration": l.duration, "time": timeElement, "link": link, "join": strings.Join,
		"prose": l.prose, "verbatim": verbatim, "plurals": correctPlurals,
		"percent": percent, "add": func(a, b int) int { return a + b }, "tone": func(tone, word string) badge { return badge{tone, word} },
		"list": func(items ...any) []any { return items }, "base": path.Base, "codesFile": codesFile, "hasPrefix": strings.HasPrefix,
	}
}

// timeElement formats a time in UTC. The script reformats it for the browser's time zone.
func timeElement(t time.Time) template.HTML {
	t = t.UTC()
	//nolint:gosec // both parts consist of digits and punctuation
	return template.HTML(`<time datetime="` + t.Format(time.RFC3339) + `">` + t.Format("2006-01-02 15:04") + ` UTC</time>`)
}

// link returns the relative URL of a page, with pairs of names and values as its query.
func link(page string, pairs ...any) string {
	query := url.Values{}
	for i := 0; i+1 < len(pairs); i += 2 {
		if value := fmt.Sprint(pairs[i+1]); value != "" {
			query.Set(fmt.Sprint(pairs[i]), value)
		}
	}
	return pageURL(page, query)
}

func pageURL(page string, query url.Values) string {
	if page == startPage {
		page = "./"
	}
	if len(query) == 0 {
		return page
	}
	return page + "?" + query.Encode()
}

func percent(part, whole storage.Bytes) int {
	if whole <= 0 {
		return 0
	}
	return int(min(100, 100*float64(part)/float64(whole)))
}

func (l *language) duration(seconds int64) string {
	switch minutes := int((seconds + 59) / 60); {
	case seconds < 60:
		return l.text("time.moment")
	case minutes < 60:
		return l.text("time.minutes", minutes)
	case minutes < 48*60:
		return l.text("time.hours", minutes/60, minutes%60)
	default:
		return l.text("time.days", minutes/(24*60), minutes/60%24)
	}
}
