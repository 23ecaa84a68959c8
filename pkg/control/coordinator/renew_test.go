package coordinator

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
)

// ended returns how often a started plan was cleaned up.
func (o *other) ended() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.finished
}

// patient is a step that never finishes, and keeps reporting that it is waiting.
type patient struct {
	slow

	report func(executor.Progress)
}

func (s patient) Do(ctx context.Context) error {
	for ctx.Err() == nil {
		s.report(executor.Progress{})
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
	return ctx.Err()
}

// waiting returns an option that makes a worker's waves wait forever. The option also installs the given Replanner to clean up after them.
func waiting(o *other) func(*Worker) {
	return func(w *Worker) {
		w.Replanner = o
		w.Registry["wave"] = func(_ plan.Step, report func(executor.Progress)) (executor.Step, error) {
			return patient{report: report}, nil
		}
	}
}

func TestAStepThatWaitsForEverIsCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, o := newMemory(), &other{}
		p := approved(t, m, "placement", 2)
		worker(t, m, 0, waiting(o))
		time.Sleep(24 * time.Hour)
		if phase, _ := m.phase(p.ID); phase != plan.Running || o.ended() != 0 {
			t.Fatalf("it is %s, finished %d times", phase, o.ended())
		}
		m.do(t, &fsm.Cancel{Plan: p.ID})
		time.Sleep(10 * time.Second) // its lease has not expired
		m.lead(0)
		time.Sleep(10 * time.Second)
		m.lead(2) // the next leader must not clean up again: later changes are the user's
		time.Sleep(time.Hour)
		if phase, _ := m.phase(p.ID); phase != plan.Cancelled || o.ended() != 1 {
			t.Errorf("it is %s, finished %d times", phase, o.ended())
		}
		m.do(t, &fsm.Abandon{Plan: p.ID})
	})
}

// TestWhatALeaderHasBegunIsFinishedByTheNextOne pauses or cancels a plan whose leader is gone.
func TestWhatALeaderHasBegunIsFinishedByTheNextOne(t *testing.T) {
	for want, b := range map[plan.Phase]func(plan.ID) fsm.Body{
		plan.Running:   func(id plan.ID) fsm.Body { return &fsm.PausePlan{Plan: id, Why: "let me look"} },
		plan.Cancelled: func(id plan.ID) fsm.Body { return &fsm.Cancel{Plan: id} },
	} {
		synctest.Test(t, func(t *testing.T) {
			m, o := newMemory(), &other{}
			p := approved(t, m, "placement", 2)
			worker(t, m, 0, waiting(o))
			time.Sleep(time.Minute)
			m.do(t, b(p.ID))
			m.lead(0)
			time.Sleep(10 * time.Second)
			o.mu.Lock()
			o.stays = errors.New("an election")
			o.mu.Unlock()
			m.lead(2)
			time.Sleep(5 * time.Minute)
			if phase, _ := m.phase(p.ID); phase != plan.Running {
				t.Errorf("before it is finished it is %s", phase)
			}
			o.mu.Lock()
			o.stays = nil
			o.mu.Unlock()
			time.Sleep(time.Hour)
			m.lead(0)
			time.Sleep(time.Minute)
			m.lead(2) // later changes are the user's
			time.Sleep(time.Hour)
			if phase, _ := m.phase(p.ID); phase != want || o.ended() != 1 {
				t.Errorf("it is %s, finished %d times", phase, o.ended())
			}
		})
	}
}

func TestAPlanThatTakesLongToMakeKeepsNoOtherBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory()
		p := approved(t, m, "placement", 2)
		o := &other{why: "osd.3 is out", takes: 24 * time.Hour}
		worker(t, m, time.Minute, func(w *Worker) { w.Replanner = o })
		time.Sleep(time.Minute)
		pool := approved(t, m, "pool vms", 1)
		time.Sleep(10 * time.Minute)
		if phase, _ := m.phase(pool.ID); phase != plan.Completed {
			t.Errorf("the plan for the pool is %s", phase)
		}
		m.lead(0)
		time.Sleep(10 * time.Second)
		o.mu.Lock()
		o.takes = 0
		o.mu.Unlock()
		m.lead(2)
		time.Sleep(time.Minute)
		if phase, _ := m.phase(p.ID); phase != plan.Abandoned || o.made != 2 {
			t.Errorf("the next leader has made it %s, planned anew %d times", phase, o.made)
		}
	})
}

func TestTheClusterIsComparedNowAndThen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, o := newMemory(), &other{}
		approved(t, m, "placement", 2)
		trouble := func(context.Context) (string, error) { return "OSD_NEARFULL", nil }
		worker(t, m, time.Minute, func(w *Worker) { w.Replanner, w.Trouble = o, trouble })
		time.Sleep(time.Hour)
		o.mu.Lock()
		defer o.mu.Unlock()
		if most := int(time.Hour / staleCheckInterval); o.asked == 0 || o.asked > most+1 {
			t.Errorf("compared %d times in an hour", o.asked)
		}
	})
}
