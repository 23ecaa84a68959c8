package convert

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Action describes how the conversion handled a field.
type Action string

// The actions.
const (
	Added   Action = "added"   // the input implies the field
	Changed Action = "changed" // the field has another form, with the same meaning
	Dropped Action = "dropped" // the field is not in the output
	Skipped Action = "skipped" // the object is not part of a Ceph cluster's configuration
	Warning Action = "warning" // the user should check the field before applying the output
	Refused Action = "refused" // the field's meaning cannot be preserved, so there is no output
)

// Note describes how one field of the input was handled. It contains the names of fields and objects, but no other values, because they
// might come from a Secret.
type Note struct {
	File  string `json:"file"`
	Line  int    `json:"line"`
	Field string `json:"field,omitempty"`
	// ChartDefault is true if the field is not in the file, but a default of Rook's chart.
	ChartDefault bool   `json:"chartDefault,omitempty"`
	Action       Action `json:"action"`
	Reason       string `json:"reason"`
	// LosesFeature is set for a dropped field that had turned something on.
	LosesFeature bool `json:"-"`
}

func (n Note) String() string {
	field := n.Field
	if n.ChartDefault {
		field += " (default of Rook's chart)"
	}
	if field != "" {
		field += ": "
	}
	return fmt.Sprintf("%s:%d: %s: %s%s", n.File, n.Line, n.Action, field, n.Reason)
}

// report collects the notes of one conversion. Its methods do nothing for an absent field.
type report struct{ notes []Note }

func (r *report) note(n *node, action Action, format string, args ...any) {
	if n == nil || n.at.byDefault && (action == Dropped || action == Changed) {
		return
	}
	r.notes = append(r.notes, Note{
		File: n.at.file, Line: n.at.line, Field: n.at.path, ChartDefault: n.at.byDefault, Action: action, Reason: fmt.Sprintf(format, args...),
	})
}

func (r *report) refuse(n *node, format string, args ...any) { r.note(n, Refused, format, args...) }
func (r *report) warn(n *node, format string, args ...any)   { r.note(n, Warning, format, args...) }

// drop removes fields of a mapping. Keys are separated by spaces.
func (r *report) drop(parent *node, keys, why string) {
	for key := range strings.FieldsSeq(keys) {
		r.dropKey(parent, key, why)
	}
}

// dropFeature reports a field whose effect Holdfast does not have.
func (r *report) dropFeature(n *node, why string) {
	before := len(r.notes)
	r.note(n, Dropped, "%s", why)
	if len(r.notes) > before {
		r.notes[before].LosesFeature = !n.isZero()
	}
}

func (r *report) dropKey(parent *node, key, why string) { r.note(parent.take(key), Dropped, "%s", why) }

// flag returns the value of a boolean field. It refuses any other type, because Helm treats the string "false" as true.
func (r *report) flag(n *node) bool {
	if n.isNull() {
		return false
	}
	if _, is := n.value.(bool); !is {
		r.refuse(n, wantBoolean)
	}
	return n.isTrue()
}

const wantBoolean = "want true or false, without quotes and without a variable"

// sorted returns the notes in the order of the files and their lines, without repetitions.
func (r *report) sorted(files []File) []Note {
	index := func(n Note) int { return slices.IndexFunc(files, func(f File) bool { return f.Name == n.File }) }
	notes := append([]Note{}, r.notes...)
	slices.SortFunc(notes, func(a, b Note) int {
		return cmp.Or(index(a)-index(b), a.Line-b.Line,
			cmp.Compare(a.Field, b.Field), cmp.Compare(a.Action, b.Action), cmp.Compare(a.Reason, b.Reason))
	})
	return slices.Compact(notes)
}
