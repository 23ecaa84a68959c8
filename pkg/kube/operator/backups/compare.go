package backups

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

	"github.com/holdfast-storage/holdfast/pkg/ceph/changes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/backupjob"
)

// Ceph inspects the volumes of Holdfast's drivers.
type Ceph interface {
	// Compare returns the changes between two VolumeSnapshots, with the UID of the first. It refuses those of another volume, and may take
	// hours.
	Compare(ctx context.Context, volume *corev1.PersistentVolume, since, snapshot types.UID) (changes.Set, error)
	// IsFull reports whether a pool with the volume's data is full. The parameters are those of its StorageClass.
	IsFull(ctx context.Context, volume *corev1.PersistentVolume, parameters map[string]string) (bool, error)
}

// These limit the load on Ceph and the operator's memory, without letting one namespace delay the backups of the others.
const (
	maxComparisons, maxComparisonsInNamespace = 8, 2
	// turnTimeout is how long after its snapshot a backup waits for its turn. It then reads all files.
	turnTimeout = 15 * time.Minute
	// keptRanges is more than a Job's argument can hold.
	keptRanges = 1 << 16
)

// comparisons runs each VolumeProtection's comparison in the background. After a restart of the operator, a comparison starts again.
type comparisons struct {
	mu      sync.Mutex
	byOwner map[client.ObjectKey]*comparison
	running sync.WaitGroup
}

type comparison struct {
	snapshots [2]types.UID
	cancel    func()
	done      chan struct{}
	set       changes.Set
	err       error
}

func (c *comparison) isDone() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// start returns an object's comparison of two snapshots, and starts it if necessary. It returns nil if too many others are running.
func (c *comparisons) start(ctx context.Context, owner client.ObjectKey, snapshots [2]types.UID, source changes.Source) *comparison {
	c.mu.Lock()
	defer c.mu.Unlock()
	var all, neighbours int
	for key, known := range c.byOwner {
		switch {
		case key == owner && known.snapshots == snapshots:
			return known
		case key == owner:
			known.cancel()
		case known.isDone():
		case key.Namespace == owner.Namespace:
			all, neighbours = all+1, neighbours+1
		default:
			all++
		}
	}
	if all >= maxComparisons || neighbours >= maxComparisonsInNamespace {
		return nil
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	started := &comparison{snapshots: snapshots, cancel: cancel, done: make(chan struct{})}
	if c.byOwner == nil {
		c.byOwner = map[client.ObjectKey]*comparison{}
	}
	c.byOwner[owner] = started
	c.running.Go(func() {
		defer close(started.done)
		started.set, started.err = source(ctx)
		started.set.Ranges = started.set.Ranges.Limit(keptRanges)
	})
	return started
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

// addChanges adds to a Job's request the changes since the kept snapshot, or why that is unknown. It reports false while it has to wait.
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
	err = p.Client.Get(ctx, client.ObjectKey{Namespace: p.object.Namespace, Name: status.KeptSnapshot}, kept)
	if err != nil || kept.GetDeletionTimestamp() != nil {
		request.NoChanges = changes.Deleted
		return true, client.IgnoreNotFound(err)
	}
	if err := p.Client.Get(ctx, client.ObjectKey{Name: p.claims[status.Name].Spec.VolumeName}, volume); err != nil {
		return false, fmt.Errorf("read the volume of the claim %s: %w", status.Name, err)
	}
	ceph, uids := p.Ceph, [2]types.UID{kept.GetUID(), snapshot.GetUID()}
	result := p.comparisons.start(ctx, client.ObjectKeyFromObject(p.object), uids, func(ctx context.Context) (changes.Set, error) {
		return ceph.Compare(ctx, volume, uids[0], uids[1])
	})
	switch {
	case result == nil && p.now().Sub(r.Started.Time).Abs() > turnTimeout:
		request.NoChanges = "the operator was busy with the changes of other claims"
	case result == nil || !result.isDone():
		r.Waits = "Ceph's list of the changes since the last backup"
		return false, nil
	case errors.Is(result.err, context.Canceled): // the operator is stopping
		return false, result.err
	case result.err != nil:
		request.NoChanges = shorten("the changes are unknown: " + result.err.Error())
	default:
		request.Changes = &result.set
	}
	return true, nil
}
