package claimbackup

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/backupjob"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/changes"
)

// Ceph answers questions about the volumes of Holdfast's drivers.
type Ceph interface {
	// Compare returns the changes between two VolumeSnapshots, with the UID of the first. It refuses those of another volume, and may take
	// hours.
	Compare(ctx context.Context, volume *corev1.PersistentVolume, since, snapshot types.UID) (changes.Set, error)
	// IsFull reports whether a pool with the volume's data is full. The parameters are those of its StorageClass.
	IsFull(ctx context.Context, volume *corev1.PersistentVolume, parameters map[string]string) (bool, error)
}

// maxComparisons limits the load on Ceph and the operator's memory.
const maxComparisons = 2

// comparisons runs each VolumeProtection's comparison in the background. After a restart of the operator, a comparison starts again.
type comparisons struct {
	mu      sync.Mutex
	byOwner map[client.ObjectKey]*comparison
	turns   chan struct{}
	running sync.WaitGroup
}

type comparison struct {
	run    string
	cancel func()
	done   chan struct{}
	set    changes.Set
	err    error
}

// poll starts a run's comparison if necessary, and returns it once it has finished.
func (c *comparisons) poll(ctx context.Context, r run, source changes.Source) *comparison {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byOwner == nil {
		c.byOwner, c.turns = map[client.ObjectKey]*comparison{}, make(chan struct{}, maxComparisons)
	}
	owner := client.ObjectKeyFromObject(r.owner)
	if known := c.byOwner[owner]; known != nil && known.run == r.Name {
		select {
		case <-known.done:
			return known
		default:
			return nil
		}
	} else if known != nil {
		known.cancel()
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Duration(timeoutHours(r.spec))*time.Hour)
	started := &comparison{run: r.Name, cancel: cancel, done: make(chan struct{})}
	c.byOwner[owner] = started
	c.running.Go(func() {
		defer close(started.done)
		select {
		case c.turns <- struct{}{}:
			started.set, started.err = source(ctx)
			<-c.turns
		case <-ctx.Done():
			started.err = ctx.Err()
		}
	})
	return nil
}

// forget stops an object's comparison, and drops its result.
func (c *comparisons) forget(owner client.ObjectKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known := c.byOwner[owner]; known != nil {
		known.cancel()
		delete(c.byOwner, owner)
	}
}

func (c *comparisons) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, known := range c.byOwner {
		known.cancel()
	}
	c.running.Wait()
}

// addChanges tells a backup's Job what has changed since the kept snapshot, or why that is unknown. It reports false while it has to wait.
func (p *protection) addChanges(
	ctx context.Context, r run, status *v1alpha1.ProtectedClaim, snapshot *unstructured.Unstructured, request *backupjob.Request,
) (done bool, err error) {
	if p.Ceph == nil || request.Backup.Volume.Raw {
		return true, nil
	}
	request.Snapshot, request.NoChanges = string(snapshot.GetUID()), status.KeptSnapshotReleased
	if status.KeptSnapshot == "" || request.KeepAll {
		return true, nil
	}
	kept, volume := newSnapshot(), &corev1.PersistentVolume{}
	err = p.Client.Get(ctx, client.ObjectKey{Namespace: p.Namespace, Name: status.KeptSnapshot}, kept)
	if err != nil || kept.GetDeletionTimestamp() != nil {
		request.NoChanges = changes.Deleted
		return true, client.IgnoreNotFound(err)
	}
	if err := p.Client.Get(ctx, client.ObjectKey{Name: p.claims[status.Name].Spec.VolumeName}, volume); err != nil {
		return false, fmt.Errorf("read the volume of the claim %s: %w", status.Name, err)
	}
	ceph := p.Ceph
	result := p.comparisons.poll(ctx, r, func(ctx context.Context) (changes.Set, error) {
		return ceph.Compare(ctx, volume, kept.GetUID(), snapshot.GetUID())
	})
	switch {
	case result == nil:
		r.Waits = "Ceph's list of the changes since the last backup"
	case errors.Is(result.err, context.Canceled): // the operator is stopping
		return false, result.err
	case result.err != nil:
		request.NoChanges = shorten("the changes are unknown: " + result.err.Error())
	default:
		request.Changes = &result.set
	}
	return result != nil, nil
}
