package gateway

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// bucketWatch counts the S3 gateway's buckets and garbage in one goroutine. Others read the last result.
type bucketWatch struct {
	mu        sync.Mutex
	last      statusapi.S3
	list      []s3.Bucket // of the last count that succeeded
	counted   time.Time
	swept     time.Time     // when the garbage was last counted
	pause     time.Duration // the minimum pause before the garbage is counted again
	listed    time.Time     // when all buckets were last read
	writes    int64         // of the cluster, before that
	requested bool          // a status was requested since the last count
}

const (
	pollInterval  = 2 * time.Second
	countInterval = 15 * time.Second
	listTimeout   = 5 * time.Second
	// idleSweepInterval is how often deleted objects are counted while no status is requested.
	idleSweepInterval = 10 * time.Minute
	// idleListInterval limits the age of a count if the manager's statistics stand still.
	idleListInterval = time.Hour
)

// watchBuckets polls until ctx is done.
func (g *Gateway) watchBuckets(ctx context.Context) {
	for wait.For(ctx, pollInterval) {
		if g.cluster.IsUp() {
			g.refresh(ctx)
		}
	}
}

// refresh recounts the buckets and garbage if the last count is old. Reading a bucket costs the OSDs eleven operations, so while nothing
// is written it only checks that the gateway responds.
func (g *Gateway) refresh(ctx context.Context) {
	b := &g.buckets
	b.mu.Lock()
	last, due, sweep := b.last, time.Since(b.counted) > countInterval, time.Since(b.swept) > b.pause
	sweep = sweep && (b.requested || time.Since(b.swept) > idleSweepInterval)
	list, listed, writes, swept := b.list, b.listed, b.writes, b.swept
	b.mu.Unlock()
	if g.enabled() == nil || !due {
		return
	}
	limited, cancel := context.WithTimeout(ctx, listTimeout)
	current, unknown := g.cluster.CountWrites(limited)
	cancel()
	now := statusapi.S3{Buckets: -1, Garbage: last.Garbage}
	var err error
	if unknown != nil || current != writes || last.Error != "" || time.Since(listed) > idleListInterval {
		listed, err = time.Now(), countBuckets(ctx, g.dir(), &now, &list)
	} else if err = withStore(ctx, g.dir(), ping); err == nil {
		now, sweep = last, sweep && (last.Garbage != 0 || swept.Before(listed)) // only a write adds garbage
	}
	if err != nil {
		now.Error = err.Error()
	}
	took := time.Duration(0)
	if sweep && now.Error == "" { // Ceph's tool takes a second or more
		started := time.Now()
		n, err := g.storeTool().Garbage(ctx)
		if err != nil {
			n = -1
			g.Log.Debug("could not count deleted objects", logging.KeyError, err)
		}
		now.Garbage, took = n, time.Since(started)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.last, b.list, b.counted, b.listed, b.writes = now, list, time.Now(), listed, current
	if took > 0 {
		b.swept, b.pause, b.requested = b.counted, wait.RecountPause(now.Garbage, took), false
	}
}

// invalidate makes the next poll count again.
func (b *bucketWatch) invalidate() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.counted, b.swept, b.listed = time.Time{}, time.Time{}, time.Time{}
}

func countBuckets(ctx context.Context, dir string, into *statusapi.S3, all *[]s3.Bucket) error {
	list, err := ListBuckets(ctx, dir)
	if err != nil {
		return err
	}
	into.Buckets, *all = len(list), list
	for _, b := range list {
		into.Bytes += int64(b.Bytes)
		into.Objects += b.Objects
	}
	return nil
}

// storeTool returns radosgw-admin, configured for the cluster's object store. Without the timeout, it would wait for ever on a full
// cluster.
func (g *Gateway) storeTool() s3.Tool {
	args := []string{"--conf", g.Ceph.Paths.Conf(), "--name", config.Admin, "--rados-osd-op-timeout=15"}
	return s3.Tool{Runner: g.Runner, Args: args}
}

// Status returns the gateway's status, or nil if there is no gateway.
func (g *Gateway) Status() *statusapi.S3 {
	b := &g.buckets
	settings := g.enabled()
	if settings == nil {
		return nil
	}
	b.mu.Lock()
	now := b.last
	b.requested = true
	if b.counted.IsZero() {
		now = statusapi.S3{Buckets: -1, Garbage: -1}
	}
	b.mu.Unlock()
	now.URL = settings.endpoint()
	if settings.ownCertificate() {
		now.CA = caFile(g.dir())
	}
	return &now
}

// ListBuckets returns the buckets of a data directory's gateway.
func ListBuckets(ctx context.Context, dir string) (list []s3.Bucket, _ error) {
	err := withStore(ctx, dir, func(ctx context.Context, store *s3.Store) (err error) {
		list, err = store.Buckets(ctx, "")
		return err
	})
	return list, err
}

func ping(ctx context.Context, store *s3.Store) error {
	_, err := store.User(ctx, s3.Administrator)
	return err
}

func withStore(ctx context.Context, dir string, do func(context.Context, *s3.Store) error) error {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	access, err := s3.Load(dir)
	if err != nil {
		return err
	}
	store, err := s3.Open(access)
	if err != nil {
		return err
	}
	defer store.Close()
	return do(ctx, store)
}
