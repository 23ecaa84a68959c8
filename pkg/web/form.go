package web

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"

	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// form is a form for the templates in forms.html. If it was refused, it has the user's values and the reason.
type form struct {
	Verb, Kind, Error string
	Refusal           refusal
	values            url.Values // nil unless the form was refused
	changed           model.Settings
}

// NewForm returns the form of a verb. The kind distinguishes several forms of one verb.
func (v *view) NewForm(verb, kind string) form {
	f := form{Verb: verb, Kind: kind}
	if v.Form.Get("verb") == verb && v.Form.Get("kind") == kind {
		f.values, f.changed, f.Refusal = v.Form, v.Changed, v.ErrorOf(verb)
		f.Error = f.Refusal.Text
	}
	return f
}

// WasSent reports whether the form has the user's values.
func (f form) WasSent() bool { return f.values != nil }

// QuestionFields returns the values with which a form is sent again, once the user has accepted its warnings.
func (v *view) QuestionFields() url.Values {
	values := maps.Clone(v.Form)
	values.Del("verb")
	values.Set("confirmation", v.Question.Unconfirmed)
	return values
}

// Seen returns the value of the field seenField. A refused form keeps it, unless the refusal has shown the present settings.
func (f form) Seen(shown model.Settings) string {
	if f.changed != nil {
		return encodeSettings(f.changed)
	}
	return cmp.Or(f.values.Get(seenField), encodeSettings(shown))
}

// field is an input with its label, which is a key of the catalogue.
type field struct {
	Type, Name, Label, Value, Example string
	Completion                        string // for password managers
	IsOptional, Checked               bool
}

// Value returns what the user has entered, or the initial value.
func (f form) Value(name string, initial any) string {
	if f.values.Has(name) {
		return f.values.Get(name)
	}
	return fmt.Sprint(initial)
}

// Input returns a field. A password or a code is never sent back to the browser.
func (f form) Input(inputType, name, label string, initial any) field {
	shown := field{Type: inputType, Name: name, Label: label}
	if inputType != "password" && name != "code" {
		shown.Value = f.Value(name, initial)
	}
	return shown
}

func (f form) Text(name, label, example string) field {
	return f.Input("text", name, label, "").Like(example)
}

func (f form) Checkbox(name, label string, initial bool) field {
	return field{Name: name, Label: label, Checked: f.values.Has(name) || f.values == nil && initial}
}

func (f field) Like(example string) field {
	f.Example = example
	return f
}

func (f field) Optional() field {
	f.IsOptional = true
	return f
}

func (f field) Completes(what string) field {
	f.Completion = what
	return f
}

// quarterHourly has a field only in a rule that uses it.
const quarterHourly = "quarter-hourly"

func periods() []string { return []string{"hourly", "daily", "weekly", "monthly", "yearly"} }

// Rule returns a field for each period of a rule.
func (f form) Rule(prefix, text string) (fields []field) {
	r, _ := retention.Parse(text) // the backend has formatted it
	if r.QuarterHourly > 0 {
		fields = append(fields, f.Input("number", prefix+"-"+quarterHourly, "period."+quarterHourly, r.QuarterHourly))
	}
	for i, count := range []int{r.Hourly, r.Daily, r.Weekly, r.Monthly, r.Yearly} {
		fields = append(fields, f.Input("number", prefix+"-"+periods()[i], "period."+periods()[i], count))
	}
	return fields
}
