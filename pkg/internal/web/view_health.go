package web

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/internal/overview"
	"github.com/holdfast-storage/holdfast/pkg/obs/codes"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
)

// The tones of a state. Each has a colour and a shape.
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

// Headline is never better than the health, and is not good while a source of health checks is outdated.
func (v *view) Headline() badge {
	switch {
	case v.Absent:
		return v.badge(unknown, "headline.absent")
	case v.Health == localapi.HealthErr:
		return v.badge(bad, "headline.bad")
	case v.Health == localapi.HealthWarn:
		return v.badge(careful, "headline.careful")
	case v.Health != localapi.HealthOK:
		return v.badge(unknown, "headline.unknown")
	case !v.IsCurrent(overview.FromAgents) || slices.ContainsFunc(v.Nodes, func(n overview.Node) bool { return !n.SilentSince.IsZero() }):
		return v.badge(unknown, "headline.partly")
	case slices.ContainsFunc(v.Verdict.Findings, func(f health.Finding) bool { return toneOfFinding(f.Key) == careful }),
		slices.ContainsFunc(v.Stacks(), func(s stackView) bool { return s.Survives == 0 }):
		return v.badge(careful, "headline.risk")
	}
	return v.badge(fine, "headline.fine")
}

func (v *view) IsCurrent(kind overview.SourceKind) bool { return v.Source(kind).Current() }

// Outdated lists the sources whose data is missing or old. If the backend is lost, its own banner replaces them.
func (v *view) Outdated() []overview.Source {
	if v.Lost != "" {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(v.Sources), overview.Source.Current)
}

// finding is one of the verdict's three answers.
type finding struct {
	badge
	Question, Detail string
	Language         string // of Detail
}

func toneOfFinding(key health.Key) string {
	switch key {
	case health.DataSafe, health.WritesWork, health.SpareOSDs:
		return fine
	case health.DataDegraded, health.DataOneCopy, health.WritesRBDOnly, health.SpareNone:
		return careful
	case health.DataDamaged, health.WritesRefused, health.WritesWait, health.WritesStalled:
		return bad
	case health.DataNone:
		return neutral
	}
	return unknown
}

// detail translates a finding whose arguments say everything. For the others it returns the status's English sentence.
func (v *view) detail(f health.Finding) (text, language string) {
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
	add(f.Key == health.SpareOSDs && a.Write > 0 && a.Write < a.Lose, "detail.writes-continue#", a.Write)
	add(a.Single, "detail.single")
	add(a.HostLoses, "detail.host")
	if len(parts) == 0 && f.Key != health.SpareOSDs && strings.Contains(f.Text, " ") { // a single word would only repeat the badge
		return f.Text, english
	}
	return strings.Join(parts, " "), v.Language()
}

// Findings translates the verdict by its keys.
func (v *view) Findings() (list []finding) {
	for _, f := range v.Verdict.Findings {
		question, _, _ := strings.Cut(string(f.Key), "-")
		if f.Key == health.RaiseCopies {
			continue // a check reports it
		}
		shown := finding{badge: badge{toneOfFinding(f.Key), v.language.textOr("finding."+string(f.Key), f.Text)}}
		shown.Question = v.language.textOr("question."+question, question)
		if f.Key == health.SpareOSDs {
			shown.Word = v.language.text("finding.spare#", f.Args.Lose)
		}
		if f.Key == health.SpareOSDs && (f.Args.Write == 0 || f.Args.HostLoses) {
			shown.Tone = careful
		}
		shown.Detail, shown.Language = v.detail(f)
		list = append(list, shown)
	}
	return list
}

// problem is a failing health check.
type problem struct {
	localapi.Check
	badge
	Disks []diskView // the disks that the message names
}

const maxProblemsShown = 12

func severityRank(severity string) int {
	return slices.Index([]string{localapi.HealthErr, localapi.HealthUnknown, localapi.HealthWarn, localapi.SeverityInfo}, severity)
}

// Problems returns the most severe checks, and how many it left out.
func (v *view) Problems() listOf[problem] {
	checks := slices.Clone(v.Checks)
	slices.SortStableFunc(checks, func(a, b localapi.Check) int { return cmp.Compare(severityRank(a.Severity), severityRank(b.Severity)) })
	limit := maxProblemsShown
	if v.Page == "help" {
		limit = maxRows
	}
	first := firstOf(checks, limit)
	list := listOf[problem]{More: first.More}
	for _, c := range first.Items {
		tone := []string{unknown, bad, unknown, careful, neutral}[severityRank(c.Severity)+1]
		list.Items = append(list.Items, problem{c, badge{tone, v.CodeTitle(c.Code)}, v.disksOf(c)})
	}
	return list
}

// disksOf returns up to three disks that a check is about.
func (v *view) disksOf(c localapi.Check) (list []diskView) {
	for _, n := range v.Nodes {
		for _, d := range n.Disks {
			named := d.ID != "" && strings.Contains(c.Message, string(d.ID)) || len(d.Serial) > 4 && strings.Contains(c.Message, d.Serial)
			if named || c.Code == string(codes.OSDDown) && v.hasDownOSD(d) {
				if list = append(list, v.diskView(n, d)); len(list) == 3 {
					return list
				}
			}
		}
	}
	return list
}

func (v *view) CodeTitle(code string) string { return v.language.textOr("code."+code, code) }

func (v *view) Codes() []codes.Code { return codes.All() }

// Explanation returns the text of the code in the query, or nil.
func (v *view) Explanation() *codes.Text {
	if text, exists := codes.Explain(codes.Code(v.Query.Get("code"))); exists {
		return &text
	}
	return nil
}

// listOf is the beginning of a list. More is the number of items that were left out.
type listOf[T any] struct {
	Items []T
	More  int
}

// maxRows keeps pages small on large clusters.
const maxRows = 100

func firstOf[T any](all []T, n int) listOf[T] {
	return listOf[T]{all[:min(n, len(all))], max(0, len(all)-n)}
}

// matching filters a list by the query's search text.
func matching[T any](v *view, all []T, text func(T) string) []T {
	search := strings.ToLower(strings.TrimSpace(v.Query.Get("q")))
	if search == "" {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(item T) bool { return !strings.Contains(strings.ToLower(text(item)), search) })
}

func (v *view) RecentEvents() []overview.Event { return firstOf(v.Events, 5).Items }

func (v *view) FilteredEvents() listOf[overview.Event] {
	kind := v.Query.Get("kind")
	events := slices.DeleteFunc(slices.Clone(v.Events), func(e overview.Event) bool {
		return kind != "" && (kind == "health") != (e.Code != "")
	})
	return firstOf(matching(v, events, func(e overview.Event) string {
		return e.Who + " " + e.Code + " " + e.Text + " " + v.CodeTitle(e.Code)
	}), maxRows)
}

// certificateView describes the page's certificate.
type certificateView struct {
	badge
	Names, Issuer string
	Expires       time.Time
}

// Certificate returns nil if the page has no TLS.
func (v *view) Certificate() *certificateView {
	if v.server.Certificate == nil {
		return nil
	}
	leaf := v.server.Certificate.Leaf()
	shown := &certificateView{v.badge(fine, "certificate.valid"), strings.Join(leaf.DNSNames, ", "), leaf.Issuer.CommonName, leaf.NotAfter}
	switch left := leaf.NotAfter.Sub(v.server.Now()); {
	case left <= 0:
		shown.badge = v.badge(bad, "certificate.expired")
	case left < min(certs.Soon, leaf.NotAfter.Sub(leaf.NotBefore)/4):
		shown.badge = v.badge(careful, "certificate.expires")
	}
	return shown
}

// SessionEnds returns when the user must log in again.
func (v *view) SessionEnds() time.Time { return v.Session.issued().Add(v.Session.Life) }
