package claimbackup

import (
	"cmp"
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/internal/backup"
	"github.com/holdfast-storage/holdfast/pkg/internal/backupjob"
	"github.com/holdfast-storage/holdfast/pkg/internal/plural"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// reconcileBackups takes the next step of the current run, or records a new run. The new run starts with the next reconcile.
func (p *protection) reconcileBackups(ctx context.Context) error {
	if !equality.Semantic.DeepEqual(p.Spec.Repository, p.Status.Repository.Source) {
		p.forgetRepository()
	}
	if current := p.Status.Run; current != nil {
		r := run{Controller: p.Controller, BackupRun: current, owner: p.VolumeProtection, spec: p.Spec.Job}
		if !r.Finished && len(r.Claims) > 0 {
			r.repository = *p.Spec.Repository
			report, err := outcome(p.step(ctx, r))
			if report != nil {
				p.record(r, report)
			}
			return err
		}
		r.Finished = true
		if gone, err := r.cleanUp(ctx); !gone {
			return err
		}
	}
	if p.Status.Run = nextRun(p.VolumeProtection, p.now()); p.Status.Run != nil {
		p.begin(p.Status.Run)
	}
	return nil
}

// forgetRepository cancels the run and resets the status, because the backups in another repository do not count for the new one.
func (p *protection) forgetRepository() {
	p.Status.Repository = v1alpha1.BackupRepositoryStatus{Source: p.Spec.Repository.DeepCopy()}
	for i := range p.Status.Claims {
		c := &p.Status.Claims[i]
		c.LastBackup, c.LastBackupID, c.LastScheduledBackup, c.ScheduledSince, c.BackupFailure, c.LastTest = nil, "", nil, nil, nil, nil
	}
	if p.Status.Run != nil {
		p.Status.Run.Finished = true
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
	request := backupjob.Request{RepositoryID: p.Status.Repository.ID}
	if r.Action == backupjob.Test {
		request.Tested = map[string]string{}
		request.Full = p.Status.Repository.Damaged // another random part would probably miss the damage
		for _, name := range r.Claims {
			request.Tested[name] = p.statusOf(name).LastBackupID
		}
		return nil, r.startJob(ctx, request, nil)
	}
	status := p.statusOf(r.Claims[0])
	snapshot, err := p.awaitSnapshot(ctx, r, status)
	if snapshot == nil {
		return nil, err
	}
	request.KeepAll = p.Status.Repository.Damaged // the older backups may be the only intact ones
	request.Backup = backup.Backup{Time: r.Started.UTC(), Scheduled: r.Scheduled, Volume: backup.Volume{
		Cluster: backupjob.Writer(p.Namespace, string(namespace.UID), p.Name), Name: status.Name, Type: status.Type,
		Lineage: string(status.UID), Snapshots: ruleOf(p.Spec.Snapshots), Backups: ruleOf(p.Spec.Backups),
	}}
	claim, err := p.claimSnapshot(ctx, r, snapshot, &request.Backup.Volume)
	if err != nil {
		return nil, err
	}
	return nil, r.startJob(ctx, request, claim)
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
		r.Started = metav1.NewTime(p.now()) // the operator may have been down since it recorded the run
		return nil, p.createSnapshot(ctx, r.objectMeta(), status)
	case isReady(snapshot):
		return snapshot, nil
	case p.now().Sub(r.Started.Time).Abs() > snapshotTimeout:
		return nil, errNotReady(snapshot)
	}
	return nil, nil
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
	repository, now := &p.Status.Repository, metav1.NewTime(p.now())
	repository.ID = cmp.Or(repository.ID, shorten(report.RepositoryID))
	failure := func(before *v1alpha1.BackupFailure, reason, subject string) *v1alpha1.BackupFailure {
		p.events = append(p.events, event{corev1.EventTypeWarning, reason, subject + report.Message})
		return &v1alpha1.BackupFailure{Time: now, Message: shorten(report.Message), Count: cmp.Or(before, &v1alpha1.BackupFailure{}).Count + 1}
	}
	if r.Action == backupjob.Test {
		repository.Damaged = report.Damaged || repository.Damaged && !report.Passed && !report.Done
		if repository.TestRequest = r.Request; !report.Done {
			repository.TestFailure = failure(repository.TestFailure, v1alpha1.ReasonBackupTestFailed, "")
			return
		}
		repository.LastTest, repository.TestFailure = &now, nil
		for _, name := range r.Claims {
			p.statusOf(name).LastTest = &now
		}
		p.events = append(p.events, event{
			corev1.EventTypeNormal, "BackupTested", "checked the repository, and restored samples of " + plural.Count(len(r.Claims), "claim"),
		})
		return
	}
	claim := p.statusOf(r.Claims[0])
	if claim.BackupRequest = r.Request; !report.Done || report.ID == "" {
		report.Message = cmp.Or(report.Message, "the Job reported no backup")
		claim.BackupFailure = failure(claim.BackupFailure, v1alpha1.ReasonBackupFailed, "claim "+claim.Name+": ")
		return
	}
	claim.LastBackup, claim.LastBackupID, claim.BackupFailure = new(r.Started), shorten(report.ID), nil
	if r.Scheduled {
		claim.LastScheduledBackup = claim.LastBackup
	}
	p.events = append(p.events, event{corev1.EventTypeNormal, "BackedUp", fmt.Sprintf("claim %s: backup %.8s has %s, %d of them unchanged",
		claim.Name, report.ID, plural.Count(int(report.Files), "file"), report.Unchanged)})
	if report.Emptied {
		p.events = append(p.events, event{
			corev1.EventTypeWarning, "BackupEmpty", "claim " + claim.Name + " has no files, although an earlier backup has: check the volume",
		})
	}
	if report.Message != "" {
		p.events = append(p.events, event{corev1.EventTypeWarning, "BackupsNotExpired", "claim " + claim.Name + ": " + report.Message})
	}
}
