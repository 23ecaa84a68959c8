package web

import (
	"fmt"
	"net/url"

	"github.com/holdfast-storage/holdfast/pkg/internal/backups/retention"
)

// form is a form for the templates in forms.html. If it was refused, it has the user's values and the reason.
type form struct {
	Verb, Kind, Error string
	values            url.Values // nil unless the form was refused
}

// NewForm returns the form of a verb. The kind distinguishes several forms of one verb.
func (v *view) NewForm(verb, kind string) form {
	f := form{Verb: verb, Kind: kind}
	if v.Form.Get("verb") == verb && v.Form.Get("kind") == kind {
		f.values, f.Error = v.Form, v.ErrorOf(verb)
	}
	return f
}

// field is an input with its label, which is a key of the catalogue.
type field struct {
	Type, Name, Label, Value, Example string
	IsOptional, Checked               bool
}

// Value returns what the user has entered, or the initial value.
func (f form) Value(name string, initial any) string {
	if f.values != nil {
		return f.values.Get(name)
	}
	return fmt.Sprint(initial)
}

// Input returns a field. A secret is never sent back to the browser; that includes the URL of a webhook.
func (f form) Input(inputType, name, label string, initial any) field {
	shown := field{Type: inputType, Name: name, Label: label}
	if inputType != "password" && inputType != "url" {
		shown.Value = f.Value(name, initial)
	}
	return shown
}

func (f form) Text(name, label, example string) field {
	shown := f.Input("text", name, label, "")
	shown.Example = example
	return shown
}

func (f form) Checkbox(name, label string, initial bool) field {
	return field{Name: name, Label: label, Checked: f.values.Has(name) || f.values == nil && initial}
}

func (f field) Optional() field {
	f.IsOptional = true
	return f
}

func periods() []string { return []string{"hourly", "daily", "weekly", "monthly", "yearly"} }

// Rule returns a field for each period of a rule.
func (f form) Rule(prefix, text string) (fields []field) {
	r, _ := retention.Parse(text) // the backend has formatted it
	for i, count := range []int{r.Hourly, r.Daily, r.Weekly, r.Monthly, r.Yearly} {
		fields = append(fields, f.Input("number", prefix+"-"+periods()[i], "period."+periods()[i], count).Optional())
	}
	return fields
}
