package web

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// refusal explains why a form was not accepted. Its Text is "" if it was.
type refusal struct {
	Text, Headline string
	Changes        []change
	Steps          []nextStep
}

// change is a setting that differs from what the form had shown.
type change struct{ Name, Seen, Now string }

// Refusal returns the error that no form has shown yet.
func (v *view) Refusal() refusal {
	if v.Error == "" {
		return refusal{}
	}
	r, seen := refusal{Text: v.Error, Headline: v.feedback.Headline, Steps: v.feedback.Steps}, decodeSettings(v.Form.Get(seenField))
	for _, name := range slices.Sorted(maps.Keys(v.Changed)) {
		if seen[name] != v.Changed[name] {
			r.Changes = append(r.Changes,
				change{v.language.textOr("setting."+name, name), v.settingText(name, seen[name]), v.settingText(name, v.Changed[name])})
		}
	}
	return r
}

func (v *view) settingText(name, value string) string {
	switch name {
	case "snapshots", "backups":
		return v.RuleText(value)
	case "time-machine", "read-only", "no-root-squash":
		return v.language.textOr("setting."+value, value)
	case "role":
		return v.language.textOr("role."+value, value)
	}
	return cmp.Or(value, "–")
}

// seenField is the hidden field with the settings that a form has shown.
const seenField = "seen"

func encodeSettings(settings model.Settings) string {
	values := url.Values{}
	for name, value := range settings {
		values.Set(name, value)
	}
	return values.Encode()
}

func decodeSettings(text string) (settings model.Settings) {
	values, _ := url.ParseQuery(text) // the backend refuses what is missing
	if len(values) > 0 {
		settings = model.Settings{}
	}
	for name := range values {
		settings[name] = values.Get(name)
	}
	return settings
}

// explain sets the reason why the backend has refused an action.
func (v *view) explain(verb model.Verb, err error) {
	v.Error, v.feedback.Steps = v.language.separateSteps(err.Error(), fault.StepsOf(err))
	v.feedback.Headline = v.language.headline(verb, model.ClassOf(err))
}

// nextStep is a fault.Step in the user's language, with a link if its control is on another page.
type nextStep struct{ Text, URL, Label string }

// separateSteps takes the command line's advice out of a message, and returns the page's own.
func (l *language) separateSteps(message string, steps []fault.Step) (_ string, shown []nextStep) {
	pageOf := map[string]string{"end-schedule": "storage", "other-backup": "backups", "restore-files": "backups", "force-promotion": "backups"}
	for _, step := range steps {
		next := nextStep{Text: l.textOr("remedy."+step.Remedy, "")}
		if page := pageOf[step.Remedy]; page != "" {
			next.URL, next.Label = link(page), l.text("page."+page)
		}
		if next.Text != "" && step.Remedy != fault.CommandLine {
			message = strings.ReplaceAll(message, step.Text, "")
		}
		if next.Text != "" && !slices.Contains(shown, next) {
			shown = append(shown, next)
		}
	}
	return message, shown
}

// headline describes a class of errors. It is "" in English, which is the language of the errors themselves.
func (l *language) headline(verb model.Verb, class string) string {
	if l.code == english {
		return ""
	}
	class = strings.ReplaceAll(cmp.Or(class, "other"), " ", "-")
	return l.textOr("refused."+string(verb)+"."+class, l.textOr("refused."+class, l.text("refused.other")))
}
