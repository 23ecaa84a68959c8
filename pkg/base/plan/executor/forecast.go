package executor

import (
	"math"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Forecast estimates the remaining time of a plan from the durations of its finished steps.
type Forecast struct {
	// Left counts the bytes that remain to be copied. Rate is the average speed so far in bytes per second, or 0 if nothing was measured.
	Left storage.Bytes `json:"left_bytes"`
	Rate storage.Bytes `json:"rate_bytes_per_second"`
	// Low, Likely and High are estimates of the remaining time, in seconds.
	Low    int64 `json:"low_seconds"`
	Likely int64 `json:"likely_seconds"`
	High   int64 `json:"high_seconds"`
}

// minUncertainty is the minimum relative uncertainty of a forecast.
const minUncertainty = 0.1

// ForecastOf estimates the remaining time from the plan and its journal. ok is false until a step that copies data has been verified.
//
// A step's duration is modelled as a fixed time plus a time per byte, because many small steps are slower than a few large ones. Both
// values are fitted to the verified steps of the same kind, because the duration of a CRUSH change says little about the data movement
// steps (waves) after it. The fit prefers steps that took a single attempt, because a retry after a leader change is a one-off cost. If
// there are no such steps, it falls back to steps that took several attempts, and then to steps of all kinds.
func ForecastOf(p plan.Plan, records []Record) (f Forecast, ok bool) {
	status := StatusOf(p, records)
	m := measureSteps(p, records)
	for i := status.Step; i < len(p.Steps); i++ {
		f.Left += p.Steps[i].Sync
	}
	f.Left -= status.Progress.Done
	if m.all.bytes <= 0 || m.all.seconds <= 0 {
		return f, false
	}
	f.Rate = storage.Bytes(m.all.bytes / m.all.seconds)
	var likely float64
	for i := status.Step; i < len(p.Steps); i++ {
		takes := m.sampleFor(p.Steps[i].Kind).fit().at(float64(p.Steps[i].Sync))
		if i == status.Step && p.Steps[i].Sync > 0 {
			takes *= 1 - float64(min(status.Progress.Done, p.Steps[i].Sync))/float64(p.Steps[i].Sync)
		}
		likely += takes
	}
	off := max(minUncertainty, m.error())
	f.Low, f.Likely, f.High = int64(likely*max(0, 1-off)), int64(math.Round(likely)), int64(math.Ceil(likely*(1+off)))
	return f, true
}

// stepDurations are the durations of the verified steps, in total and by kind.
type stepDurations struct {
	all   sums
	kinds map[plan.Kind]*attempts
}

// attempts holds two samples for one kind of step: the steps that ran once, and the steps that were restarted after a crash or by another
// leader.
type attempts struct{ firstTry, retried sums }

// best returns the sample that best predicts the remaining steps.
func (a *attempts) best() *sums {
	if a.firstTry.n > 0 {
		return &a.firstTry
	}
	return &a.retried
}

func (m *stepDurations) add(kind plan.Kind, bytes, seconds float64, tries int) {
	if m.kinds[kind] == nil {
		m.kinds[kind] = &attempts{}
	}
	m.all.add(bytes, seconds)
	if tries > 1 {
		m.kinds[kind].retried.add(bytes, seconds)
		return
	}
	m.kinds[kind].firstTry.add(bytes, seconds)
}

// sampleFor returns the sample that best predicts the steps of a kind.
func (m *stepDurations) sampleFor(kind plan.Kind) *sums {
	if own := m.kinds[kind]; own != nil {
		return own.best()
	}
	return &m.all
}

// error returns the deviation of the steps from their fitted lines, as a fraction of their duration.
func (m *stepDurations) error() float64 {
	var off, seconds float64
	for _, kind := range m.kinds {
		s := kind.best()
		line := s.fit()
		for _, each := range s.steps {
			off += math.Abs(each[1] - line.at(each[0]))
		}
		seconds += s.seconds
	}
	return off / max(seconds, 1)
}

// sums holds the sums for a linear regression of step duration (seconds) on step size (bytes).
type sums struct {
	n, bytes, seconds, squares, products float64
	steps                                [][2]float64 // each step's bytes and seconds
}

func (s *sums) add(bytes, seconds float64) {
	s.n, s.bytes, s.seconds = s.n+1, s.bytes+bytes, s.seconds+seconds
	s.squares, s.products = s.squares+bytes*bytes, s.products+bytes*seconds
	s.steps = append(s.steps, [2]float64{bytes, seconds})
}

// line models the duration of a step in seconds as a fixed time plus a time per byte.
type line struct{ fixed, perByte float64 }

func (l line) at(bytes float64) float64 { return l.fixed + l.perByte*bytes }

// defaultStepSeconds is the assumed duration in seconds of a step that copies no data. A data movement step only finishes when Ceph's
// statistics show it, and the statistics lag by a few seconds.
const defaultStepSeconds = 4

// fit returns the least-squares line of seconds over bytes, with a non-negative intercept and slope. The first steps of a plan are often
// similar in size and say little about smaller steps, so the fit includes one assumed step that copies no data.
func (s *sums) fit() line {
	if s.bytes == 0 {
		return line{fixed: s.seconds / s.n}
	}
	n, seconds := s.n+1, s.seconds+defaultStepSeconds
	perByte := (n*s.products - s.bytes*seconds) / (n*s.squares - s.bytes*s.bytes)
	own := (seconds - perByte*s.bytes) / n
	switch {
	case perByte < 0:
		return line{fixed: s.seconds / s.n}
	case own < 0:
		return line{perByte: s.products / s.squares}
	default:
		return line{own, perByte}
	}
}

// maxStepGap is the longest gap between two steps that still counts towards the second step's duration. Such a gap is caused by the step's
// check, an interrupted attempt or a leader election. Any longer gap is treated as a pause.
const maxStepGap = time.Minute

// measureSteps sums up the steps that are verified.
func measureSteps(p plan.Plan, records []Record) *stepDurations {
	m := &stepDurations{kinds: map[plan.Kind]*attempts{}}
	begun, tries := map[int]time.Time{}, map[int]int{}
	var free time.Time // when the next step could have started
	for _, r := range records {
		switch {
		case r.Event == Paused || r.Event == Again:
			free = r.At
		case r.Event == StepBegun:
			begun[r.Step] = r.At
			tries[r.Step] = max(tries[r.Step]+1, r.Tries)
			if gap := r.At.Sub(free); !free.IsZero() && gap > 0 {
				begun[r.Step] = r.At.Add(-min(gap, maxStepGap))
			}
		case r.Event == StepVerified && r.Step < len(p.Steps):
			free = r.At
			at, ok := begun[r.Step]
			if !ok {
				continue // the check found the step already done
			}
			m.add(p.Steps[r.Step].Kind, float64(p.Steps[r.Step].Sync), r.At.Sub(at).Seconds(), tries[r.Step])
		}
	}
	return m
}
