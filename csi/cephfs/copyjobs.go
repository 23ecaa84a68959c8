package cephfs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// A tenant is a namespace of Kubernetes. It cannot use all slots, so that its copies do not delay those of others.
const maxCopies, maxCopiesOfTenant = 6, 4

// queued is the progress of a job that has no slot yet.
const queued = "waiting for other copies"

// copyJobs runs the copies of this process. The zero value is ready for use.
type copyJobs struct {
	running sync.WaitGroup

	mu sync.Mutex
	// jobs are in the order of their arrival. One that has failed stays until its error is collected.
	jobs []*copyJob
}

type copyJob struct {
	name, tenant string
	cancel       context.CancelFunc
	admitted     chan struct{}
	hasSlot      atomic.Bool
	progress     ceph.CopyProgress

	done chan struct{}
	err  error // valid once done is closed
}

func (j *copyJob) isRunning() bool {
	select {
	case <-j.done:
		return false
	default:
		return true
	}
}

func (j *copyJob) describe() string {
	if !j.hasSlot.Load() {
		return queued
	}
	done, total := storage.Bytes(j.progress.Bytes.Load()), storage.Bytes(j.progress.Total.Load())
	files := plural.Count(int(j.progress.Files.Load()), "file")
	if done >= total {
		return fmt.Sprintf("%s and %s done", files, done)
	}
	return fmt.Sprintf("%s and %s of about %s done (%d %%)", files, done, total, int(100*float64(done)/float64(total)))
}

func (c *copyJobs) find(name string) *copyJob {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.IndexFunc(c.jobs, func(j *copyJob) bool { return j.name == name }); i >= 0 {
		return c.jobs[i]
	}
	return nil
}

func (c *copyJobs) forget(job *copyJob) {
	c.change(func() { c.jobs = slices.DeleteFunc(c.jobs, func(j *copyJob) bool { return j == job }) })
}

// start runs work in its turn. The job outlives ctx.
func (c *copyJobs) start(
	ctx context.Context, name, tenant string, b beacon, work func(context.Context, *ceph.CopyProgress) error,
) *copyJob {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	job := &copyJob{name: name, tenant: tenant, cancel: cancel, admitted: make(chan struct{}), done: make(chan struct{})}
	c.change(func() { c.jobs = append(c.jobs, job) })
	c.running.Go(func() {
		defer cancel()
		job.err = b.during(ctx, job, func(ctx context.Context) error { return work(ctx, &job.progress) })
		if job.err == nil || errors.Is(job.err, errUnwanted) {
			c.forget(job)
		}
		c.change(func() { close(job.done) })
	})
	return job
}

// change runs fn under the lock, and then gives out the free slots. The tenant with the fewest running copies gets the next one.
func (c *copyJobs) change(fn func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	fn()
	var queue []*copyJob
	total, ofTenant := 0, map[string]int{}
	for _, j := range c.jobs {
		switch {
		case !j.isRunning():
		case j.hasSlot.Load():
			total++
			ofTenant[j.tenant]++
		default:
			queue = append(queue, j)
		}
	}
	for ; total < maxCopies && len(queue) > 0; total++ {
		next := slices.MinFunc(queue, func(a, b *copyJob) int { return ofTenant[a.tenant] - ofTenant[b.tenant] })
		if ofTenant[next.tenant]++; ofTenant[next.tenant] > maxCopiesOfTenant {
			return
		}
		next.hasSlot.Store(true)
		close(next.admitted)
		queue = slices.DeleteFunc(queue, func(j *copyJob) bool { return j == next })
	}
}

// stop cancels all jobs, and waits until they have unmounted.
func (c *copyJobs) stop() {
	c.mu.Lock()
	for _, j := range c.jobs {
		j.cancel()
	}
	c.mu.Unlock()
	c.running.Wait()
}
