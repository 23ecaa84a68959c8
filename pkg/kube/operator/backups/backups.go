package backups

import (
	"cmp"
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/backupjob"
)

// reconcileBackups takes the next step of the current run, or records a new run. The new run starts with the next reconcile.
func (p *protection) reconcileBackups(ctx context.Context) error {
	if !equality.Semantic.DeepEqual(p.object.Spec.Repository, p.object.Status.Repository.Source) {
		p.forgetRepository()
	}
	if current := p.object.Status.Run; current != nil {
		r := run{Controller: p.Controller, BackupRun: current, owner: p.object, spec: p.object.Spec.Job}
		if !r.Finished && len(r.Claims) > 0 {
			r.repository = *p.object.Spec.Repository
			report, err := outcome(p.step(ctx, r))
			if report != nil {
				err = p.recordRepository(ctx, r, report)
			}
			if report != nil && err == nil {
				p.record(r, report)
			}
			return err
		}
		r.Finished, r.keepsSnapshot = true, p.isKept(r.Name)
		p.comparisons.forget(client.ObjectKeyFromObject(p.object))
		if gone, err := r.cleanUp(ctx); !gone {
			return err
		}
	}
	if p.object.Status.Run = nextRun(p.object, p.now()); p.object.Status.Run != nil {
		p.begin(p.object.Status.Run)
	}
	return nil
}

// forgetRepository cancels the run and resets the status, because the backups in another repository do not count for the new one.
func (p *protection) forgetRepository() {
	p.object.Status.Repository = v1alpha1.BackupRepositoryStatus{Source: p.object.Spec.Repository.DeepCopy()}
	for i := range p.object.Status.Claims {
		c := &p.object.Status.Claims[i]
		c.LastBackup, c.LastBackupID, c.LastScheduledBackup, c.ScheduledSince, c.BackupFailure, c.LastTest = nil, "", nil, nil, nil, nil
		c.Wiped, c.KeptSnapshot, c.KeptSnapshotReleased, c.ReadAll = false, "", "", ""
	}
	if p.object.Status.Run != nil {
		p.object.Status.Run.Finished = true
	}
}

// step returns the run's report, or nil while the run continues.
func (p *protection) step(ctx context.Context, r run) (*backupjob.Report, error) {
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
	request := backupjob.Request{RepositoryID: p.object.Status.Repository.ID}
	if r.Action == backupjob.Test {
		request.Tested = map[string]string{}
		request.Full = p.object.Status.Repository.Damaged // another random part would probably miss the damage
		for _, name := range r.Claims {
			request.Tested[name] = p.statusOf(name).LastBackupID
		}
		return nil, r.startJob(ctx, request, nil)
	}
	status := p.statusOf(r.Claims[0])
	request.KeepAll = p.object.Status.Repository.Damaged // the older backups may be the only intact ones
	if !RuleOf(p.object.Spec.Backups).IsZero() {
		request.Keep = RuleOf(&p.object.Status.Retention.Backups)
	}
	if claim := p.claims[status.Name]; claim != nil {
		request.MayBePlaceholder = p.mayBePlaceholder(status, claim.Annotations)
	}
	request.Backup = backup.Backup{Time: r.Started.UTC(), Scheduled: r.Scheduled, Volume: backup.Volume{
		Cluster: backupjob.Writer(p.object.Namespace, string(namespace.UID), p.object.Name), Name: status.Name, Type: status.Type,
		Lineage: string(status.UID), Snapshots: RuleOf(p.object.Spec.Snapshots), Backups: RuleOf(p.object.Spec.Backups),
		Options: optionsOf(p.object.Spec),
	}}
	if isBucket(*status) {
		p.describeBucket(status, &request)
		return nil, r.startJob(ctx, request, nil)
	}
	snapshot, err := p.awaitSnapshot(ctx, r, status)
	if snapshot == nil {
		return nil, err
	}
	claim, err := p.claimSnapshot(ctx, r, snapshot, &request.Backup.Volume)
	if err != nil {
		return nil, err
	}
	if done, err := p.addChanges(ctx, r, status, snapshot, &request); !done || err != nil {
		return nil, err
	}
	return nil, r.startJob(ctx, request, claim)
}

// mayBePlaceholder takes a claim's annotations; see backupjob.Request.
func (p *protection) mayBePlaceholder(status *v1alpha1.ProtectedClaim, annotations map[string]string) bool {
	return status.LastBackupID == "" && annotations[annotationRestore] == "" && annotations[backupjob.AnnotationNewData] != "yes" &&
		p.object.Annotations[backupjob.AnnotationNewData] != "yes"
}

// awaitSnapshot creates the run's snapshot, and returns it once it is ready.
func (p *protection) awaitSnapshot(ctx context.Context, r run, status *v1alpha1.ProtectedClaim) (*unstructured.Unstructured, error) {
	snapshot := newSnapshot()
	found, err := r.get(ctx, snapshot)
	r.Waits = "the VolumeSnapshot " + r.Name
	switch {
	case err != nil:
		return nil, err
	case !found:
		return nil, p.takeSnapshot(ctx, r, status)
	case isReady(snapshot):
		return snapshot, nil
	case p.now().Sub(r.Started.Time).Abs() > snapshotTimeout:
		return nil, errNotReady(snapshot)
	}
	return nil, nil
}

// quotaTimeout is how long a run waits for deleted snapshots to leave the namespace's quota.
const quotaTimeout = 2 * time.Minute

func (p *protection) takeSnapshot(ctx context.Context, r run, status *v1alpha1.ProtectedClaim) error {
	if claim, err := r.temporaryClaim(ctx); err != nil || claim != nil { // the claim has the content of the first snapshot
		return cmp.Or(err, fault.New(fault.Precondition, "the VolumeSnapshot %s was deleted during the backup", r.Name))
	}
	err := p.createSnapshot(ctx, r.objectMeta(), status)
	if !isOverQuota(err) {
		r.Started = metav1.NewTime(p.now()) // the operator may have been down since it recorded the run
		return err
	}
	freed, failed := p.freeQuota(ctx)
	if freed {
		r.Started = metav1.NewTime(p.now())
	}
	if failed == nil && p.now().Sub(r.Started.Time).Abs() > quotaTimeout {
		return err
	}
	r.Waits = "free quota in the namespace for the VolumeSnapshot " + r.Name
	return failed
}

// claimSnapshot creates the temporary claim of the snapshot, and completes the volume's description. On RBD the claim is a clone that
// shares the snapshot's data, and on CephFS it is the snapshot itself.
func (p *protection) claimSnapshot(
	ctx context.Context, r run, snapshot *unstructured.Unstructured, volume *backup.Volume,
) (*corev1.PersistentVolumeClaim, error) {
	source := p.claims[volume.Name]
	class, err := p.storageClass(ctx, classNameOf(source))
	if err != nil {
		return nil, err
	}
	size := source.Status.Capacity[corev1.ResourceStorage]
	if restoreSize, err := resource.ParseQuantity(text(snapshot, "status", "restoreSize")); err == nil && restoreSize.Cmp(size) > 0 {
		size = restoreSize
	}
	volume.Bytes, volume.Raw = storage.Bytes(size.Value()), isBlock(source)
	volume.Claim = Describe(source)
	if class.Parameters[backupjob.EncryptedParameter] == "true" { // the other parameters describe this cluster
		volume.Parameters = map[string]string{backupjob.EncryptedParameter: "true"}
	}
	className, mode := class.Name, corev1.ReadWriteOnce
	if volume.Type == backup.TypeCephFS {
		mode = corev1.ReadOnlyMany
		if className, err = p.ensureBackingClass(ctx, class); err != nil {
			return nil, err
		}
	}
	return r.ensureClaim(ctx, corev1.PersistentVolumeClaimSpec{
		StorageClassName: &className, AccessModes: []corev1.PersistentVolumeAccessMode{mode}, VolumeMode: source.Spec.VolumeMode,
		Resources:  corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: size}},
		DataSource: &corev1.TypedLocalObjectReference{APIGroup: &snapshotVersion.Group, Kind: "VolumeSnapshot", Name: r.Name},
	})
}

// record writes a run's result to the status.
func (p *protection) record(r run, report *backupjob.Report) {
	r.Finished = true
	if r.Action == backupjob.Test {
		p.recordTest(r, report)
	} else {
		p.recordBackup(r, report)
	}
}

func (p *protection) warn(reason, text string) {
	p.events = append(p.events, event{corev1.EventTypeWarning, reason, text})
}

func failureAfter(before *v1alpha1.BackupFailure, message string, now time.Time) *v1alpha1.BackupFailure {
	count := cmp.Or(before, &v1alpha1.BackupFailure{}).Count + 1
	return &v1alpha1.BackupFailure{Time: metav1.NewTime(now), Message: shorten(message), Count: count}
}

func (p *protection) recordTest(r run, report *backupjob.Report) {
	repository, now := &p.object.Status.Repository, metav1.NewTime(p.now())
	repository.Damaged = backup.StaysDamaged(repository.Damaged, report.Damaged, report.Passed && report.Full)
	repository.TestRequest = r.Request
	if !report.Done {
		p.warn(v1alpha1.ReasonBackupTestFailed, report.Message)
		repository.TestFailure = failureAfter(repository.TestFailure, report.Message, p.now())
		return
	}
	if repository.Damaged { // a VolumeRestore has found the damage during the test
		return
	}
	repository.LastTest, repository.TestFailure = &now, nil
	for _, name := range r.Claims {
		p.statusOf(name).LastTest = &now
	}
	p.events = append(p.events, event{
		corev1.EventTypeNormal, "BackupTested", "checked the repository, and restored samples of " + plural.Count(len(r.Claims), "claim"),
	})
	if report.Message != "" {
		p.warn("BackupsNotPruned", report.Message)
	}
}

func (p *protection) recordBackup(r run, report *backupjob.Report) {
	claim, repository := p.statusOf(r.Claims[0]), &p.object.Status.Repository
	subject := "claim " + claim.Name + ": "
	if report.Damaged && markDamaged(repository, "a backup has found damage: "+report.Message, p.now()) {
		p.warn(v1alpha1.ReasonBackupTestFailed, repository.TestFailure.Message)
	}
	claim.BackupRequest = r.Request
	if !report.Done || report.ID == "" {
		report.Message = cmp.Or(report.Message, "the Job reported no backup")
		p.warn(v1alpha1.ReasonBackupFailed, subject+report.Message)
		claim.BackupFailure = failureAfter(claim.BackupFailure, report.Message, p.now())
		return
	}
	claim.LastBackup, claim.LastBackupID, claim.BackupFailure, claim.Wiped = new(r.Started), shorten(report.ID), nil, report.Wiped
	claim.KeptSnapshot, claim.KeptSnapshotReleased, claim.ReadAll = "", "", shorten(report.ReadAll)
	if report.Indexed {
		claim.KeptSnapshot = r.Name
	}
	if report.ReadAll != "" {
		p.events = append(p.events, event{corev1.EventTypeNormal, "AllFilesRead", subject + "the backup read all files: " + report.ReadAll})
	}
	if r.Scheduled {
		claim.LastScheduledBackup = claim.LastBackup
	}
	p.events = append(p.events, event{corev1.EventTypeNormal, "BackedUp",
		fmt.Sprintf("%sbackup %.8s has %s, %d unchanged", subject, report.ID, plural.Count(int(report.Files), "file"), report.Unchanged)})
	if report.AppendOnly && !repository.AppendOnly {
		p.events = append(p.events, event{corev1.EventTypeNormal, "AppendOnly",
			"the repository is append-only, so no backup expires: remove old ones on the server"})
	}
	repository.AppendOnly = report.AppendOnly
	if report.Emptied {
		p.warn("BackupEmpty", "claim "+claim.Name+" has no files, although an earlier backup has: check the volume")
	}
	if report.Message != "" {
		p.warn("BackupsNotExpired", subject+report.Message)
	}
	if report.Warning != "" {
		p.warn("BackupWarning", subject+report.Warning)
	}
}
