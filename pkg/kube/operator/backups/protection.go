package backups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/objectbucket"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
)

// maxClaims limits the claims of one VolumeProtection, so that its status fits etcd.
const maxClaims = 200

var errNoSnapshots = errors.New("the cluster lacks the CRDs of VolumeSnapshots: run `kubectl apply -k deploy/snapshots`")

// protection is one reconcile of a VolumeProtection.
type protection struct {
	*Controller

	object *v1alpha1.VolumeProtection
	claims map[string]*corev1.PersistentVolumeClaim // the selected ones
	// buckets are the selected ObjectBucketClaims, by their names in the status.
	buckets map[string]*objectbucket.ObjectBucketClaim
	events  []event
	busy    bool // a snapshot is in progress
}

func (c *Controller) reconcileProtection(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	var object v1alpha1.VolumeProtection
	if err := c.Client.Get(ctx, request.NamespacedName, &object); err != nil || object.DeletionTimestamp != nil {
		if client.IgnoreNotFound(err) == nil {
			c.comparisons.forget(request.NamespacedName)
		}
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	before, p := object.DeepCopy(), &protection{Controller: c, object: &object}
	failure := p.reconcile(ctx)
	p.updateLateness()
	reason, message := readinessOf(&object, failure)
	setCondition(&object.Status.Conditions, object.Generation, v1alpha1.Ready, reason == v1alpha1.ReasonWorks, reason, message)
	object.Status.ObservedGeneration = conditions.Set(&object.Status.Conditions, before.Status.Conditions, nil)
	if err := c.writeStatus(ctx, before, &object, p.events); err != nil {
		return ctrl.Result{}, err
	}
	switch {
	case reason == v1alpha1.ReasonReconcileFailed:
		return ctrl.Result{}, failure
	case p.busy || object.Status.Run != nil:
		return ctrl.Result{RequeueAfter: busyInterval}, nil
	case object.Spec.Mirror != nil:
		return ctrl.Result{RequeueAfter: mirrorInterval}, nil
	}
	return ctrl.Result{RequeueAfter: idleInterval}, nil
}

func (p *protection) reconcile(ctx context.Context) error {
	p.holdHistory()
	if err := p.selectClaims(ctx); err != nil {
		if slices.ContainsFunc(p.object.Status.Claims, func(c v1alpha1.ProtectedClaim) bool { return c.KeptSnapshot != "" }) {
			err = errors.Join(err, p.releaseSnapshots(ctx)) // a wrong selector must not keep a pool full
		}
		return err
	}
	p.reconcileMirrors(ctx)
	snapshots, err := p.listSnapshots(ctx)
	var released error
	switch {
	case conditions.IsMissing(err) && p.object.Spec.Snapshots == nil && p.object.Spec.Repository == nil:
		return nil
	case conditions.IsMissing(err) && p.object.Spec.Selector != nil:
		return errNoSnapshots
	case conditions.IsMissing(err): // buckets need no snapshots
	case err != nil:
		return err
	default:
		for i, claim := range p.object.Status.Claims {
			if !isStandby(claim) && !isBucket(claim) {
				p.reconcileSnapshots(ctx, &p.object.Status.Claims[i], snapshots[string(claim.UID)])
			}
		}
		released = p.releaseSnapshots(ctx)
	}
	if err := optionsOf(p.object.Spec).Check(RuleOf(p.object.Spec.Backups)); err != nil {
		return fmt.Errorf("spec.backupOptions: %w", err)
	}
	return errors.Join(p.reconcileBackups(ctx), released)
}

// selectClaims updates the list of claims in the status. It skips claims that have no volume, temporary claims, and the repository.
func (p *protection) selectClaims(ctx context.Context) error {
	var list corev1.PersistentVolumeClaimList
	if err := p.listSelected(ctx, "spec.selector", p.object.Spec.Selector, &list); err != nil {
		return err
	}
	if err := p.selectBuckets(ctx); err != nil {
		return err
	}
	p.claims = map[string]*corev1.PersistentVolumeClaim{}
	for _, claim := range list.Items {
		// A claim that is terminating or lost may still be in use, so it stays listed, and its failures are reported.
		known := p.statusOf(claim.Name) != nil && p.statusOf(claim.Name).UID == claim.UID
		if (known || claim.Status.Phase == corev1.ClaimBound && claim.DeletionTimestamp == nil) && claim.Labels[labelRun] == "" &&
			(p.object.Spec.Repository == nil || p.object.Spec.Repository.ClaimName != claim.Name) {
			p.claims[claim.Name] = &claim
		}
	}
	if len(p.claims)+len(p.buckets) > maxClaims {
		return fault.New(fault.Invalid, "spec.selector matches %d claims, but the limit is %d: use several VolumeProtections",
			len(p.claims)+len(p.buckets), maxClaims)
	}
	var statuses []v1alpha1.ProtectedClaim
	for _, name := range slices.Sorted(maps.Keys(p.claims)) {
		claim := p.claims[name]
		if known := p.statusOf(name); known != nil && known.UID == claim.UID {
			statuses = append(statuses, *known)
			continue
		}
		var volume corev1.PersistentVolume
		if err := p.Client.Get(ctx, client.ObjectKey{Name: claim.Spec.VolumeName}, &volume); err != nil {
			return fmt.Errorf("read the volume of the claim %s: %w", name, err)
		}
		status := p.newStatus(name, claim.UID)
		if volume.Spec.CSI != nil {
			status.Type = backup.TypeOf(storage.Driver(volume.Spec.CSI.Driver))
		}
		statuses = append(statuses, status)
	}
	statuses = append(statuses, p.bucketStatuses()...)
	// A run's result must not be credited to a new claim of the same name.
	if r := p.object.Status.Run; r != nil {
		r.Claims = slices.DeleteFunc(r.Claims, func(name string) bool {
			known := p.statusOf(name)
			return known == nil || !slices.ContainsFunc(statuses, func(c v1alpha1.ProtectedClaim) bool { return c.UID == known.UID })
		})
	}
	p.object.Status.Claims = statuses
	return nil
}

// listSelected lists nothing without a selector.
func (p *protection) listSelected(ctx context.Context, field string, labels *metav1.LabelSelector, into client.ObjectList) error {
	selector, err := metav1.LabelSelectorAsSelector(labels)
	switch {
	case labels == nil:
		return nil
	case err != nil:
		return fault.New(fault.Invalid, "%s: %w", field, err)
	}
	if err := p.Client.List(ctx, into, client.InNamespace(p.object.Namespace), client.MatchingLabelsSelector{Selector: selector}); err != nil {
		return fmt.Errorf("list the claims of %s: %w", field, err)
	}
	return nil
}

func (p *protection) newStatus(name string, uid types.UID) v1alpha1.ProtectedClaim {
	status := v1alpha1.ProtectedClaim{Name: name, UID: uid}
	request := p.object.Annotations[v1alpha1.BackupNow]
	if slices.ContainsFunc(p.object.Status.Claims, func(c v1alpha1.ProtectedClaim) bool { return c.BackupRequest == request }) {
		status.BackupRequest = request // it is older than this claim
	}
	return status
}

func (p *protection) statusOf(claim string) *v1alpha1.ProtectedClaim {
	if i := slices.IndexFunc(p.object.Status.Claims, func(c v1alpha1.ProtectedClaim) bool { return c.Name == claim }); i >= 0 {
		return &p.object.Status.Claims[i]
	}
	return nil
}

// updateLateness runs even if the reconcile has failed, because backups become late in exactly that case.
func (p *protection) updateLateness() {
	now, rule := p.now(), RuleOf(p.object.Spec.Backups)
	for i := range p.object.Status.Claims {
		claim := &p.object.Status.Claims[i]
		if rule.IsZero() {
			claim.ScheduledSince = nil
		} else if claim.ScheduledSince == nil {
			claim.ScheduledSince = new(metav1.NewTime(now))
		}
		late := scheduleOf(p.object, *claim).IsLate(now)
		if late && !claim.BackupLate {
			message := "claim " + claim.Name + ": " + describeLate(*claim)
			p.events = append(p.events, event{corev1.EventTypeWarning, v1alpha1.ReasonBackupLate, message})
		}
		claim.BackupLate = late
	}
}

// readinessOf returns the reason and message of the Ready condition. failure is the reconcile's error.
func readinessOf(p *v1alpha1.VolumeProtection, failure error) (reason, message string) {
	switch {
	case errors.Is(failure, errNoSnapshots):
		return v1alpha1.ReasonSnapshotsUnavailable, failure.Error()
	case errors.Is(failure, fault.Invalid):
		return v1alpha1.ReasonInvalidSpec, failure.Error()
	case failure != nil:
		return v1alpha1.ReasonReconcileFailed, failure.Error()
	}
	if list := problemsOf(p); len(list) > 0 {
		message = list[0].message
		if list[0].claim != "" {
			message = "claim " + list[0].claim + ": " + message
		}
		if len(list) > 1 {
			message += fmt.Sprintf("; and %d more in status.claims", len(list)-1)
		}
		return list[0].reason, message
	}
	first := slices.IndexFunc(p.Status.Claims, func(c v1alpha1.ProtectedClaim) bool { return c.LastBackup == nil })
	switch {
	case p.Spec.Suspend:
		return v1alpha1.ReasonSuspended, "spec.suspend is true"
	case len(p.Status.Claims) == 0:
		return v1alpha1.ReasonNoClaims, "spec.selector matches no bound claim"
	case p.Spec.Backups != nil && first >= 0:
		return v1alpha1.ReasonFirstBackupPending, "the first backup of the claim " + p.Status.Claims[first].Name
	}
	return v1alpha1.ReasonWorks, "nothing"
}
