package observe

import (
	"context"
	"sync"
	"time"
)

// The intervals between reconciles of Ceph's state: normally, and while waiting for something.
const (
	ResyncInterval = time.Minute
	RetryInterval  = 5 * time.Second
)

// Jobs runs slow work in the background, so that reconciles never block. Each key has at most one run at a time.
type Jobs struct {
	// Lifetime ends the work when the operator stops.
	Lifetime context.Context //nolint:containedctx // the work outlives the reconcile that starts it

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
		return time.Until(j.finishedAt.Add(RetryInterval))
	}
	return time.Until(j.finishedAt.Add(ResyncInterval))
}

// Do starts the background work for a key, unless it is running or not due yet. If version has changed, the work is due immediately. It
// returns the result of the last run, and calls the done function after each run.
func (j *Jobs) Do(key, version string, work func(context.Context) error, done func()) error {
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
	if one.running || one.version == version && one.untilDue() > 0 || j.Lifetime.Err() != nil {
		return one.err
	}
	one.running, one.version = true, version
	j.running.Go(func() {
		err := work(j.Lifetime)
		j.mu.Lock()
		one.running, one.finished, one.finishedAt, one.err = false, version, time.Now(), err
		j.mu.Unlock()
		done()
	})
	return one.err
}

// Result reports whether the last finished run was for this version, and if so returns its error.
func (j *Jobs) Result(key, version string) (finished bool, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if one := j.all[key]; one != nil && one.finished == version {
		return true, one.err
	}
	return false, nil
}

// NextCheck returns how long the caller may wait before it calls Do again without delaying a retry. It is at most RetryInterval.
func (j *Jobs) NextCheck(key string) time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	if one := j.all[key]; one != nil && !one.running {
		return min(max(one.untilDue(), 100*time.Millisecond), RetryInterval) // zero would cancel a requeue
	}
	return RetryInterval
}

// RetryNow makes a job due at once if its last run has failed.
func (j *Jobs) RetryNow(key string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if one := j.all[key]; one != nil && one.err != nil {
		one.finishedAt = time.Time{}
	}
}

// Forget drops the record of an idle job.
func (j *Jobs) Forget(key string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if one := j.all[key]; one != nil && !one.running {
		delete(j.all, key)
	}
}

// Go runs work that ends with the Lifetime, such as a server.
func (j *Jobs) Go(work func()) { j.running.Go(work) }

// Stop calls cancel, which must end the Lifetime, and waits for the running work. No job starts afterwards.
func (j *Jobs) Stop(cancel func()) {
	j.mu.Lock()
	cancel()
	j.mu.Unlock()
	j.running.Wait()
}

// Wait returns when no work is running.
func (j *Jobs) Wait() { j.running.Wait() }

// LastError returns the error of a job's last run, whatever its version.
func (j *Jobs) LastError(key string) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if one := j.all[key]; one != nil {
		return one.err
	}
	return nil
}
