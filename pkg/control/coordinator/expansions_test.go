package coordinator

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/control/expansion"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/control/rebalance"
	"github.com/holdfast-storage/holdfast/pkg/health"
)

// expanding is a cluster whose expansion has two stages of three steps each: one more copy, and the balancing. A step takes a minute.
type expanding struct {
	*memory

	t     *testing.T
	begun func() int
}

func newExpanding(t *testing.T) *expanding {
	t.Helper()
	x := &expanding{memory: newMemory(), t: t}
	x.begun = worker(t, x.memory, time.Minute, func(w *Worker) {
		w.Registry[expansion.Kind] = (&Expansions{Log: x.memory, Next: x.next}).NewStep
	})
	return x
}

func (x *expanding) next(_ context.Context, r expansion.Request) (s expansion.Stage, _ error) {
	s.State = json.RawMessage(`{"a":1}`)
	switch {
	case !strings.Contains(x.stages(), pools.SubjectCopies+" completed"):
		s.Plan, s.MoreCopies = propose(x.t, pools.SubjectCopies, string(s.State), 3), 1
	case !r.IsBalanced:
		s.Plan = propose(x.t, rebalance.Subject, string(s.State), 3)
	}
	return s, nil
}

// add approves the expansion for a disk.
func (x *expanding) add(disk string, moreCopies int) plan.ID {
	x.t.Helper()
	p, err := expansion.Extend(propose(x.t, "osd on "+disk, `1`, 0), 0, expansion.Consent{OSDs: []string{disk}},
		pools.Outlook{MoreCopies: moreCopies})
	if err != nil {
		x.t.Fatal(err)
	}
	x.do(x.t, &fsm.SetSubject{Subject: p.Subject, State: []byte(`1`)})
	x.do(x.t, &fsm.Propose{Plan: p})
	x.do(x.t, &fsm.Approve{Plan: p.ID, Token: p.Token()})
	return p.ID
}

func (x *expanding) stages() string {
	var list []string
	x.View(func(s *fsm.State) {
		for _, e := range s.Plans {
			if !expansion.Includes(e.Plan) {
				list = append(list, fmt.Sprint(e.Subject(), " ", e.Phase))
			}
		}
	})
	slices.Sort(list)
	return strings.Join(list, ", ")
}

func (x *expanding) expectAfter(d time.Duration, id plan.ID, want plan.Phase, stages string) {
	x.t.Helper()
	time.Sleep(d)
	if got, _ := x.phase(id); got != want || x.stages() != stages {
		x.t.Fatalf("the plan is %s, want %s; its stages are %q, want %q", got, want, x.stages(), stages)
	}
}

const bothStages = "copies of pools completed, placement completed"

func TestDisksShareTheStagesOfTheirExpansion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newExpanding(t)
		first := x.add("D1", 1)
		x.expectAfter(90*time.Second, first, plan.Running, "copies of pools running")
		second := x.add("D2", 1)
		x.expectAfter(5*time.Minute, first, plan.Completed, bothStages)
		x.expectAfter(0, second, plan.Completed, bothStages)
		if x.begun() != 6 {
			t.Errorf("%d steps have begun", x.begun())
		}
	})
}

func TestAnExpansionSurvivesAnElectionAtAnyTime(t *testing.T) {
	for at := time.Duration(0); at < 6*time.Minute; at += 17 * time.Second {
		synctest.Test(t, func(t *testing.T) {
			x := newExpanding(t)
			id := x.add("D1", 1)
			time.Sleep(at)
			x.lead(0)
			time.Sleep(5 * time.Second)
			x.lead(2)
			x.expectAfter(15*time.Minute, id, plan.Completed, bothStages)
		})
	}
}

func TestAPausedExpansionStartsNoStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newExpanding(t)
		id := x.add("D1", 1)
		time.Sleep(30 * time.Second)
		x.do(t, &fsm.PausePlan{Plan: id, Why: "lunch"})
		x.expectAfter(time.Hour, id, plan.Running, "copies of pools running")
		if x.begun() != 1 {
			t.Errorf("%d steps have begun", x.begun())
		}
		x.do(t, &fsm.Resume{Plan: id})
		x.expectAfter(10*time.Minute, id, plan.Completed, bothStages)
	})
}

func TestACancelledExpansionStopsItsStage(t *testing.T) {
	for _, resumes := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			x := newExpanding(t)
			id := x.add("D1", 1)
			time.Sleep(30 * time.Second)
			x.do(t, &fsm.Cancel{Plan: id})
			x.expectAfter(10*time.Second, id, plan.Cancelled, "copies of pools cancelled")
			if resumes {
				x.do(t, &fsm.Resume{Plan: id})
				x.expectAfter(10*time.Minute, id, plan.Completed, bothStages)
				return
			}
			x.do(t, &fsm.Abandon{Plan: id})
			x.expectAfter(10*time.Second, id, plan.Abandoned, "copies of pools abandoned")
		})
	}
}

func TestAStageBeyondTheConsentWaitsForAnApproval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newExpanding(t)
		id := x.add("D1", 0)
		x.expectAfter(time.Hour, id, plan.Running, "copies of pools proposed")
		stage := propose(t, pools.SubjectCopies, `{"a":1}`, 3)
		x.View(func(s *fsm.State) {
			if text := s.Plans[id].Status().String(); !strings.Contains(text, "plan approve "+string(stage.ID)) {
				t.Errorf("the status is %q", text)
			}
		})
		x.do(t, &fsm.Approve{Plan: stage.ID, Token: stage.Token()})
		x.expectAfter(10*time.Minute, id, plan.Completed, bothStages)
	})
}

func TestThePaceOfAnExpansionIgnoresItsDelays(t *testing.T) {
	var m pace
	at := func(seconds int, done storage.Bytes, held string) executor.Progress {
		return m.apply(executor.Progress{Done: done, Total: 1000, Held: held}, time.Unix(int64(seconds), 0))
	}
	at(0, 0, "")
	if p := at(50, 100, ""); p.Rate != 2 || p.Left != 450+settleSeconds {
		t.Errorf("at first: %+v", p)
	}
	if p := at(200, 100, ""); p.Held == "" || p.Rate != 0 || p.Left != 0 {
		t.Errorf("while nothing moves: %+v", p)
	}
	at(5000, 100, "paused")
	if p := at(5010, 200, ""); p.Held != "" || p.Rate != 10 {
		t.Errorf("after a pause: %+v", p)
	}
}

func TestTheStatusShowsAnExpansionWithoutItsStages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newExpanding(t)
		id := x.add("D1", 1)
		jobs := func() (jobs []health.Job) {
			x.View(func(s *fsm.State) {
				var list []*coordinatorv1.Plan
				for _, e := range s.Plans {
					m, _ := planMessage(s, e, false)
					list = append(list, m)
				}
				jobs = coordinatorapi.JobsOf(list, func(args ...string) string { return strings.Join(args, " ") })
			})
			return jobs
		}
		time.Sleep(30 * time.Second)
		if got := jobs(); len(got) != 1 || got[0].Plan != string(id) || !got[0].Runs() || got[0].Command != "" {
			t.Errorf("while it runs: %+v", got)
		}
		x.do(t, &fsm.Cancel{Plan: id})
		time.Sleep(10 * time.Second)
		if got := jobs(); len(got) != 1 || got[0].Runs() || got[0].Command != "plan resume "+string(id) {
			t.Errorf("when it is cancelled: %+v", got)
		}
	})
}
