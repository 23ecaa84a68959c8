package executor

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// runHistory summarizes the earlier runs in a journal.
type runHistory struct {
	next        int // the first step that is not verified
	lastStarted int // the last step that was started, or -1
	completed   bool
	abandoned   bool
}

func replay(records []Record) runHistory {
	p := runHistory{lastStarted: -1}
	for _, r := range records {
		switch r.Event {
		case StepBegun:
			p.lastStarted = r.Step
		case StepVerified:
			p.next = r.Step + 1
		case Completed:
			p.completed = true
		case Abandoned:
			p.abandoned = true
		}
	}
	return p
}

// Reached returns the number of verified steps, and whether the next step was started.
func Reached(records []Record) (verified int, started bool) {
	p := replay(records)
	return p.next, p.lastStarted == p.next
}

// Status is the progress of a plan, derived from its journal.
type Status struct {
	Plan  plan.ID    `json:"plan"`
	Phase plan.Phase `json:"phase"`
	Step  int        `json:"step"` // zero-based; equals Steps when the plan is finished
	Steps int        `json:"steps"`
	What  string     `json:"what,omitempty"` // the step's description
	// Progress is the last measured progress of the step.
	Progress Progress  `json:"progress"`
	Since    time.Time `json:"since"` // when the plan started
	Moved    time.Time `json:"moved"` // the time of the last record
	// Forecast is the remaining time in seconds at the measured rate. Without a measurement it is the plan's own estimate.
	Forecast int64  `json:"forecast_seconds"`
	Error    string `json:"error,omitempty"`
	// Note says what an approved plan waits for, or what a cancelled one has left in effect.
	Note string `json:"note,omitempty"`
	// Ahead holds the forecast based on the durations of finished steps. It is nil until such a forecast is available.
	Ahead *Forecast `json:"ahead,omitempty"`

	// The coordinators add these fields, because their lists omit the steps. Done and Total are the result of Bytes.
	Done  storage.Bytes `json:"done_bytes,omitempty"`
	Total storage.Bytes `json:"total_bytes,omitempty"`
	// Expands is set if the plan runs other plans as its stages, and IsStage for such a plan.
	Expands bool `json:"expands,omitempty"`
	IsStage bool `json:"is_stage,omitempty"`
}

// StatusOf derives the status from a journal. A step that restarts after a crash still shows its last reported progress.
func StatusOf(p plan.Plan, records []Record) Status {
	s := Status{Plan: p.ID, Phase: plan.Waiting, Steps: len(p.Steps)}
	var rate storage.Bytes
	for _, r := range records {
		s.applyRecord(r)
		if r.Progress != nil && r.Progress.Rate > 0 {
			rate = r.Progress.Rate
		}
	}
	if s.Step < len(p.Steps) {
		s.What = p.Steps[s.Step].What
	}
	s.Forecast = s.remainingSeconds(p, rate)
	return s
}

func (s *Status) applyRecord(r Record) {
	if s.Since.IsZero() {
		s.Since = r.At
	}
	s.Moved, s.Error, s.Progress.Held = r.At, "", ""
	if r.Step != s.Step {
		s.Step, s.Progress = r.Step, Progress{}
	}
	s.Phase = plan.Running
	switch r.Event {
	case StepProgress:
		s.Progress = *r.Progress
	case StepVerified:
		s.Step, s.Progress = r.Step+1, Progress{}
	case Stopped:
		s.Phase, s.Error = plan.Stopped, r.Error
	case Cancelled:
		s.Phase = plan.Cancelled
	case Paused:
		s.Phase = plan.Paused
	case Abandoned:
		s.Phase, s.Error = plan.Abandoned, r.Error
	case Completed:
		s.Phase = plan.Completed
	}
}

// remainingSeconds returns the remaining time in seconds.
func (s *Status) remainingSeconds(p plan.Plan, rate storage.Bytes) int64 {
	if s.Phase.Final() {
		return 0
	}
	var bytes storage.Bytes
	var planned int64
	for i := s.Step; i < len(p.Steps); i++ {
		bytes, planned = bytes+p.Steps[i].Sync, planned+p.Steps[i].Forecast
	}
	if s.Step < len(p.Steps) && s.Progress.Left > 0 {
		return planned - p.Steps[s.Step].Forecast + s.Progress.Left
	}
	if s.Step < len(p.Steps) && s.Progress.Total > 0 {
		step := p.Steps[s.Step]
		done := float64(s.Progress.Done) / float64(s.Progress.Total)
		bytes -= storage.Bytes(done * float64(step.Sync))
		planned -= int64(done * float64(step.Forecast))
	}
	if rate > 0 {
		return int64((bytes + rate - 1) / rate)
	}
	return planned
}

// Bytes measures the whole plan, so that the progress does not drop when a new step starts.
func (s Status) Bytes(p plan.Plan) (done, total storage.Bytes) {
	for i, step := range p.Steps {
		total += step.Sync
		switch {
		case i < s.Step:
			done += step.Sync
		case i == s.Step && s.Progress.Stage != "":
			done, total = done+s.Progress.Done, total-step.Sync+s.Progress.Total
		case i == s.Step && s.Progress.Total > 0:
			done += storage.Bytes(float64(step.Sync) * min(1, float64(s.Progress.Done)/float64(s.Progress.Total)))
		}
	}
	return done, total
}

// String formats the status as one line: "step 2/3 reshape ... 41 % 143 MiB/s, about 1h10m left".
func (s Status) String() string {
	if s.Note != "" {
		return fmt.Sprintf("%s: %s", s.Phase, s.Note)
	}
	switch s.Phase {
	case plan.Running:
	case plan.Stopped:
		return fmt.Sprintf("step %d/%d stopped: %s", s.Step+1, s.Steps, s.Error)
	case plan.Abandoned:
		return fmt.Sprintf("abandoned at step %d/%d: %s", s.Step+1, s.Steps, s.Error)
	default:
		return string(s.Phase)
	}
	if s.Step >= s.Steps {
		return fmt.Sprintf("all %d steps are done", s.Steps)
	}
	text := fmt.Sprintf("step %d/%d %s", s.Step+1, s.Steps, s.What)
	if s.Progress.Stage != "" && s.Total > 0 {
		text += fmt.Sprintf(": %s, %s of %s,", s.Progress.Stage, s.Done, s.Total)
	}
	if s.Progress.Total > 0 {
		text += fmt.Sprintf(" %.0f %%", 100*float64(s.Progress.Done)/float64(s.Progress.Total))
	}
	if s.Progress.Rate > 0 {
		text += fmt.Sprintf(" %s/s", s.Progress.Rate)
	}
	if s.Progress.Held != "" {
		return fmt.Sprintf("%s, delayed: %s", text, s.Progress.Held) // the remaining time is unknown
	}
	if s.Ahead != nil && s.Ahead.Left <= 0 { // the finished steps do not predict those that copy nothing
		return text
	}
	if f := s.Ahead; f != nil {
		return fmt.Sprintf("%s, %s to go, ETA %s-%s", text, f.Left, plan.Duration(f.Low), plan.Duration(f.High))
	}
	if s.Forecast == 0 { // the remaining time is unknown or negligible
		return text
	}
	return fmt.Sprintf("%s, about %s left", text, plan.Duration(s.Forecast))
}

// WithForecast adds the forecast from the durations of finished steps.
func (s Status) WithForecast(p plan.Plan, records []Record) Status {
	if s.Phase.Final() {
		return s
	}
	if f, ok := ForecastOf(p, records); ok {
		s.Ahead, s.Forecast = &f, f.Likely
	}
	return s
}

// Touched reports whether any step may have changed something.
func Touched(records []Record) bool {
	return slices.ContainsFunc(records, func(r Record) bool {
		return r.Event == StepBegun || r.Event == StepDone || r.Event == StepVerified
	})
}
