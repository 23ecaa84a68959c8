package plan

import (
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
)

// Text formats the plan for users: "+" marks added disks, "-" removed disks and "~" steps.
func (p Plan) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "plan %s: %s: %s\n", p.ID, p.Subject, p.What)
	for _, d := range p.Disks {
		mark := map[Use]string{Take: "+", Keep: " ", Release: "-"}[d.Use]
		fmt.Fprintf(&b, "%s disk %s (%s): %s\n", mark, d.ID, d.Size.Decimal(), d.Use)
	}
	for i, s := range p.Steps {
		fmt.Fprintf(&b, "~ %d/%d %s: %s\n", i+1, len(p.Steps), s.Kind, s.What)
		b.WriteString(s.details())
	}
	for _, note := range p.Notes {
		fmt.Fprintf(&b, "! %s\n", note)
	}
	var figures []string
	if len(p.Disks) > 0 || p.Before != 0 || p.After != 0 { // a plan for pools has no capacity
		figures = append(figures, fmt.Sprintf("capacity %s -> %s", p.Before, p.After))
	}
	if p.Redundancy >= 0 {
		figures = append(figures, fmt.Sprintf("%s over %s, about %s; survives the loss of %s meanwhile",
			plural.Count(p.Passes, "pass"), p.Sync, Duration(p.Forecast), plural.Count(p.Redundancy, "disk")))
	}
	if len(figures) == 0 {
		return b.String()
	}
	b.WriteString(strings.Join(figures, "; ") + "\n")
	fmt.Fprintf(&b, "%d to take, %d to keep, %d to release\n", len(p.Of(Take)), len(p.Of(Keep)), len(p.Of(Release)))
	return b.String()
}

// details formats the cost and the preconditions of a step, if it has any.
func (s Step) details() string {
	var b strings.Builder
	if s.Passes > 0 {
		fmt.Fprintf(&b, "      %s in %s, about %s; survives the loss of %s meanwhile",
			s.Sync, plural.Count(s.Passes, "pass"), Duration(s.Forecast), plural.Count(s.Redundancy, "disk"))
		if s.WriteHole {
			b.WriteString("; data can be lost if a power cut and a disk failure coincide")
		}
		b.WriteString("\n")
	}
	if s.Before != s.After {
		fmt.Fprintf(&b, "      capacity %s -> %s\n", s.Before, s.After)
	}
	if len(s.Requires) > 0 {
		fmt.Fprintf(&b, "      requires %s\n", strings.Join(s.Requires, "; "))
	}
	return b.String()
}

// Duration formats seconds for users: "40s", "7m", "7h25m".
func Duration(seconds int64) string {
	switch d := time.Duration(seconds) * time.Second; {
	case seconds < 60:
		return fmt.Sprintf("%ds", seconds)
	case seconds < 3600:
		return fmt.Sprintf("%dm", int(d.Minutes()+0.5))
	default:
		return fmt.Sprintf("%dh%02dm", int(d.Hours()), int(d.Minutes())%60)
	}
}
