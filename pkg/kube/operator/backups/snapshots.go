package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// The labels and the annotation of a scheduled VolumeSnapshot. It has no owner, so it outlives its VolumeProtection.
const (
	labelProtection = "holdfast.io/protection"
	// labelClaimUID ensures that the snapshots of a new claim do not expire those of a deleted claim with the same name.
	labelClaimUID = "holdfast.io/claim-uid"
	// annotationTime is the operator's time, so that the schedule depends on one clock.
	annotationTime = "holdfast.io/time"
)

// snapshotTimeout is how long a snapshot may take to become ready. Earlier errors are ignored, because Kubernetes retries.
const snapshotTimeout = 10 * time.Minute

var snapshotVersion = schema.GroupVersion{Group: "snapshot.storage.k8s.io", Version: "v1"}

func newSnapshot() *unstructured.Unstructured {
	var snapshot unstructured.Unstructured
	snapshot.SetGroupVersionKind(snapshotVersion.WithKind("VolumeSnapshot"))
	return &snapshot
}

func text(object *unstructured.Unstructured, path ...string) string {
	value, _, _ := unstructured.NestedString(object.Object, path...)
	return value
}

func isReady(snapshot *unstructured.Unstructured) bool {
	ready, _, _ := unstructured.NestedBool(snapshot.Object, "status", "readyToUse")
	return ready
}

func takenAt(snapshot *unstructured.Unstructured) time.Time {
	if at, err := time.Parse(time.RFC3339, snapshot.GetAnnotations()[annotationTime]); err == nil {
		return at
	}
	return snapshot.GetCreationTimestamp().Time
}

func errNotReady(snapshot *unstructured.Unstructured) error {
	return fault.New(fault.Precondition, "the VolumeSnapshot %s was not ready after %v: %s", snapshot.GetName(), snapshotTimeout,
		cmp.Or(text(snapshot, "status", "error", "message"), "check that the snapshot controller and the CSI controller are running"))
}

// RuleOf converts a rule, which may be nil.
func RuleOf(rule *v1alpha1.RetentionRule) retention.Rule {
	if rule == nil {
		return retention.Rule{}
	}
	return retention.Rule{Hourly: rule.Hourly, Daily: rule.Daily, Weekly: rule.Weekly, Monthly: rule.Monthly, Yearly: rule.Yearly}
}

// listSnapshots returns the scheduled snapshots by the UID of their claim.
func (p *protection) listSnapshots(ctx context.Context) (map[string][]*unstructured.Unstructured, error) {
	var list unstructured.UnstructuredList
	list.SetGroupVersionKind(snapshotVersion.WithKind("VolumeSnapshotList"))
	if err := p.Client.List(ctx, &list, client.InNamespace(p.object.Namespace),
		client.MatchingLabels{labelProtection: p.object.Name}); err != nil {
		return nil, fmt.Errorf("list the VolumeSnapshots: %w", err)
	}
	byClaim := map[string][]*unstructured.Unstructured{}
	for _, snapshot := range list.Items {
		uid := snapshot.GetLabels()[labelClaimUID]
		byClaim[uid] = append(byClaim[uid], &snapshot)
	}
	return byClaim, nil
}

func (p *protection) createSnapshot(ctx context.Context, object metav1.ObjectMeta, status *v1alpha1.ProtectedClaim) error {
	class, err := p.snapshotClass(ctx, p.object.Spec.VolumeSnapshotClassName, status.Type, p.claims[status.Name])
	if err != nil {
		return err
	}
	snapshot := newSnapshot()
	snapshot.SetNamespace(p.object.Namespace)
	snapshot.SetName(object.Name)
	snapshot.SetLabels(object.Labels)
	snapshot.SetAnnotations(object.Annotations)
	snapshot.SetOwnerReferences(object.OwnerReferences)
	snapshot.Object["spec"] = map[string]any{
		"volumeSnapshotClassName": class, "source": map[string]any{"persistentVolumeClaimName": status.Name},
	}
	if err := p.Client.Create(ctx, snapshot); err != nil {
		return fmt.Errorf("create the VolumeSnapshot: %w", err)
	}
	return nil
}

// reconcileSnapshots takes a claim's snapshot if one is due, and deletes the expired ones. Only snapshots that are ready count.
func (p *protection) reconcileSnapshots(ctx context.Context, status *v1alpha1.ProtectedClaim, all []*unstructured.Unstructured) {
	now, rule := p.now(), RuleOf(p.object.Spec.Snapshots)
	var ready, pending []*unstructured.Unstructured
	status.LastSnapshot = nil
	for _, snapshot := range all {
		switch at := takenAt(snapshot); {
		case !isReady(snapshot):
			pending = append(pending, snapshot)
		case snapshot.GetDeletionTimestamp() == nil:
			ready = append(ready, snapshot)
			if at.After(timeOf(status.LastSnapshot)) && !retention.InFuture(at, now) {
				status.LastSnapshot = new(metav1.NewTime(at))
			}
		}
	}
	status.Snapshots = len(ready)
	if p.object.Spec.Suspend || rule.IsZero() {
		status.SnapshotError = ""
		return
	}
	due, blocked := rule.Due(timeOf(status.LastSnapshot), now), false
	var errs []error
	for _, snapshot := range retention.Expired(RuleOf(&p.object.Status.Retention.Snapshots), ready, takenAt, now) {
		errs = append(errs, p.deleteSnapshot(ctx, snapshot))
	}
	for _, snapshot := range pending {
		switch {
		case now.Sub(takenAt(snapshot)).Abs() <= snapshotTimeout:
			p.busy, blocked = true, true
		case text(snapshot, "status", "creationTime") != "" || takenAt(snapshot).Before(timeOf(status.LastSnapshot)): // it may have data
			errs = append(errs, errNotReady(snapshot))
		default:
			errs, blocked = append(errs, errNotReady(snapshot), p.deleteSnapshot(ctx, snapshot)), true
		}
	}
	if due && !blocked {
		err := p.createSnapshot(ctx, p.scheduledSnapshot(status, now), status)
		if isOverQuota(err) {
			_, failed := p.freeQuota(ctx)
			err = errors.Join(err, failed)
		}
		errs, p.busy = append(errs, err), p.busy || err == nil
	}
	if err := errors.Join(errs...); err != nil {
		if status.SnapshotError == "" {
			p.events = append(p.events, event{corev1.EventTypeWarning, v1alpha1.ReasonSnapshotFailed, "claim " + status.Name + ": " + err.Error()})
		}
		status.SnapshotError = shorten(err.Error())
	} else if !due {
		status.SnapshotError = ""
	}
}

func (p *protection) scheduledSnapshot(claim *v1alpha1.ProtectedClaim, now time.Time) metav1.ObjectMeta {
	const maxPrefix = 200 // a name has at most 253 characters
	prefix := strings.TrimRight(claim.Name[:min(len(claim.Name), maxPrefix)], ".-")
	return metav1.ObjectMeta{
		Name:        fmt.Sprintf("%s-%s-%.3s%.3s", prefix, now.Format("20060102-150405"), p.object.UID, claim.UID),
		Labels:      map[string]string{labelProtection: p.object.Name, labelClaimUID: string(claim.UID)},
		Annotations: map[string]string{annotationTime: now.Format(time.RFC3339)},
	}
}

func (p *protection) deleteSnapshot(ctx context.Context, snapshot *unstructured.Unstructured) error {
	// The precondition spares a snapshot whose label a user has just removed in order to keep it.
	err := p.Client.Delete(ctx, snapshot, client.Preconditions{ResourceVersion: new(snapshot.GetResourceVersion())})
	if client.IgnoreNotFound(err) != nil && !apierrors.IsConflict(err) {
		return fmt.Errorf("delete the VolumeSnapshot %s: %w", snapshot.GetName(), err)
	}
	return nil
}
