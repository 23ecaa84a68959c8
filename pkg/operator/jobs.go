package operator

import (
	"context"
	"sync"
	"time"
)

// The intervals between reconciles of Ceph's state: normally, and while waiting for something.
const (
	resyncInterval = time.Minute
	retryInterval  = 5 * time.Second
)

// A new resource may be retried every startRetryInterval until it is startPeriod old.
const (
	startRetryInterval = time.Second
	startPeriod        = 2 * time.Minute
)

// jobs runs slow work in the background, so that reconciles never block. Each key has at most one run at a time.
type jobs struct {
	mu      sync.Mutex
	running sync.WaitGroup
	all     map[string]*job
}

type job struct {
	running    bool
	version    string
	finished   string // the version of the last finished run, which err belongs to
	finishedAt time.Time
	err        error
}

// untilDue returns the time until the job is repeated. It is negative if the job is overdue.
func (j *job) untilDue() time.Duration {
	if j.err != nil {
		return time.Until(j.finishedAt.Add(retryInterval))
	}
	return time.Until(j.finishedAt.Add(resyncInterval))
}

// do starts the background work for a key, unless it is running or not due yet. If version has changed, the work is due immediately. It
// returns the result of the last run, and calls the done function after each run.
func (j *jobs) do(ctx context.Context, key, version string, work func(context.Context) error, done func()) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.all == nil {
		j.all = map[string]*job{}
	}
	one := j.all[key]
	if one == nil {
		one = &job{}
		j.all[key] = one
	}
	if one.running || one.version == version && one.untilDue() > 0 || ctx.Err() != nil {
		return one.err
	}
	one.running, one.version = true, version
	j.running.Go(func() {
		err := work(ctx)
		j.mu.Lock()
		one.running, one.finished, one.finishedAt, one.err = false, version, time.Now(), err
		j.mu.Unlock()
		done()
	})
	return one.err
}

// result reports whether the last finished run was for this version, and if so returns its error.
func (j *jobs) result(key, version string) (finished bool, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if one := j.all[key]; one != nil && one.finished == version {
		return true, one.err
	}
	return false, nil
}

// nextCheck returns how long the caller may wait before it calls do again without delaying a retry. It is at most retryInterval.
func (j *jobs) nextCheck(key string) time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	if one := j.all[key]; one != nil && !one.running {
		return min(max(one.untilDue(), 100*time.Millisecond), retryInterval) // zero would cancel a requeue
	}
	return retryInterval
}

// retryNow makes a job due at once if its last run has failed.
func (j *jobs) retryNow(key string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if one := j.all[key]; one != nil && one.err != nil {
		one.finishedAt = time.Time{}
	}
}

// forget drops the record of an idle job.
func (j *jobs) forget(key string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if one := j.all[key]; one != nil && !one.running {
		delete(j.all, key)
	}
}
