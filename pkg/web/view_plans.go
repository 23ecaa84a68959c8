package web

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/expansion"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// planView is a plan with its state and progress.
type planView struct {
	agentapi.PlanReport
	badge
	Percent     int
	Done, Total storage.Bytes
	// Earliest and Latest bound the time at which a running plan will finish. They are zero without a forecast.
	Earliest, Latest time.Time
	view             *view
}

func (v plansView) planView(p agentapi.PlanReport) planView {
	tone := map[plan.Phase]string{
		plan.Proposed: careful, plan.Waiting: busy, plan.Running: busy, plan.Paused: careful, plan.Stopped: bad,
		plan.Completed: fine,
	}[p.Phase]
	shown := planView{
		PlanReport: p, badge: badge{cmp.Or(tone, neutral), v.language.textOr("phase."+string(p.Phase), string(p.Phase))}, view: v.view,
	}
	source := model.FromCoordinators
	if p.Local {
		source = model.FromAgents
	}
	if !p.Over && !v.IsCurrent(source) {
		shown.badge = v.badge(unknown, "phase.last-known", shown.Word)
	}
	shown.Done, shown.Total, shown.Percent = progress(p)
	if low, high := p.Status.Forecast, p.Status.Forecast; shown.Tone == busy && p.Phase == plan.Running {
		if ahead := p.Status.Ahead; ahead != nil {
			low, high = ahead.Low, ahead.High
		}
		if high > 0 {
			shown.Earliest = v.Received.Add(time.Duration(low) * time.Second).Truncate(time.Minute)
			shown.Latest = v.Received.Add(time.Duration(high)*time.Second + time.Minute).Truncate(time.Minute)
		}
	}
	return shown
}

// progress measures a plan by bytes. For a plan that copies nothing, it counts steps instead.
func progress(p agentapi.PlanReport) (done, total storage.Bytes, inPercent int) {
	if p.Body == nil {
		return 0, 0, 0
	}
	at := p.Status
	done, total = at.Bytes(*p.Body)
	inPercent = percent(done, total)
	if total == 0 {
		inPercent = 100 * at.Step / max(1, len(p.Body.Steps))
	}
	if p.Phase != plan.Completed {
		inPercent = min(inPercent, 99)
	}
	return done, total, inPercent
}

func (p planView) IsProposed() bool { return p.Phase == plan.Proposed }
func (p planView) Started() bool    { return !p.Over && !p.IsProposed() }
func (p planView) IsOwnPage() bool  { return p.view.Page == "plan" }
func (p planView) changeable() bool { return p.view.CanChange() && p.Tone != unknown }
func (p planView) CanPause() bool   { return p.changeable() && p.Phase.Moves() }
func (p planView) CanResume() bool  { return p.changeable() && p.Started() && !p.Phase.Moves() }
func (p planView) CanCancel() bool  { return p.changeable() && !p.Over && p.Phase != plan.Cancelled }
func (p planView) StepNumber() int  { return min(p.Status.Step+1, p.Status.Steps) }

// Title returns the plan's title, with disk IDs replaced by the names that the page uses.
func (p planView) Title() string { return p.Readable(p.What) }

// Readable replaces the disk IDs in one of the plan's texts with the names that the page uses.
func (p planView) Readable(text string) string {
	if p.Body == nil {
		return text
	}
	node, _ := p.view.Node(p.Node)
	var pairs []string
	for _, planned := range slices.SortedFunc(slices.Values(p.Body.Disks), func(a, b plan.Disk) int { return len(b.ID) - len(a.ID) }) {
		if d, found := node.Disk(string(planned.ID)); found {
			pairs = append(pairs, string(planned.ID), diskTitle(d))
		}
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

type stepView struct {
	plan.Step
	badge
}

func (p planView) Steps() listOf[stepView] {
	var list []stepView
	for i, step := range p.Body.Steps {
		shown := stepView{step, p.view.badge(neutral, "step.pending")}
		switch {
		case i < p.Status.Step:
			shown.badge = p.view.badge(fine, "step.done")
		case p.Over || p.Phase == plan.Cancelled:
			shown.badge = p.view.badge(neutral, "step.not-run")
		case i == p.Status.Step && p.Started():
			shown.badge = p.badge
		}
		shown.What = p.Readable(step.What)
		list = append(list, shown)
	}
	return firstOf(list, maxRows)
}

type stakeView struct {
	model.Stake
	Disk  diskView
	Field string
}

// AtStake returns the disks that the plan adds or removes.
func (p planView) AtStake() (list []stakeView) {
	node, _ := p.view.Node(p.Node)
	for _, s := range p.view.Stakes(p.PlanReport) {
		if s.Disk.ID == "" {
			s.Disk.ID = storage.DiskID(s.ID)
		}
		list = append(list, stakeView{s, p.view.DisksView().diskView(node, s.Disk), typedPrefix + string(s.ID)})
	}
	return list
}

// comparison shows a stack before and after a change, at one scale.
type comparison struct {
	Before *columns // nil if the stack is new, or its earlier layout is not known
	After  columns
}

// Comparison shows the stack before and after the plan. It returns nil for a plan that does not change a stack.
func (p planView) Comparison() *comparison {
	after, err := stack.Parse(p.Body.State)
	if err != nil || len(after.Layout.Disks) == 0 {
		return nil
	}
	node, _ := p.view.Node(p.Node)
	var before layout.Layout
	for _, s := range node.Stacks {
		if s.Name == after.Name && s.Plan == p.ID {
			before = s.Earlier
		} else if s.Name == after.Name && !p.Over {
			before = s.Layout
		}
	}
	var added []string
	for _, id := range p.Body.Of(plan.Take) {
		added = append(added, string(id))
	}
	return p.view.PlansView().compare(before, after.Layout, node, added)
}

func (v plansView) compare(before, after layout.Layout, node agentapi.Node, added []string) *comparison {
	scale := max(largestDisk(before), largestDisk(after))
	c := &comparison{After: v.DisksView().columns(after, node, scale, added)}
	if len(before.Disks) > 0 {
		c.Before = new(v.DisksView().columns(before, node, scale, nil))
	}
	return c
}

// CapacityBars returns bars for the capacity before and after a plan that has no more specific diagram. For a plan that changes the whole
// cluster's capacity, they show the free space, as the start page does.
func (p planView) CapacityBars() []bar {
	most, stored, key := max(p.Body.Before, p.Body.After), storage.Bytes(0), "plan.capacity."
	if p.Over || p.Body.Before == 0 {
		return nil
	}
	if p.Node == "" || expansion.Includes(*p.Body) || osd.IncludesBalancing(*p.Body) {
		stored, key = min(p.view.Space().Stored, p.Body.Before, p.Body.After), "plan.free."
	}
	one := func(when string, size storage.Bytes) bar {
		return newBar(p.view.language.text(key+when, size-stored), barPart{Class: "stored", Size: stored},
			barPart{Class: "available", Size: size - stored}, barPart{Class: "none", Size: most - size})
	}
	return []bar{one("before", p.Body.Before), one("after", p.Body.After)}
}

func (v plansView) plansWhere(is func(agentapi.PlanReport) bool, limit int) (list listOf[planView]) {
	first := firstOf(slices.DeleteFunc(slices.Clone(v.Plans), func(p agentapi.PlanReport) bool { return !is(p) }), limit)
	for _, p := range first.Items {
		list.Items = append(list.Items, v.planView(p))
	}
	list.More = first.More
	return list
}

func (v plansView) OpenPlans(limit int) listOf[planView] {
	return v.plansWhere(func(p agentapi.PlanReport) bool { return !p.Over && (!p.Status.IsStage || p.Phase == plan.Proposed) }, limit)
}

func (v plansView) FinishedPlans() listOf[planView] {
	return v.plansWhere(func(p agentapi.PlanReport) bool { return p.Over }, maxRows/5)
}

// ThePlan returns the plan in the query, or nil.
func (v plansView) ThePlan() *planView {
	if p, exists := v.Plan(plan.ID(v.Query.Get("id"))); exists {
		return new(v.planView(p))
	}
	return nil
}
