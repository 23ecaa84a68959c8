package web

import (
	"flag"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/browser"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

var (
	screenshots = flag.String("screenshots", "", "directory for screenshots of the gallery")
	shots       = flag.String("shots", "", "regular expression that selects screenshots, named like failing-start-en-dark-360")
)

// sampled are the pictures that `make test-system` checks; `make test-long` checks every page in every state.
const sampled = `^failing-((start|disks|cluster|settings)-en-light-1280|(start|storage|disk)-ko-dark-360)$|^proposed-plan-en-dark-360$|` +
	`^fine-((what-if|login)-en-dark-1280|(free-disk|volume|events|help)-en-light-360)$|` +
	`^protected-(shares?|backups|backup-list|files|confirm|logs|graphs|volume)-en-light-360$|^dead-(start|disk)-en-light-360$|` +
	`^protected-(accounts?|login|bucket-keys|target|versions|volume-(schedule|manage))-en-light-360$`

// eachPicture shows every selected combination of state, page, language, colour scheme and width.
func eachPicture(t *testing.T, selected string, visit func(b *browser.Browser, name string)) {
	b, wanted := browser.Start(t), regexp.MustCompile(selected)
	for _, e := range examples(t) {
		urls, base, language := e.urls(), "", english
		urls[loginPage] = loginPage
		for _, code := range []string{english, korean} {
			for _, page := range slices.Sorted(maps.Keys(urls)) {
				opened := false
				for _, look := range []struct {
					scheme string
					width  int64
				}{{"light", 1280}, {"dark", 1280}, {"light", 360}, {"dark", 360}} {
					name := fmt.Sprintf("%s-%s-%s-%s-%d", e.name, page, code, look.scheme, look.width)
					if !wanted.MatchString(name) {
						continue
					}
					if base == "" {
						s := newSite(t, e, func(c *Config) { c.ClusterID = e.name })
						base = s.listen()
						b.LogIn(s.link(base, Admin), true)
						if len(e.Accounts) > 0 && language == english { // some pages are only for accounts
							b.Open(base + loginPage)
							b.Type("[name=name]", e.Accounts[0].Name)
							b.Type("[name=password]", examplePassword)
							b.Press("Log in")
						}
					}
					if language != code {
						b.Press("한국어")
						language = code
					}
					b.Look(look.width, look.scheme)
					if !opened {
						b.Open(base + urls[page])
						opened = true
					}
					visit(b, name)
				}
			}
		}
	}
}

func TestBrowserFindsNoAccessibilityViolationAndNoOverflow(t *testing.T) {
	tier.System(t)
	selected := sampled
	if tier.IsLong() {
		selected = `-en-(light-1280|dark-360)$|^failing-.*-ko-`
	}
	eachPicture(t, selected, func(b *browser.Browser, name string) {
		if found := b.Violations(); len(found) > 0 {
			t.Errorf("%s:\n%s", name, strings.Join(found, "\n"))
		}
		if extra := browser.Evaluate[int](b, "document.documentElement.scrollWidth - innerWidth"); extra > 0 {
			t.Errorf("%s is %d px wider than the window", name, extra)
		}
	})
}

func TestBrowserRedrawsWhatIfAndNoticesALostConnection(t *testing.T) {
	tier.System(t)
	s, b := fineSite(t), browser.Start(t)
	b.LogIn(s.link(s.listen(), Admin), true)
	b.Press("What if")
	b.Await("16 TB")
	browser.Evaluate[bool](b, `(s => (s.value = "8000000000000", s.dispatchEvent(new Event("change", {bubbles: true}))))(
		document.querySelectorAll("[name=add]")[1])`)
	b.Await("24 TB")
	s.disconnect()
	b.Await("This page has lost its connection")
}

// TestScreenshots is run by `make screenshots`.
func TestScreenshots(t *testing.T) {
	if *screenshots == "" {
		t.Skip("takes screenshots only with -screenshots DIR")
	}
	eachPicture(t, *shots, func(b *browser.Browser, name string) { b.Screenshot(filepath.Join(*screenshots, name+".png")) })
}
