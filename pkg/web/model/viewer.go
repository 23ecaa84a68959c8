package model

import (
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// Withheld replaces a text that may name a file.
const Withheld = "only administrators see the details"

// ForViewers returns a copy of the overview without the texts that may name files.
func (o *Overview) ForViewers() *Overview {
	withhold := func(texts ...*string) {
		for _, text := range texts {
			if *text != "" {
				*text = Withheld
			}
		}
	}
	namesFiles := func(code string) bool {
		return slices.Contains([]codes.Code{codes.BackupFailed, codes.BackupTestFailed, codes.MirrorFailed}, codes.Code(code))
	}
	v := *o
	v.Events = edited(o.Events, func(e *Event) {
		if e.Kind == EventUser && !e.Public || namesFiles(e.Code) {
			withhold(&e.Text)
		}
	})
	v.Checks = edited(o.Checks, func(c *health.Check) {
		if namesFiles(c.Code) {
			withhold(&c.Message)
		}
	})
	v.Jobs = edited(o.Jobs, func(j *Job) {
		withhold(&j.Error)
		j.Progress, j.Warnings, j.Steps = "", edited(j.Warnings, func(text *string) { withhold(text) }), nil
		if j.Verb.NamesFiles() {
			j.Title, j.Args, j.Summary, j.Outcome = "restore of files", nil, "", nil
		}
	})
	v.Protected = edited(o.Protected, func(p *statusapi.Protected) { withhold(&p.Error, &p.TestError, &p.Warning) })
	v.Mirrors = edited(o.Mirrors, func(m *statusapi.Mirror) { withhold(&m.Error) })
	v.Storage.Shares = edited(o.Storage.Shares, func(s *Share) { s.Warnings = edited(s.Warnings, func(text *string) { withhold(text) }) })
	return &v
}

// NamesFiles reports whether the title and the result of a verb's job have the names of files.
func (v Verb) NamesFiles() bool { return v == RestoreFiles }

func edited[T any](list []T, edit func(*T)) []T {
	list = slices.Clone(list)
	for i := range list {
		edit(&list[i])
	}
	return list
}
