package backend

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

const (
	maxRunningJobs = 8
	// maxEndedJobs applies to the interrupted jobs and to the other ones separately, so that no later job hides an interruption.
	maxEndedJobs = 8
	// jobWait is how long an action waits for its job, so that an early failure appears next to the form.
	jobWait        = 2 * time.Second
	interruptedAge = 14 * day // an interrupted job is listed for this long, and any other for a day
)

var errCancelled = errors.New("it was cancelled")

const interruption = "it was interrupted, because the web page or its machine stopped"

// job is a Job as it is stored in the history.
type job struct {
	model.Job
	// Action repeats the job. The actions of jobs have no secrets.
	Action model.Action `json:"action"`

	cancel context.CancelCauseFunc
}

// startJob stores the job before it runs, because a supervisor that is killed cannot record the end.
func (b *Backend) startJob(ctx context.Context, t Task, a model.Action) error {
	a.Confirmation, a.Password, a.Login = "", "", model.Login{}
	j := &job{Action: a, Job: model.Job{
		ID: rand.Text()[:12], Verb: a.Verb, Title: shorten(t.Title, maxEventText), Args: shortenAll(t.Args), User: a.User, Volume: a.Volume,
		From: a.From, Destroys: t.Loss != nil, RunsToEnd: t.RunsToEnd, Started: time.Now(),
	}}
	j.From.Path = ""
	work, cancel := context.WithCancelCause(b.background())
	j.cancel = cancel
	if err := b.jobs.add(j); err != nil {
		cancel(nil)
		return err
	}
	b.storeJobs(ctx)
	b.recordAction(ctx, a.User, "started: "+t.Title, !a.Verb.NamesFiles())
	done := make(chan error, 1)
	b.start(func(context.Context) {
		defer cancel(nil)
		done <- b.runJob(work, t, j)
	})
	select {
	case err := <-done:
		return err
	case <-time.After(jobWait):
		return nil
	}
}

func shortenAll(texts []string) (short []string) {
	for _, text := range texts {
		short = append(short, shorten(text, maxEventText))
	}
	return short
}

func (b *Backend) runJob(ctx context.Context, t Task, j *job) error {
	result, err := t.Run(ctx, func(line string) { b.jobs.change(func() { j.Progress = line }) })
	cancelled := err != nil && errors.Is(context.Cause(ctx), errCancelled)
	interrupted := err != nil && !cancelled && (ctx.Err() != nil || errors.Is(err, fault.Aborted))
	outcome := "finished: " + t.Title
	switch {
	case cancelled:
		result, outcome, err = model.Result{}, "cancelled: "+t.Title, b.undo(t)
	case interrupted && ctx.Err() != nil:
		err = fault.New(fault.Aborted, interruption)
	}
	failure := ""
	if err != nil {
		result, failure = model.Result{}, shorten(err.Error(), maxLineLength)
		outcome = "failed: " + t.Title + ": " + failure
	}
	b.invalidate()
	b.jobs.change(func() {
		j.Finished, j.Progress, j.Cancelled, j.Interrupted, j.Error = time.Now(), "", cancelled, interrupted, failure
		j.Summary, j.Outcome, j.Warnings = result.Summary, shortenAll(result.Args), result.Warnings
		if err != nil {
			j.Class, j.Steps = model.ClassOf(err), fault.StepsOf(err)
		}
	})
	b.storeJobs(context.WithoutCancel(ctx))
	b.recordAction(ctx, j.User, outcome, err == nil && !j.Verb.NamesFiles())
	return err
}

func (b *Backend) undo(t Task) error {
	if t.Undo == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(b.background(), actionTimeout)
	defer cancel()
	if err := t.Undo(ctx); err != nil {
		return fmt.Errorf("it was cancelled, but its remains could not be removed: %w", err)
	}
	return nil
}

// storeJobs copies the jobs to the history, which the next event saves. The first call adopts the jobs of an earlier process.
func (b *Backend) storeJobs(ctx context.Context) {
	_ = b.history.update(ctx, func(s *stored) bool { // update logs its errors
		b.jobs.adopt(s)
		s.Jobs = b.jobs.snapshot()
		return true
	})
}

// loadJobs adopts the jobs of an earlier process, once the history can be read.
func (b *Backend) loadJobs(ctx context.Context) {
	_ = b.history.update(ctx, b.jobs.adopt) // update logs its errors
}

// repetitionOf returns the action that repeats a job.
func (b *Backend) repetitionOf(a model.Action) (again model.Action, err error) {
	err = b.jobs.with(a.Job, func(j *job) error {
		if !j.IsUnfinished() {
			return fault.New(fault.Precondition, "the %s is running or has finished", j.Title)
		}
		again = j.Action
		again.User, again.IsRepeat = a.User, true
		return nil
	})
	return again, err
}

// cancelJob stops a running job, and removes any other from the list.
func (b *Backend) cancelJob(ctx context.Context, a model.Action) error {
	var text string
	err := b.jobs.with(a.Job, func(j *job) error {
		switch {
		case !j.Finished.IsZero() && a.Stop:
			return fault.New(fault.Precondition, "the %s had already ended", j.Title)
		case !j.Finished.IsZero():
			b.jobs.jobs = slices.DeleteFunc(b.jobs.jobs, func(other *job) bool { return other == j })
			text = "dismissed the task: " + j.Title
		case j.RunsToEnd:
			return fault.New(fault.Precondition, "the %s cannot be cancelled halfway: wait for its end", j.Title)
		default:
			j.Cancelled, text = true, "asked to cancel the "+j.Title
			j.cancel(errCancelled)
		}
		return nil
	})
	if err == nil {
		b.storeJobs(ctx)
		b.recordAction(ctx, a.User, text, false)
	}
	return err
}

// jobList has the running jobs and the last ended ones, the newest first.
type jobList struct {
	mu      sync.Mutex
	jobs    []*job
	adopted bool
}

// adopt adds the stored jobs, and reports whether it has changed the history.
func (l *jobList) adopt(s *stored) (changed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.adopted {
		return false
	}
	l.adopted = true
	for i := range s.Jobs {
		if j := &s.Jobs[i]; j.Finished.IsZero() {
			j.Finished, j.Progress, j.Cancelled, j.Interrupted, j.Error, changed = time.Now(), "", false, true, interruption, true
			s.Events = append(s.Events, model.Event{
				At: j.Finished, Kind: model.EventUser, Who: j.User, Text: shorten("failed: "+j.Title+": "+interruption, maxEventText),
			})
		}
		l.jobs = append(l.jobs, new(s.Jobs[i]))
	}
	return changed
}

// add replaces an unfinished job with the same title.
func (l *jobList) add(added *job) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	kept, running, ended := []*job{added}, 1, map[bool]int{}
	for _, j := range l.jobs {
		switch {
		case j.Finished.IsZero() && j.Title == added.Title:
			return fault.New(fault.Busy, "the %s is already running", added.Title)
		case j.Finished.IsZero():
			kept, running = append(kept, j), running+1
		case j.IsUnfinished() && j.Title == added.Title:
		case ended[j.Interrupted] < maxEndedJobs:
			kept = append(kept, j)
			ended[j.Interrupted]++
		}
	}
	if running > maxRunningJobs {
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

func (l *jobList) with(id string, do func(*job) error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.jobs, func(j *job) bool { return j.ID == id }); i >= 0 {
		return do(l.jobs[i])
	}
	return fault.New(fault.NotFound, "this task is no longer listed")
}

// snapshot omits the old jobs.
func (l *jobList) snapshot() (jobs []job) {
	l.change(func() {
		for _, j := range l.jobs {
			if age := time.Since(j.Finished); j.Finished.IsZero() || age < day || j.Interrupted && age < interruptedAge {
				jobs = append(jobs, *j)
			}
		}
	})
	return jobs
}

func (l *jobList) list() (jobs []model.Job) {
	for _, j := range l.snapshot() {
		jobs = append(jobs, j.Job)
	}
	return jobs
}
