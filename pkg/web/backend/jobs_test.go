package backend

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	bubble "testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// worker has jobs that run until they are stopped.
type worker struct {
	machine
	actions []model.Action
	undone  int
}

func (w *worker) start(t *testing.T) *Backend {
	return w.machine.start(t, func(c *Config) {
		c.Prepare = func(_ context.Context, a model.Action) (Task, error) {
			w.actions = append(w.actions, a)
			task := Task{Title: "restore of " + a.Name, IsJob: true, RunsToEnd: a.Keep,
				Undo: func(context.Context) error { w.undone++; return nil }}
			if a.Verb == model.RollBack {
				task.Loss = &model.Loss{Confirmation: a.Name}
			}
			task.Run = func(ctx context.Context, _ func(string)) (model.Result, error) {
				if a.Verb != model.BackUp {
					<-ctx.Done()
				}
				return model.Result{}, ctx.Err()
			}
			return task, nil
		}
	})
}

func act(t *testing.T, b *Backend, a model.Action, want error) {
	t.Helper()
	if _, err := b.Act(t.Context(), a); !errors.Is(err, want) {
		t.Fatalf("%s: got %v, want %v", a.Verb, err, want)
	}
}

func TestAJobSurvivesAKillAsInterruptedAndCanBeRepeated(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		killed := &worker{}
		b := killed.start(t)
		act(t, b, model.Action{Verb: model.RollBack, Name: "db", Confirmation: "db"}, nil)
		act(t, b, model.Action{Verb: model.RestoreFiles, Name: "docs", User: "ann", Paths: []model.Bytes{"/\xff"}}, nil)
		w := &worker{machine: machine{history: slices.Clone(killed.history)}}
		b = w.start(t)
		for i := range 2 * maxEndedJobs {
			act(t, b, model.Action{Verb: model.BackUp, Name: fmt.Sprint(i)}, nil)
		}
		o := after(t, b, 2*day)
		if len(o.Jobs) != 2 || !o.Jobs[0].Interrupted || !o.Jobs[1].Destroys ||
			!slices.ContainsFunc(o.Events, func(e model.Event) bool { return e.Who == "ann" && strings.Contains(e.Text, "interrupted") }) {
			t.Fatalf("after the restart: %+v", o.Jobs)
		}
		act(t, b, model.Action{Verb: model.RepeatJob, Job: o.Jobs[1].ID}, fault.Denied) // the confirmation was not kept
		act(t, b, model.Action{Verb: model.RepeatJob, Job: o.Jobs[0].ID, User: "bob"}, nil)
		act(t, b, model.Action{Verb: model.CancelJob, Job: o.Jobs[1].ID}, nil)
		again, jobs := w.actions[len(w.actions)-1], after(t, b, 0).Jobs
		if again.User != "bob" || !again.IsRepeat || again.Paths[0] != "/\xff" || len(jobs) != 1 || !jobs[0].Finished.IsZero() {
			t.Errorf("the repetition is %+v, and the jobs are %+v", again, jobs)
		}
	})
}

func TestACancelledJobIsUndoneUnlessItMustRunToItsEnd(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := &worker{}
		b := w.start(t)
		act(t, b, model.Action{Verb: model.RestoreVolume, Name: "a", Keep: true}, nil)
		act(t, b, model.Action{Verb: model.RestoreVolume, Name: "b"}, nil)
		jobs := after(t, b, 0).Jobs
		act(t, b, model.Action{Verb: model.CancelJob, Job: jobs[1].ID, Stop: true}, fault.Precondition)
		act(t, b, model.Action{Verb: model.CancelJob, Job: jobs[0].ID, Stop: true}, nil)
		jobs = after(t, b, time.Second).Jobs
		if w.undone != 1 || !jobs[0].Cancelled || jobs[0].Error != "" || !jobs[0].IsUnfinished() || !jobs[1].Finished.IsZero() {
			t.Errorf("%d were undone, and the jobs are %+v", w.undone, jobs)
		}
		act(t, b, model.Action{Verb: model.CancelJob, Job: jobs[0].ID, Stop: true}, fault.Precondition)
	})
}

func TestAnEditWithoutItsSettingsIsRefused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := (&machine{node: agentapi.Node{Name: "n", Disks: []agentapi.Disk{{ID: "a"}}}}).start(t)
		act(t, b, model.Action{Verb: model.Label, Node: "n", Disks: []storage.DiskID{"a"}}, fault.Invalid)
	})
}

func TestLoggingOutAllUsersNeedsAConfirmation(t *testing.T) {
	done := 0
	b := new(machine).start(t, func(c *Config) {
		c.Act = func(context.Context, model.Action) (model.Result, error) { done++; return model.Result{}, nil }
	})
	act(t, b, model.Action{Verb: model.RememberBrowser, Browser: model.Browser{ID: "1", User: "hall", Agent: "Firefox"}}, nil)
	question, err := b.Act(t.Context(), model.Action{Verb: model.EndSessions})
	if err != nil || done > 0 || !strings.Contains(fmt.Sprint(question.Warnings), "hall (Firefox)") {
		t.Fatalf("%+v, %v; done %d times", question, err, done)
	}
	act(t, b, model.Action{Verb: model.EndSessions, Confirmation: question.Unconfirmed}, nil)
	if done != 1 {
		t.Error("the confirmed action was not done")
	}
}

func TestNewVolumeLacksTheBackupsOfItsNamesake(t *testing.T) {
	rows := []statusapi.Protected{{Volume: "a", Type: "rbd", Lineage: "1"}, {Volume: "b", Type: "rbd", Lineage: "1"}}
	got := withoutReplaced(rows, []model.Volume{{Name: "a", Lineage: "a.2"}, {Name: "b", Lineage: "b.1"}})
	if len(got) != 1 || got[0].Volume != "b" {
		t.Errorf("got %+v", got)
	}
}
