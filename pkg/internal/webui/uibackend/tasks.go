package uibackend

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/webui/overview"
	"github.com/holdfast-storage/holdfast/pkg/obs"
)

// Task is an action that has passed its checks.
type Task struct {
	// Title is the text of the event, such as "deleted volume photos". For a job it is a noun: "backup of volume photos".
	Title string
	// Loss is set if the user must confirm the task.
	Loss *overview.Loss
	// Warnings must be accepted first. The acceptance applies to one Title.
	Warnings []string
	// IsJob makes the task run in the background, without a time limit.
	IsJob bool
	Run   func(ctx context.Context, progress func(string)) (overview.Result, error)
}

// ErrNoTask is the result of Config.Prepare for a verb of Config.Act.
var ErrNoTask = errors.New("this action needs no confirmation")

const (
	maxRunningJobs  = 8
	maxFinishedJobs = 5
	// jobWait is how long an action waits for its job, so that an early failure appears next to the form.
	jobWait = 2 * time.Second
)

func (b *Backend) prepare(ctx context.Context, a overview.Action) (Task, error) {
	if b.config.Prepare == nil {
		return Task{}, ErrNoTask
	}
	return b.config.Prepare(ctx, a)
}

func (b *Backend) runTask(ctx context.Context, t Task, a overview.Action) (overview.Result, error) {
	if t.Loss != nil && strings.TrimSpace(a.Confirmation) != strings.TrimSpace(t.Loss.Confirmation) {
		return overview.Result{}, fault.New(fault.Denied, "you did not type %s: nothing was destroyed", t.Loss.Confirmation)
	}
	if accepted := fmt.Sprintf("%.8x", sha256.Sum256([]byte(t.Title))); len(t.Warnings) > 0 && a.Confirmation != accepted {
		return overview.Result{Unconfirmed: accepted, Warnings: t.Warnings}, nil
	}
	if t.IsJob {
		return overview.Result{Started: true}, b.startJob(ctx, t, a.User, a.Volume)
	}
	b.config.Log.Info("starting an action of the web page", obs.KeyName, a.User, "action", t.Title)
	result, err := t.Run(ctx, func(string) {})
	if err != nil { // it may have had an effect nevertheless
		t.Title = "not completed (" + t.Title + "): " + err.Error()
	}
	b.recordAction(ctx, a.User, t.Title)
	return result, err
}

// recordAction also logs the action, because many actions can push an event out of the history.
func (b *Backend) recordAction(ctx context.Context, user, text string) {
	b.config.Log.Info("action on the web page", obs.KeyName, user, "action", text)
	b.history.record(context.WithoutCancel(ctx),
		overview.Event{At: time.Now(), Kind: overview.EventUser, Who: shorten(user, maxEventText), Text: shorten(text, maxEventText)})
}

// shorten limits a text to a number of bytes.
func shorten(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + "…"
}

// startJob records the start too, because a supervisor that is killed cannot record the end.
func (b *Backend) startJob(ctx context.Context, t Task, user, volume string) error {
	job := &overview.Job{Title: shorten(t.Title, maxEventText), User: user, Volume: volume, Started: time.Now()}
	if err := b.jobs.add(job); err != nil {
		return err
	}
	b.recordAction(ctx, user, "started: "+t.Title)
	done := make(chan error, 1)
	b.start(func(ctx context.Context) {
		result, err := t.Run(ctx, func(line string) { b.jobs.change(func() { job.Progress = line }) })
		if err != nil && ctx.Err() != nil {
			err = fault.New(fault.Aborted, "it was interrupted, because the web page or its machine stopped: start it again")
		}
		outcome, failure := "finished: "+t.Title, ""
		if err != nil {
			result, failure = overview.Result{}, shorten(err.Error(), maxLineLength)
			outcome = "failed: " + t.Title + ": " + failure
		}
		b.recordAction(ctx, user, outcome)
		b.invalidate()
		b.jobs.change(func() {
			job.Finished, job.Progress, job.Error, job.Summary, job.Warnings = time.Now(), "", failure, result.Summary, result.Warnings
		})
		done <- err
	})
	select {
	case err := <-done:
		return err
	case <-time.After(jobWait):
		return nil
	}
}

// jobList has the running jobs and the last finished ones, the newest first.
type jobList struct {
	mu   sync.Mutex
	jobs []*overview.Job
}

func (l *jobList) add(job *overview.Job) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	kept, finished := []*overview.Job{job}, 0
	for _, j := range l.jobs {
		switch {
		case j.Finished.IsZero() && j.Title == job.Title:
			return fault.New(fault.Busy, "the %s is already running", job.Title)
		case j.Finished.IsZero():
			kept = append(kept, j)
		case finished < maxFinishedJobs:
			kept, finished = append(kept, j), finished+1
		}
	}
	if len(kept)-finished > maxRunningJobs {
		return fault.New(fault.Busy, "%d tasks are running: wait for one of them", maxRunningJobs)
	}
	l.jobs = kept
	return nil
}

func (l *jobList) change(do func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	do()
}

// list omits the jobs that finished more than a day ago.
func (l *jobList) list() (jobs []overview.Job) {
	l.change(func() {
		for _, j := range l.jobs {
			if j.Finished.IsZero() || time.Since(j.Finished) < day {
				jobs = append(jobs, *j)
			}
		}
	})
	return jobs
}
