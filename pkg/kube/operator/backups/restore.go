package backups

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/backupjob"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
)

// maxInterruptions is the number of interrupted Jobs that fails a restore.
const maxInterruptions = 3

// restore is one reconcile of a VolumeRestore. A first run finds the backup, which determines the claim's size and mode. A second run fills
// a temporary claim, and then binds its volume to the new claim, so no pod can see a partial restore.
type restore struct {
	*Controller

	object *v1alpha1.VolumeRestore
	events []event
}

func (c *Controller) reconcileRestore(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	var object v1alpha1.VolumeRestore
	if err := c.Client.Get(ctx, request.NamespacedName, &object); err != nil || object.DeletionTimestamp != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	before, s := object.DeepCopy(), &restore{Controller: c, object: &object}
	failure := s.reconcile(ctx)
	if failure != nil && !s.isOver() {
		s.setState(v1alpha1.ReasonReconcileFailed, failure.Error())
	}
	conditions.Set(&object.Status.Conditions, before.Status.Conditions, nil)
	object.Status.ObservedGeneration = object.Generation
	switch err := c.writeStatus(ctx, before, &object, s.events); {
	case err != nil || failure != nil:
		return ctrl.Result{}, cmp.Or(err, failure)
	case s.isOver() && object.Status.Run == nil:
		return ctrl.Result{}, nil
	case s.reason() == v1alpha1.ReasonClaimExists:
		return ctrl.Result{RequeueAfter: idleInterval}, nil
	case s.reason() == v1alpha1.ReasonCopyUnavailable || s.reason() == v1alpha1.ReasonConfirmationRequired:
		return ctrl.Result{RequeueAfter: mirrorInterval}, nil
	}
	return ctrl.Result{RequeueAfter: busyInterval}, nil
}

func (s *restore) reason() string {
	if ready := meta.FindStatusCondition(s.object.Status.Conditions, v1alpha1.Ready); ready != nil {
		return ready.Reason
	}
	return ""
}

func (s *restore) isOver() bool {
	return s.reason() == v1alpha1.ReasonRestoreFailed || meta.IsStatusConditionTrue(s.object.Status.Conditions, v1alpha1.Ready)
}

func (s *restore) setState(reason, message string) {
	if reason != s.reason() {
		eventType := corev1.EventTypeWarning
		if reason == v1alpha1.ReasonRestoring || reason == v1alpha1.ReasonRestored {
			eventType = corev1.EventTypeNormal
		}
		s.events = append(s.events, event{eventType, reason, message})
	}
	ready := reason == v1alpha1.ReasonRestored || reason == v1alpha1.ReasonRestoredChanged
	setCondition(&s.object.Status.Conditions, s.object.Generation, v1alpha1.Ready, ready, reason, message)
}

func (s *restore) reconcile(ctx context.Context) error {
	if s.object.Spec.FromMirror != nil {
		return s.restoreFromMirror(ctx)
	}
	if s.object.Status.Run != nil {
		r := run{Controller: s.Controller, BackupRun: s.object.Status.Run, owner: s.object, repository: s.object.Spec.Repository,
			spec: s.object.Spec.Job}
		switch {
		case r.Finished:
		case s.object.Status.VolumeName != "" && s.object.Status.Backup.Bucket != nil:
			return s.releaseBucket(ctx, r)
		case s.object.Status.VolumeName != "":
			return s.handOver(ctx, r)
		default:
			report, err := outcome(s.step(ctx, r))
			if err != nil {
				return err
			}
			return s.record(ctx, r, report)
		}
		if gone, err := r.cleanUp(ctx); !gone {
			return err
		}
		s.object.Status.Run = nil
	}
	if s.isOver() {
		return nil
	}
	if isTaken, err := s.isNameTaken(ctx); err != nil || isTaken {
		if isTaken {
			s.reportClaimExists()
		}
		return err
	}
	action := backupjob.Restore
	if s.object.Status.Backup == nil {
		action = backupjob.Find
	}
	s.object.Status.Run = s.begin(&v1alpha1.BackupRun{Action: action})
	s.setState(v1alpha1.ReasonRestoring, "waiting for "+s.object.Status.Run.Waits)
	return nil
}

// newClaim returns the claim that has the requested name, or nil.
func (s *restore) newClaim(ctx context.Context) (*corev1.PersistentVolumeClaim, error) {
	var claim corev1.PersistentVolumeClaim
	if err := s.Client.Get(ctx, client.ObjectKey{Namespace: s.object.Namespace, Name: s.object.Spec.Claim.Name},
		&claim); apierrors.IsNotFound(err) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("read the claim %s: %w", s.object.Spec.Claim.Name, err)
	}
	return &claim, nil
}

func (s *restore) reportClaimExists() {
	s.setState(v1alpha1.ReasonClaimExists, fmt.Sprintf("the claim %s exists, and a restore overwrites nothing: restore to another name. "+
		"If the claim is deleted, this restore continues", s.object.Spec.Claim.Name))
}

// step returns the run's report, or nil while the run continues.
func (s *restore) step(ctx context.Context, r run) (*backupjob.Report, error) {
	if r.JobCreated != nil {
		if _, err := r.temporaryClaim(ctx); err != nil {
			return nil, err
		}
		return r.awaitJob(ctx)
	}
	namespace, err := r.namespace(ctx)
	if err != nil {
		return nil, err
	}
	if err := checkMetadata(s.object.Spec.Claim); err != nil {
		return nil, err
	}
	isOfBuckets, err := s.restoresBucket(ctx)
	if err != nil {
		return nil, err
	}
	var class *storagev1.StorageClass
	if !isOfBuckets {
		if class, err = s.storageClass(ctx, s.object.Spec.Claim.StorageClassName); err != nil {
			return nil, err
		}
	}
	if r.Action == backupjob.Find {
		wanted := s.object.Spec.Backup
		selector := backup.Selector{Name: wanted.Volume, Type: wanted.Type, ID: wanted.ID, At: timeOf(wanted.At)}
		if isOfBuckets {
			selector.Type = cmp.Or(selector.Type, backup.TypeBucket)
		}
		if selector.ID == "" {
			selector.Name = cmp.Or(selector.Name, s.object.Spec.Claim.Name)
		}
		return nil, r.startJob(ctx, backupjob.Request{Selector: selector, Namespace: s.object.Namespace, NamespaceUID: string(namespace.UID)},
			nil)
	}
	if isOfBuckets != (s.object.Status.Backup.Bucket != nil) {
		return nil, fault.New(fault.Precondition, "the backup of a bucket needs a StorageClass for buckets, and that of a volume one for volumes")
	}
	if isOfBuckets {
		return nil, s.fillBucket(ctx, r)
	}
	return nil, s.fillVolume(ctx, r, class)
}

func (s *restore) fillVolume(ctx context.Context, r run, class *storagev1.StorageClass) error {
	found, encrypted := s.object.Status.Backup, class.Parameters[backupjob.EncryptedParameter] == "true"
	switch size := s.object.Spec.Claim.Size; {
	case found.Encrypted && !encrypted && !s.object.Spec.Claim.AllowUnencrypted:
		return fault.New(fault.Precondition, "the volume was encrypted, but the StorageClass %s is not: choose an encrypted class, "+
			"or set spec.claim.allowUnencrypted", class.Name)
	case found.Block && backup.TypeOf(storage.Driver(class.Provisioner)) == backup.TypeCephFS:
		return fault.New(fault.Precondition, "the backup is of a block volume, which CephFS cannot provide: choose a class of RBD")
	case found.Block && size != nil && size.Value() < found.Bytes:
		return fault.New(fault.Precondition, "spec.claim.size is %s, but the block volume has %d bytes", size, found.Bytes)
	}
	spec := s.claimSpec(class.Provisioner)
	if s.object.Spec.Claim.Size == nil { // the files may need more than the original request, because sizes are rounded up
		spec.Resources.Requests[corev1.ResourceStorage] = *resource.NewQuantity(max(found.Bytes, spec.Resources.Requests.Storage().Value()),
			resource.BinarySI)
	}
	if !slices.ContainsFunc(spec.AccessModes, func(m corev1.PersistentVolumeAccessMode) bool { return m != corev1.ReadOnlyMany }) {
		spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce, corev1.ReadOnlyMany}
	}
	claim, err := r.ensureClaim(ctx, spec)
	if err != nil {
		return err
	}
	return r.startJob(ctx, backupjob.Request{Selector: backup.Selector{ID: found.ID}, Dense: encrypted}, claim)
}

// record writes a run's progress or result to the status. An interrupted restore starts again, with a new volume.
func (s *restore) record(ctx context.Context, r run, report *backupjob.Report) error {
	if report != nil && report.Damaged {
		if err := s.stopExpiry(ctx, report.RepositoryID); err != nil {
			return err
		}
	}
	switch {
	case report == nil:
		s.setState(v1alpha1.ReasonRestoring, "waiting for "+r.Waits)
	case report.Interrupted && s.object.Status.Interruptions+1 < maxInterruptions:
		r.Finished = true
		s.object.Status.Interruptions++
		s.events = append(s.events, event{corev1.EventTypeWarning, "RestoreInterrupted", report.Message + "; the restore starts again"})
	case report.Damaged && !report.Done:
		s.fail(r, "the repository is damaged, so its backups do not expire until a test passes: "+report.Message)
	case !report.Done:
		s.fail(r, report.Message)
	case r.Action == backupjob.Find && report.ID == "":
		s.fail(r, "the Job reported no backup")
	case r.Action == backupjob.Find:
		r.Finished = true
		s.object.Status.Backup = &v1alpha1.FoundBackup{
			ID: report.ID, Time: metav1.NewTime(report.Time), Volume: report.Volume, Bytes: int64(report.Bytes), Block: report.Raw,
			Encrypted: report.Encrypted, Claim: originalClaim(report.Claim), Bucket: (*v1alpha1.OriginalBucket)(report.Bucket),
		}
		if report.Warning != "" {
			s.events = append(s.events, event{corev1.EventTypeWarning, "RestoreWarning", report.Warning})
		}
	case s.object.Status.Backup.Bucket != nil:
		s.object.Status.VolumeName, s.object.Status.Changed = bucketPrefix+s.object.Spec.Claim.Name, shorten(report.Message)
	default:
		claim, err := r.temporaryClaim(ctx)
		if err != nil && !isFinal(err) {
			return err
		}
		if claim == nil || claim.Spec.VolumeName == "" {
			s.fail(r, "the temporary claim was deleted")
			return nil
		}
		s.object.Status.VolumeName, s.object.Status.Changed = claim.Spec.VolumeName, shorten(report.Message)
	}
	return nil
}

func (s *restore) fail(r run, message string) {
	r.Finished = true
	s.setState(v1alpha1.ReasonRestoreFailed, message)
}

func (s *restore) succeed(r run) {
	r.Finished = true
	found := s.object.Status.Backup
	reason, message := v1alpha1.ReasonRestored, fmt.Sprintf("the claim %s has the backup %.8s of %s from %s",
		s.object.Spec.Claim.Name, found.ID, found.Volume, found.Time.UTC().Format(time.RFC3339))
	if s.object.Status.Changed != "" {
		reason, message = v1alpha1.ReasonRestoredChanged, message+", but "+s.object.Status.Changed
	}
	s.setState(reason, message)
}
