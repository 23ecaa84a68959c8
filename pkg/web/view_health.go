package web

import (
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// The visual styles (tones) in which a state is shown. Each has a colour and a shape.
const (
	fine    = "fine"
	careful = "careful"
	bad     = "bad"
	busy    = "busy"
	unknown = "unknown"
	neutral = "neutral"
)

// badge is a state, shown as a shape and a word.
type badge struct{ Tone, Word string }

func (v *view) badge(tone, key string, args ...any) badge {
	return badge{tone, v.language.text(key, args...)}
}

// Headline returns the overall state. It is never better than the cluster's health, and is never good while a source of
// health checks is outdated.
func (v healthView) Headline() badge {
	switch {
	case v.Absent:
		return v.badge(unknown, "headline.absent")
	case v.IsEmpty():
		return v.badge(neutral, "headline.empty")
	case v.Health == health.Err:
		return v.badge(bad, "headline.bad")
	case v.Health == health.Warn:
		return v.badge(careful, "headline.careful")
	case v.Health != health.OK:
		return v.badge(unknown, "headline.unknown")
	case !v.KnowsAllDisks():
		return v.badge(unknown, "headline.partly")
	case slices.ContainsFunc(v.Verdict.Findings, func(f health.Finding) bool { return toneOfFinding(f.Key) == careful }),
		slices.ContainsFunc(v.VolumesView().Stacks(), func(s stackView) bool { return s.Survives == 0 }):
		return v.badge(careful, "headline.risk")
	}
	return v.badge(fine, "headline.fine")
}

func (v *view) hasFinding(key health.Key) bool {
	return slices.ContainsFunc(v.Verdict.Findings, func(f health.Finding) bool { return f.Key == key })
}

// IsEmpty reports whether a cluster without faults has neither pools nor stacks.
func (v healthView) IsEmpty() bool {
	return v.Health == health.OK && v.hasFinding(health.DataNone) && v.KnowsAllDisks() && len(v.VolumesView().Stacks()) == 0
}

// Causes returns the titles of up to three of the most severe problems. The start page shows them under its health headline.
func (v healthView) Causes() string {
	var titles []string
	for _, p := range v.Problems().Items {
		if p.Tone != neutral && len(titles) < 3 && !slices.Contains(titles, p.Word) {
			titles = append(titles, p.Word)
		}
	}
	return strings.Join(titles, " · ")
}

func (v *view) IsCurrent(kind model.SourceKind) bool { return v.Source(kind).Current() }

// Outdated lists the sources whose data is missing or old. If the backend does not respond, a separate banner replaces the list.
func (v healthView) Outdated() []model.Source {
	if v.Lost != "" {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(v.Sources), model.Source.Current)
}

// finding is one of the three parts of the verdict: data, writes or spare.
type finding struct {
	badge
	Question, Detail string
	Language         string // the language of Detail
}

func toneOfFinding(key health.Key) string {
	switch key {
	case health.DataSafe, health.WritesWork, health.SpareOSDs:
		return fine
	case health.DataDegraded, health.DataOneCopy, health.DataSharedNode, health.WritesRBDOnly, health.SpareNone:
		return careful
	case health.DataDamaged, health.WritesRefused, health.WritesWait, health.WritesStalled:
		return bad
	case health.DataNone:
		return neutral
	}
	return unknown
}

// detail describes a finding in the user's language. If the finding's arguments do not explain it, an English page shows the sentence
// from the status, and a page in another language shows a general description.
func (v healthView) detail(f health.Finding) (text, language string) {
	t, a := v.language.text, f.Args
	var parts []string
	add := func(applies bool, key string, args ...any) {
		if applies {
			parts = append(parts, t(key, args...))
		}
	}
	add(f.Key == health.DataSafe && a.Copies > 0, "detail.copies", a.Copies)
	add(f.Key == health.DataDegraded, "detail.degraded", a.OfPGs-a.PGs, a.OfPGs)
	add(f.Key == health.WritesWait, "detail.blocked", a.PGs, a.OfPGs)
	add(f.Key == health.SpareNone, "detail.spare-none")
	add(f.Key == health.SpareOSDs && a.Write == 0, "detail.writes-stop")
	add(f.Key == health.SpareOSDs && a.Write > 0 && a.Write < a.Lose && v.hasFinding(health.WritesWork), "detail.writes-continue#", a.Write)
	add(a.Single, "detail.single")
	add(f.Key == health.DataSafe && len(a.Disks) > 0, "detail.shared", strings.Join(a.Disks, ", "))
	add(a.HostLoses, "detail.host")
	add(a.HostUnknown, "detail.host-unknown")
	repeatsBadge := !strings.Contains(f.Text, " ") || f.Key == health.SpareOSDs || f.Key == health.WritesRefused || f.Key == health.DataNone
	switch {
	case len(parts) > 0 || repeatsBadge:
	case v.Language() == english:
		_, reason, found := strings.Cut(f.Text, ": ")
		if !found {
			reason = f.Text
		}
		return reason, english
	default:
		parts = append(parts, v.language.textOr("detail."+string(f.Key), ""))
		add(f.Key == health.DataOneCopy && len(a.Disks) > 0, "detail.shared", strings.Join(a.Disks, ", "))
		add(len(a.DiskUnknown) > 0, "detail.disk-unknown")
	}
	return strings.Join(parts, " "), v.Language()
}

// Findings translates the verdict's findings, looking up each by its key.
func (v healthView) Findings() (list []finding) {
	for _, f := range v.Verdict.Findings {
		question, _, _ := strings.Cut(string(f.Key), "-")
		if f.Key == health.RaiseCopies {
			continue // a health check already reports this
		}
		shown := finding{badge: badge{toneOfFinding(f.Key), v.language.textOr("finding."+string(f.Key), f.Text)}}
		shown.Question = v.language.textOr("question."+question, question)
		if f.Key == health.WritesWait && f.Args.PGs == f.Args.OfPGs {
			shown.Word = v.language.text("finding.writes-blocked")
		}
		if f.Key == health.SpareOSDs {
			shown.Word = v.language.text("finding.spare#", f.Args.Lose)
		}
		if f.Key == health.SpareOSDs && (f.Args.Write == 0 || f.Args.HostLoses || f.Args.HostUnknown) {
			shown.Tone = careful
		}
		shown.Detail, shown.Language = v.detail(f)
		list = append(list, shown)
	}
	return list
}
