package web

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"html/template"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

const (
	startPage = "start"
	loginPage = "login"
)

// pages maps each page that needs a login to the menu entry that it belongs to.
func pages() map[string]string {
	return map[string]string{
		startPage: startPage, "disks": "disks", "disk": "disks", "storage": "storage", "volume": "storage", "plans": "plans", "plan": "plans",
		"what-if": "what-if", "cluster": "cluster", "events": "events", "help": "help", "settings": "settings",
		"shares": "shares", "share": "shares", "backups": "backups", "backup-list": "backups", "files": "backups", "confirm": "storage",
		"graphs": "graphs", "logs": "logs", "versions": "backups", "buckets": "buckets", "accounts": "settings", "account": "settings",
	}
}

func pageNames() []string { return slices.Sorted(maps.Keys(pages())) }

// view is the data of a template. Its methods serve all pages, and those of the types in subjects.go derive what one subject's pages show.
//
// A page's template defines "live" and may define "forms". The live part is shared among users, so it may depend only on the fields of
// regionKey. Forms with text fields belong in "forms", which is never replaced while the user types.
type view struct {
	*state
	feedback
	server    *Server
	language  *language
	Page      string
	Query     url.Values
	Session   claims
	Theme     string
	isPrivate bool // see Server.isPrivate
	// Unsaved is set on the login page if a form has led there.
	Unsaved bool
	Region  template.HTML
	// Expired is set if the URL names feedback that is no longer stored.
	Expired bool
	// Details has the data of details.go, or Unread explains why it is missing.
	Details     model.Details
	Unread      string
	UnreadSteps []nextStep
	// Pending is the topic of details that are still being read.
	Pending model.Topic
}

func (s *Server) newView(r *http.Request, page string, session claims) *view {
	v := &view{server: s, language: s.languageOf(r), Page: page, Query: r.URL.Query(), Session: session}
	v.Query.Del(feedbackParameter)
	v.isPrivate = s.isPrivate(r)
	if theme := s.cookie(r, "theme"); theme == "light" || theme == "dark" {
		v.Theme = theme
	}
	return v
}

func (v *view) Language() string { return v.language.code }
func (v *view) Section() string  { return pages()[v.Page] }
func (v *view) Here() string     { return pageURL(v.Page, v.Query) }
func (v *view) Version() string  { return v.server.Version }

func (v *view) Menu() []string {
	return slices.DeleteFunc([]string{
		startPage, "disks", "storage", "shares", "buckets", "backups", "plans", "what-if", "cluster", "graphs", "events", "logs", "help",
		"settings",
	}, func(page string) bool {
		return (page == "logs" || page == "buckets") && v.Session.Role != Admin || page == "buckets" && v.Namespace != ""
	})
}

// CanChange reports whether the page offers actions.
func (v *view) CanChange() bool { return v.Session.Role == Admin && !v.Absent }

// LiveURL returns the URL of the page's stream.
func (v *view) LiveURL() string {
	query := maps.Clone(v.Query)
	query.Del("path") // no region depends on these, and they can be long
	query.Del("after")
	query.Set("page", v.Page)
	return pageURL("live", query)
}

// Typed returns the value that the user entered in a field of a refused form, or the fallback.
func (v *view) Typed(verb, field, fallback string) string {
	if v.Form.Get("verb") == verb && v.Form.Has(field) {
		return v.Form.Get(field)
	}
	return fallback
}

// Checked reports whether the user had selected a checkbox of a refused form.
func (v *view) Checked(verb, field, value string) bool {
	return v.Form.Get("verb") == verb && slices.Contains(v.Form[field], value)
}

// ErrorOf returns the error to show in the form that submits the given verb. If no form shows the error, the page layout shows it.
func (v *view) ErrorOf(verb string) (r refusal) {
	if v.Form.Get("verb") == verb {
		r, v.Error = v.Refusal(), ""
	}
	return r
}

func (v *view) execute(name string) (template.HTML, error) {
	var b strings.Builder
	if err := v.language.templates[v.Page].ExecuteTemplate(&b, name, v); err != nil {
		return "", fmt.Errorf("render page %s: %w", v.Page, err)
	}
	return template.HTML(b.String()), nil //nolint:gosec // the output of html/template
}

// Forms renders the part of the page that is not live.
func (v *view) Forms() (template.HTML, error) { return v.execute("forms") }

func (s *Server) showPage(w http.ResponseWriter, r *http.Request, v *view) {
	if notice := s.cookie(r, "notice"); notice != "" {
		v.Notice = v.language.textOr("done."+notice, "")
		s.setCookie(w, "notice", "", -time.Second)
	}
	v.state = s.feed.within(r.Context(), maxPageAge)
	status := s.restoreFeedback(r, v)
	if !s.readDetails(r.Context(), v) {
		status = http.StatusForbidden
	}
	if v.ReloadsItself() {
		w.Header().Set("Refresh", "1")
	}
	s.render(w, status, v)
}

func (s *Server) render(w http.ResponseWriter, status int, v *view) {
	var err error
	if v.state != nil {
		v.Region, err = s.regions.get(v)
	}
	var html template.HTML
	if err == nil {
		html, err = v.execute("page")
	}
	if err != nil {
		s.fail(w, err)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, string(html)) //nolint:gosec // html/template has escaped it; fails only if the browser has disconnected
}

// showMissing has absolute links, because the path may have any depth.
func (s *Server) showMissing(w http.ResponseWriter, r *http.Request) {
	html, err := s.newView(r, startPage, claims{}).execute("missing-page")
	if err != nil {
		s.fail(w, err)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(http.StatusNotFound)
	_, _ = io.WriteString(w, string(html)) //nolint:gosec // as in render
}

// Root returns the absolute path of the start page.
func (v *view) Root() string { return cmp.Or(v.server.public, &url.URL{Path: "/"}).Path }

func (s *Server) fail(w http.ResponseWriter, err error) {
	s.Log.Error("cannot render a page", logging.KeyError, err)
	http.Error(w, "The page cannot be shown. The log of `holdfastd ui` has the reason; `holdfast status` still works.",
		http.StatusInternalServerError)
}

// setPreferences stores the language or the theme in the browser, and returns to the page.
func (s *Server) setPreferences(w http.ResponseWriter, r *http.Request) {
	if code := r.PostFormValue("language"); s.languages[code] != nil {
		s.setCookie(w, "language", code, MaxLife)
	}
	if theme := r.PostFormValue("theme"); slices.Contains([]string{"light", "dark", "auto"}, theme) {
		s.setCookie(w, "theme", theme, MaxLife)
	}
	redirect(w, ownURL(r.PostFormValue("back")))
}

// ownURL returns the URL of one of the pages, whatever the browser has sent.
func ownURL(text string) string {
	page, rawQuery, _ := strings.Cut(text, "?")
	query, _ := url.ParseQuery(rawQuery) // malformed pairs are dropped
	if _, exists := pages()[page]; !exists && page != loginPage {
		page = startPage
	}
	return pageURL(page, query)
}

// asset is a file in the directory static. Its URL contains its hash, so browsers may keep it.
type asset struct {
	data []byte
	hash string
}

func loadAssets() (map[string]asset, error) {
	all := map[string]asset{}
	names, _ := fs.Glob(files, "static/*") // fails only for a bad pattern
	for _, name := range names {
		data, err := files.ReadFile(name)
		if err != nil {
			return nil, fmt.Errorf("load %s: %w", name, err)
		}
		all[path.Base(name)] = asset{data, fmt.Sprintf("%x", sha256.Sum256(data))[:12]}
	}
	return all, nil
}

// Asset returns the URL of a static file.
func (v *view) Asset(name string) string {
	return "static/" + name + "?v=" + v.server.assets[name].hash
}

func (s *Server) serveAsset(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("name")
	a, exists := s.assets[name]
	if !exists {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Cache-Control", "max-age=31536000, immutable")
	w.Header().Set("Content-Type", map[string]string{
		".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml",
	}[path.Ext(name)])
	_, _ = w.Write(a.data) // fails only if the browser has disconnected
}
