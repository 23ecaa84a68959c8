package web

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// problem is a failing health check.
type problem struct {
	health.Check
	badge
	Advice string     // a general next step in the user's language; in English, only where it says more than the check
	Since  time.Time  // zero if no event records it
	Disks  []diskView // the disks that the problem concerns, or the free disks that would help
}

const maxProblemsShown = 12

func severityRank(severity health.Level) int {
	return slices.Index([]health.Level{health.Err, health.Unknown, health.Warn, health.Info}, severity)
}

// Problems returns the most severe checks, and how many it left out.
func (v healthView) Problems() listOf[problem] {
	checks := slices.Clone(v.Checks)
	slices.SortStableFunc(checks, func(a, b health.Check) int { return cmp.Compare(severityRank(a.Severity), severityRank(b.Severity)) })
	limit := maxProblemsShown
	if v.Page == "help" {
		limit = maxRows
	}
	first := firstOf(checks, limit)
	list := listOf[problem]{More: first.More}
	for _, c := range first.Items {
		list.Items = append(list.Items, v.problem(c))
	}
	return list
}

func (v healthView) problem(c health.Check) problem {
	tone := []string{unknown, bad, careful, careful, neutral}[severityRank(c.Severity)+1]
	p := problem{Check: c, badge: badge{tone, v.CodeTitle(c.Code)}, Advice: v.language.textOr("advice."+c.Code, ""), Disks: v.disksOf(c)}
	if i := slices.IndexFunc(v.Events, func(e model.Event) bool { return e.Code == c.Code }); i >= 0 {
		if v.Events[i].Kind == model.EventRaised {
			p.Since = v.Events[i].At
		}
	}
	var down []string
	for _, o := range v.OSDs {
		if c.Code == string(codes.OSDDown) && !o.Up && len(down) < maxProblemsShown {
			down = append(down, strings.TrimSuffix(fmt.Sprintf("osd.%d on %s", o.ID, o.Host), " on "))
		}
	}
	if len(down) > 0 && c.Ceph != "" { // Ceph's message gives only the number of down OSDs
		p.Message += ": " + strings.Join(down, ", ")
	}
	for _, d := range p.Disks {
		if d.ID != "" {
			p.Message = strings.ReplaceAll(p.Message, string(d.ID), d.Title)
		}
		if v.DisksView().CanReplace(d) && (d.Dead || d.Missing || d.Health == smart.Failing) && c.Code != string(codes.OSDDown) {
			p.Action = "" // it has the commands for what the disk's button does
		}
	}
	return p
}

// disksOf returns up to three disks that a check is about.
func (v healthView) disksOf(c health.Check) (list []diskView) {
	for _, n := range v.Nodes {
		for _, d := range n.Disks {
			named := d.ID != "" && strings.Contains(c.Message, string(d.ID)) || len(d.Serial) > 4 && strings.Contains(c.Message, d.Serial)
			needsSpace := c.Code == string(codes.PoolFull) || c.Code == string(codes.PoolNearFull)
			isDead := c.Code == string(codes.OSDDiskDead) && (d.Dead || d.Missing) &&
				slices.ContainsFunc(d.OSDs, func(id int) bool { return strings.HasPrefix(c.Message, fmt.Sprintf("osd.%d ", id)) })
			if named || isDead || c.Code == string(codes.OSDDown) && v.DisksView().hasDownOSD(d) || needsSpace && d.Free() {
				if list = append(list, v.DisksView().diskView(n, d)); len(list) == 3 {
					return list
				}
			}
		}
	}
	return list
}

func (v healthView) CodeTitle(code string) string { return v.language.textOr("code."+code, code) }

func (v healthView) Codes() []codes.Code { return codes.All() }

// Explanation returns the text of the code in the query, or nil.
func (v healthView) Explanation() *codes.Text {
	if text, exists := codes.Explain(codes.Code(v.Query.Get("code"))); exists {
		return &text
	}
	return nil
}
