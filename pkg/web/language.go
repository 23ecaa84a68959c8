package web

import (
	"fmt"
	"html/template"
	"net/http"
	"regexp"
	"strings"

	"github.com/nicksnyder/go-i18n/v2/i18n"
	tags "golang.org/x/text/language"
)

const (
	english = "en"
	korean  = "ko"
)

// language has the texts and the templates of one language.
type language struct {
	code      string
	localizer *i18n.Localizer
	templates map[string]*template.Template // by page
}

func loadLanguages() (map[string]*language, error) {
	bundle, all := i18n.NewBundle(tags.English), map[string]*language{}
	for _, code := range []string{english, korean} {
		if _, err := bundle.LoadMessageFileFS(files, "locales/"+code+".json"); err != nil {
			return nil, fmt.Errorf("load the texts: %w", err)
		}
		l := &language{code: code, localizer: i18n.NewLocalizer(bundle, code), templates: map[string]*template.Template{}}
		shared, err := parseTemplates(template.New("").Funcs(l.functions()), sharedTemplates()...)
		if err != nil {
			return nil, err
		}
		for _, page := range append(pageNames(), loginPage) {
			if l.templates[page], err = shared.Clone(); err == nil {
				_, err = parseTemplates(l.templates[page], page)
			}
			if err != nil {
				return nil, err
			}
		}
		all[code] = l
	}
	return all, nil
}

func sharedTemplates() []string { return []string{"layout", "parts", "pictures", "forms", "tables"} }

var indentation = regexp.MustCompile(`\n\s+`)

// parseTemplates parses the templates and removes their indentation, which would make up a fifth of a large page.
func parseTemplates(t *template.Template, names ...string) (*template.Template, error) {
	for _, name := range names {
		text, err := files.ReadFile("templates/" + name + ".html")
		if err == nil {
			_, err = t.Parse(indentation.ReplaceAllString(string(text), "\n"))
		}
		if err != nil {
			return nil, fmt.Errorf("load template %s: %w", name, err)
		}
	}
	return t, nil
}

// missingMark surrounds the key of a text that the catalogue lacks. Tests search for it.
const missingMark = "‼"

// text returns a text of the catalogue. Its arguments are named A, B and so on. If A is an int, it selects the plural form.
func (l *language) text(key string, args ...any) string {
	request := &i18n.LocalizeConfig{MessageID: key}
	if len(args) > 0 {
		data := map[string]any{}
		for i, arg := range args {
			data[string(rune('A'+i))] = arg
		}
		request.TemplateData = data
		if n, isCount := args[0].(int); isCount && strings.HasSuffix(key, "#") {
			request.PluralCount = n
		}
	}
	text, err := l.localizer.Localize(request)
	if err != nil {
		return missingMark + key + missingMark
	}
	return text
}

// textOr returns the text for a key, or a fallback if the catalogue lacks the key. Use it for keys from the backend, which may be newer
// than the catalogue.
func (l *language) textOr(key, fallback string, args ...any) string {
	if text := l.text(key, args...); !strings.HasPrefix(text, missingMark) {
		return text
	}
	return fallback
}

// languageOf returns the language for a request. The user's choice takes precedence over the browser's.
func (s *Server) languageOf(r *http.Request) *language {
	if l := s.languages[s.cookie(r, "language")]; l != nil {
		return l
	}
	accepted, _, _ := tags.ParseAcceptLanguage(r.Header.Get("Accept-Language")) // a malformed header means English
	for _, tag := range accepted {
		if base, _ := tag.Base(); s.languages[base.String()] != nil {
			return s.languages[base.String()]
		}
	}
	return s.languages[english]
}
