package backups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/ceph/changes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// The VolumeSnapshot of a claim's last good backup is kept, so that the next backup can ask Ceph what has changed. It belongs to the
// VolumeProtection like every object of a run, and is deleted as soon as the status no longer names it.

func release(claim *v1alpha1.ProtectedClaim, why string) {
	if claim.KeptSnapshot != "" {
		claim.KeptSnapshot, claim.KeptSnapshotReleased = "", why
	}
}

func (p *protection) isKept(snapshot string) bool {
	return slices.ContainsFunc(p.object.Status.Claims, func(c v1alpha1.ProtectedClaim) bool { return c.KeptSnapshot == snapshot })
}

// releaseSnapshots stops keeping the snapshots that are useless or in the way, and deletes all that are not kept.
func (p *protection) releaseSnapshots(ctx context.Context) error {
	unscheduled := RuleOf(p.object.Spec.Backups).IsZero()
	for i := range p.object.Status.Claims {
		claim := &p.object.Status.Claims[i]
		if claim.KeptSnapshot == "" {
			continue
		}
		object, err := p.claimOf(ctx, claim)
		switch {
		case err != nil:
			return err
		case object == nil:
			release(claim, changes.Deleted)
		case unscheduled && claim.ScheduledSince != nil:
			release(claim, changes.RuleGone)
		case (unscheduled || p.object.Spec.Suspend) && p.now().Sub(timeOf(claim.LastBackup)) > changes.UnscheduledAge:
			release(claim, changes.TooOld)
		case p.isPoolFull(ctx, object):
			release(claim, changes.PoolFull)
		}
	}
	var list unstructured.UnstructuredList
	list.SetGroupVersionKind(snapshotVersion.WithKind("VolumeSnapshotList"))
	if err := p.Client.List(ctx, &list, client.InNamespace(p.object.Namespace), client.HasLabels{labelRun}); err != nil {
		return fmt.Errorf("list the VolumeSnapshots of backups: %w", err)
	}
	var errs []error
	for _, snapshot := range list.Items {
		name := snapshot.GetName()
		if metav1.IsControlledBy(&snapshot, p.object) && snapshot.GetDeletionTimestamp() == nil && !p.isKept(name) &&
			(p.object.Status.Run == nil || p.object.Status.Run.Name != name) {
			errs = append(errs, p.deleteSnapshot(ctx, &snapshot))
		}
	}
	return errors.Join(errs...)
}

// claimOf also works if the claims could not be selected. It returns nil for a claim that was deleted.
func (p *protection) claimOf(ctx context.Context, status *v1alpha1.ProtectedClaim) (*corev1.PersistentVolumeClaim, error) {
	claim := p.claims[status.Name]
	if claim == nil {
		claim = &corev1.PersistentVolumeClaim{}
		if err := p.Client.Get(ctx, client.ObjectKey{Namespace: p.object.Namespace, Name: status.Name},
			claim); client.IgnoreNotFound(err) != nil {
			return nil, fmt.Errorf("read the claim %s: %w", status.Name, err)
		}
	}
	if claim.UID != status.UID {
		return nil, nil
	}
	return claim, nil
}

func isOverQuota(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "exceeded quota")
}

// freeQuota deletes the kept snapshots of all VolumeProtections in the namespace, and reports whether there were any.
func (p *protection) freeQuota(ctx context.Context) (freed bool, err error) {
	list := untypedList("VolumeProtection")
	if err := p.Client.List(ctx, list, client.InNamespace(p.object.Namespace)); err != nil {
		return false, fmt.Errorf("list the VolumeProtections: %w", err)
	}
	for _, owner := range list.Items {
		claims, _, _ := unstructured.NestedSlice(owner.Object, "status", "claims")
		for _, claim := range claims {
			fields, _ := claim.(map[string]any)
			name, _ := fields["keptSnapshot"].(string)
			snapshot := newSnapshot()
			if name != "" && p.Client.Get(ctx, client.ObjectKey{Namespace: p.object.Namespace, Name: name}, snapshot) == nil &&
				metav1.IsControlledBy(snapshot, &owner) && snapshot.GetDeletionTimestamp() == nil {
				freed, err = true, errors.Join(err, p.deleteSnapshot(ctx, snapshot))
			}
		}
	}
	for i := range p.object.Status.Claims {
		release(&p.object.Status.Claims[i], changes.OverQuota)
	}
	return freed, err
}

// fullPools remembers for idleInterval whether the pool of each StorageClass is full.
type fullPools struct {
	mu      sync.Mutex
	byClass map[string]fullness
}

type fullness struct {
	checked time.Time
	full    bool
}

// fullTimeout keeps a cluster that does not respond from delaying the reconciles.
const fullTimeout = 5 * time.Second

// isPoolFull reports false if that is unknown.
func (c *Controller) isPoolFull(ctx context.Context, claim *corev1.PersistentVolumeClaim) bool {
	c.fullPools.mu.Lock()
	defer c.fullPools.mu.Unlock()
	name := classNameOf(claim)
	if known := c.fullPools.byClass[name]; c.Ceph == nil || c.now().Sub(known.checked).Abs() < idleInterval {
		return known.full
	}
	ctx, cancel := context.WithTimeout(ctx, fullTimeout)
	defer cancel()
	var volume corev1.PersistentVolume
	if c.Client.Get(ctx, client.ObjectKey{Name: claim.Spec.VolumeName}, &volume) != nil { // the class's other claims may know
		return false
	}
	var parameters map[string]string
	if class, err := c.storageClass(ctx, name); err == nil {
		parameters = class.Parameters
	}
	full, err := c.Ceph.IsFull(ctx, &volume, parameters)
	if err != nil {
		c.Log.Debug("cannot check whether a pool is full", logging.KeyName, name, logging.KeyError, err)
	}
	if c.fullPools.byClass == nil {
		c.fullPools.byClass = map[string]fullness{}
	}
	c.fullPools.byClass[name] = fullness{c.now(), full}
	return full
}
