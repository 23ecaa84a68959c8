package backups

import (
	"slices"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/backupjob"
)

const (
	rbdClass    = "holdfast-rbd"
	cephfsClass = "holdfast-cephfs"
	retainClass = "retain"
	daily       = "backups: {daily: 7}, repository: {secretName: s}"
)

// TestOnAnAPIServer reconciles with the operator's permissions and under its admission policies.
func TestOnAnAPIServer(t *testing.T) {
	s := startServer(t)
	testInstallation(t, s)
	for _, c := range []struct {
		namespace, level string
		run              func(*bed)
	}{
		{"snapshots-expire", "baseline", testSnapshotsExpire},
		{"a-stuck-snapshot-expires-nothing", "baseline", testStuckSnapshot},
		{"backups-survive-kills", "baseline", testBackups},
		{"the-last-snapshot-is-kept", "baseline", testKeptSnapshot},
		{"a-deleted-snapshot-fails-its-backup", "baseline", testSnapshotDeletedDuringTheComparison},
		{"failures-are-no-backups", "baseline", testFailures},
		{"requests-run-while-suspended", "baseline", testRequests},
		{"a-new-claim-gets-no-old-result", "baseline", testRecreatedClaim},
		{"restricted-needs-a-user", "restricted", testRestricted},
		{"a-restore-survives-kills", "baseline", testRestore},
		{"a-restore-overwrites-nothing", "baseline", testRestoreOverwritesNothing},
		{"a-failed-restore-leaves-nothing", "baseline", testFailedRestore},
		{"encrypted-stays-encrypted", "baseline", testEncryptedRestore},
		{"buckets-are-backed-up", "baseline", testBucketBackup},
		{"a-bucket-is-released-when-complete", "baseline", testBucketRestore},
		{"restore-warning", "baseline", testRestoreWarning},
		{"damage-in-a-restore-stops-the-expiry", "baseline", testDamageInARestore},
		{"a-restored-claim-fits-its-manifest", "baseline", testRestoredClaimFits},
		{"options-reach-the-job", "baseline", testOptions},
		{"local-and-empty-have-codes", "baseline", testNotices},
		{"permissions-are-limited", "privileged", testPermissions},
		{"bad-specs-are-refused", "baseline", testBadSpecs},
		{"an-undecodable-object-stops-nothing", "baseline", testUndecodable},
	} {
		t.Run(c.namespace, func(t *testing.T) { c.run(s.newBed(t, c.namespace, c.level)) })
	}
}

func testInstallation(t *testing.T, s server) {
	b := s.newBed(t, "installation", "baseline")
	c := b.controller()
	if c.isInstalled(t.Context()) || len(c.Warnings()) != 1 {
		t.Fatalf("without the CRDs, the warnings are %q", c.Warnings())
	}
	s.install(t, "common.yaml", "operator.yaml", "csi/rbd/storageclass.yaml", "csi/cephfs/storageclass.yaml")
	eventually(t, "the CRDs and permissions", func() bool { return c.isInstalled(t.Context()) && c.Warnings() == nil })
	eventually(t, "the admission policies", func() bool {
		return apierrors.IsInvalid(s.operator.Create(t.Context(), b.parse(plainClaim), client.DryRunAll))
	})
	p := b.protect(daily)
	b.settle(p, untilIdle)
	b.wantReady(p.Status.Conditions, v1alpha1.ReasonSnapshotsUnavailable, "deploy/snapshots")
	wantCodes(t, p, codes.BackupFailed)
	s.install(t, "snapshots/crd")
	s.install(t, "csi/rbd/snapshotclass.yaml", "csi/cephfs/snapshotclass.yaml")
	b.create(`{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: %s}, provisioner: rbd.csi.holdfast.io,
reclaimPolicy: Retain, parameters: {encrypted: "true"}}`, retainClass)
	b.settle(p, untilIdle)
	b.wantReady(p.Status.Conditions, v1alpha1.ReasonNoClaims, "")
}

func wantCodes(t *testing.T, p *v1alpha1.VolumeProtection, want ...codes.Code) {
	t.Helper()
	var got []codes.Code
	for _, check := range checksOf([]v1alpha1.VolumeProtection{*p}) {
		got = append(got, codes.Code(check.Code))
	}
	if !slices.Equal(got, want) {
		t.Errorf("the health codes are %v, want %v", got, want)
	}
}

func testSnapshotsExpire(b *bed) {
	b.claim("data", rbdClass)
	b.create(`{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot, metadata: {name: mine},
spec: {source: {persistentVolumeClaimName: data}}}`)
	p := b.protect("snapshots: {hourly: 2, daily: 2}")
	for _, pause := range []time.Duration{0, time.Minute, time.Hour, time.Hour, 500 * 24 * time.Hour, time.Hour, time.Hour} {
		b.now = b.now.Add(pause)
		b.settle(p, untilIdle)
	}
	var got []string
	for _, snapshot := range b.snapshots() {
		got = append(got, snapshot.GetName()[:min(len(snapshot.GetName()), len("data-20270105-14"))])
	}
	if want := []string{"data-20270105-14", "data-20280519-15", "data-20280519-16", "mine"}; !slices.Equal(got, want) {
		b.t.Errorf("the snapshots are %v, want %v", got, want)
	}
	b.wantReady(p.Status.Conditions, v1alpha1.ReasonWorks, "")
}

func testStuckSnapshot(b *bed) {
	b.claim("data", cephfsClass)
	p := b.protect("snapshots: {hourly: 1}")
	b.settle(p, untilIdle)
	b.stuckSnapshots = true
	for range 3 {
		b.now = b.now.Add(time.Hour)
		b.settle(p, 2)
	}
	b.wantReady(p.Status.Conditions, v1alpha1.ReasonSnapshotFailed, "was not ready")
	wantCodes(b.t, p, codes.SnapshotFailed)
	if list := b.snapshots(); len(list) != 2 || !isReady(&list[0]) {
		b.t.Errorf("want the good snapshot and one attempt, got %v", list)
	}
	b.stuckSnapshots = false
	b.settle(p, untilIdle)
	b.wantReady(p.Status.Conditions, v1alpha1.ReasonWorks, "")
}

func testBackups(b *bed) {
	b.claim("a", retainClass)
	b.claim("b", cephfsClass)
	p := b.protect(daily)
	b.settleWithKills(p)
	if v := b.ran[0].Backup.Volume; v.Type != "rbd" || v.Bytes != 1<<30 || v.Parameters["encrypted"] != "true" || v.Backups.Daily != 7 ||
		!b.ran[0].Backup.Scheduled || b.ran[0].RepositoryID != "" || b.ran[1].RepositoryID != "repository" {
		b.t.Errorf("the requests are %+v", b.ran)
	}
	b.wantActions("backup a", "backup b", "test")
	b.wantReady(p.Status.Conditions, v1alpha1.ReasonWorks, "")
	b.wantNothingTemporary()
	var class storagev1.StorageClass
	must(b.t, b.admin.Get(b.t.Context(), client.ObjectKey{Name: classNameOf(&b.claims[3])}, &class))
	if class.Parameters["backingSnapshot"] != "true" || class.Parameters["fsName"] != "cephfs" {
		b.t.Errorf("the snapshot of CephFS was read with the parameters %v", class.Parameters)
	}
	if pod := b.jobs[0].Spec.Template.Spec; pod.SecurityContext.FSGroup != nil {
		b.t.Error("a backup has an fsGroup")
	}
	b.now = b.now.Add(3 * 24 * time.Hour) // missed days are made up for once
	b.settle(p, untilIdle)
	b.wantActions("backup a", "backup b")
	b.now = b.now.Add(7 * 24 * time.Hour)
	b.program = func(r backupjob.Request) (string, int32) {
		if r.Action == backupjob.Test {
			return message(backupjob.Report{Message: "damaged"}), 1
		}
		return succeed(r)
	}
	b.settle(p, untilIdle)
	b.wantActions("test", "backup a", "backup b")
	wantCodes(b.t, p, codes.BackupTestFailed)
}

func testFailures(b *bed) {
	b.claim("data", retainClass)
	p := b.protect(daily)
	good, _ := succeed(backupjob.Request{})
	for _, c := range []struct {
		text string
		code int32
		want string
	}{
		{message(backupjob.Report{Message: "wrong password"}), 1, "wrong password"},
		{"", 137, "exited with 137"},
		{"", 0, "without a result"},
		{good, 1, "exited with 1"},
		{message(backupjob.Report{Done: true}), 0, "no backup"},
		{"", -1, "did not start"},
		{"", -1, "Job was deleted"},
	} {
		b.program = func(backupjob.Request) (string, int32) { return c.text, c.code }
		b.now = b.now.Add(10 * time.Hour)
		b.settle(p, 4)
		switch c.want {
		case "did not start":
			b.now = b.now.Add(time.Hour)
		case "Job was deleted":
			must(b.t, b.admin.Delete(b.t.Context(), &b.jobs[len(b.jobs)-1], client.PropagationPolicy(metav1.DeletePropagationBackground)))
		}
		b.settle(p, untilIdle)
		b.wantActions("backup data") // the retry waits
		b.wantReady(p.Status.Conditions, v1alpha1.ReasonBackupFailed, c.want)
		b.wantNothingTemporary()
	}
	wantCodes(b.t, p, codes.BackupFailed, codes.BackupLate)
	page, err := metricsOf(b.t.Context(), []v1alpha1.VolumeProtection{*p}, nil)
	must(b.t, err)
	var text strings.Builder
	must(b.t, page.Write(&text))
	labels := `{target="it",type="rbd",volume="` + b.namespace + `/data"}`
	for _, want := range []string{"_failed" + labels + " 1", "_late" + labels + " 1", "_success_timestamp_seconds" + labels + " 0",
		`holdfast_cluster_check{ceph="",code="HF-BACKUP-LATE"`} {
		if !strings.Contains(text.String(), want) || strings.Contains(text.String(), "holdfast_cluster_health") {
			b.t.Errorf("want %s, and no health of the cluster, in:\n%s", want, &text)
		}
	}
	checkFailedRestoreTests(b, p)
}

func checkFailedRestoreTests(b *bed, p *v1alpha1.VolumeProtection) {
	for _, step := range []struct {
		report backupjob.Report
		full   bool
	}{
		{backupjob.Report{Message: "connection refused"}, false},
		{backupjob.Report{Message: "a pack is damaged", Damaged: true}, false},
		{backupjob.Report{Message: "connection refused"}, true},
	} {
		b.program = func(r backupjob.Request) (string, int32) {
			if r.Action != backupjob.Test {
				return succeed(r)
			}
			if r.Full != step.full {
				b.t.Errorf("a test that fails with %q reads all data: %t", step.report.Message, r.Full)
			}
			return message(step.report), 1
		}
		b.now = b.now.Add(time.Hour)
		b.settle(p, untilIdle)
		wantCodes(b.t, p, codes.BackupTestFailed)
	}
	b.ran, b.program, b.now = nil, succeed, b.now.Add(time.Hour)
	b.settle(p, untilIdle)
	if !slices.ContainsFunc(b.ran, func(r backupjob.Request) bool { return r.Full }) {
		b.t.Errorf("the failure was cleared without reading all data: %+v", b.ran)
	}
	wantCodes(b.t, p)
}

func testRequests(b *bed) {
	b.claim("data", rbdClass)
	p := b.protect(daily + ", snapshots: {daily: 1}, suspend: true")
	b.settle(p, untilIdle)
	b.wantReady(p.Status.Conditions, v1alpha1.ReasonSuspended, "")
	b.patch(p, "metadata: {annotations: {holdfast.io/backup-now: a, holdfast.io/test-now: a}}")
	b.settle(p, untilIdle)
	if b.ran[0].Backup.Scheduled || len(b.snapshots()) > 0 {
		b.t.Error("a suspended schedule has run")
	}
	b.wantActions("backup data", "test")
	b.patch(p, "spec: {repository: {secretName: other}}")
	p = &v1alpha1.VolumeProtection{}
	b.settle(p, untilIdle)
	if p.Status.Claims[0].LastBackup != nil || p.Status.Repository.ID != "" {
		b.t.Errorf("the status of the earlier repository remains: %+v", p.Status)
	}
}

func testRecreatedClaim(b *bed) {
	b.claim("data", rbdClass)
	p := b.protect(daily)
	b.settle(p, 3)
	first := b.ran[0].Backup.Volume
	b.wantActions("backup data")
	must(b.t, b.admin.Delete(b.t.Context(), &b.claims[0]))
	b.playClaims()
	b.claim("data", rbdClass)
	b.settle(p, untilIdle)
	if b.ran[0].Backup.Volume.Lineage == first.Lineage {
		b.t.Error("the new claim would expire the backups of the old one")
	}
	b.wantActions("backup data", "test")
	b.wantNothingTemporary()
}

func testRestricted(b *bed) {
	b.claim("data", rbdClass)
	p := b.protect(daily)
	b.settle(p, untilIdle)
	b.wantReady(p.Status.Conditions, v1alpha1.ReasonBackupFailed, "spec.job.runAs")
	b.patch(p, "spec: {job: {runAs: {user: 1000, group: 1000}}}")
	b.now = b.now.Add(retention.FirstRetry)
	b.settle(p, untilIdle)
	b.wantActions("backup data", "test")
}

func (b *bed) restoredClaim() *corev1.PersistentVolumeClaim {
	var claim corev1.PersistentVolumeClaim
	if b.admin.Get(b.t.Context(), client.ObjectKey{Namespace: b.namespace, Name: "data"}, &claim) != nil {
		return nil
	}
	return &claim
}

func testRestore(b *bed) {
	r := b.restore(retainClass)
	b.program = func(request backupjob.Request) (string, int32) {
		if b.restoredClaim() != nil {
			b.t.Error("the claim exists before it is complete")
		}
		if len(b.ran) == 2 {
			return "", 137
		}
		return succeed(request)
	}
	b.settleWithKills(r)
	b.wantActions("find", "restore", "restore")
	b.wantReady(r.Status.Conditions, v1alpha1.ReasonRestored, "01234567")
	b.wantNothingTemporary()
	claim := b.restoredClaim()
	volume := b.volume(claim.Spec.VolumeName)
	if volume.Name != b.claims[1].Spec.VolumeName || !isBoundTo(volume, claim) || len(claim.OwnerReferences) > 0 ||
		volume.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain {
		b.t.Errorf("want the second volume, retained, and a claim without an owner; got %+v and %+v", volume, claim)
	}
}

func testRestoreOverwritesNothing(b *bed) {
	b.claim("data", rbdClass)
	r := b.restore(rbdClass)
	b.settle(r, 3)
	b.wantReady(r.Status.Conditions, v1alpha1.ReasonClaimExists, "")
	b.wantActions()
	must(b.t, b.admin.Delete(b.t.Context(), b.restoredClaim()))
	b.playClaims()
	b.program = func(request backupjob.Request) (string, int32) {
		if request.Action == backupjob.Restore { // an application creates the claim meanwhile
			b.claim("data", rbdClass)
		}
		return succeed(request)
	}
	b.settle(r, 20)
	b.wantReady(r.Status.Conditions, v1alpha1.ReasonClaimExists, "")
	if claim := b.restoredClaim(); claim.Spec.VolumeName == r.Status.VolumeName {
		b.t.Fatal("the application's claim has the restored volume")
	}
	must(b.t, b.admin.Delete(b.t.Context(), b.restoredClaim()))
	b.playClaims()
	b.settle(r, untilIdle)
	b.wantReady(r.Status.Conditions, v1alpha1.ReasonRestored, "")
	b.wantActions("find", "restore")
}

func testFailedRestore(b *bed) {
	r := b.restore(retainClass)
	b.program = func(request backupjob.Request) (string, int32) {
		if request.Action == backupjob.Restore {
			return message(backupjob.Report{Message: "out of space"}), 1
		}
		return succeed(request)
	}
	b.settle(r, untilIdle)
	b.wantReady(r.Status.Conditions, v1alpha1.ReasonRestoreFailed, "out of space")
	b.wantNothingTemporary()
	if b.restoredClaim() != nil {
		b.t.Error("a failed restore has created its claim")
	}
}

func testRestoreWarning(b *bed) {
	r := b.restore(rbdClass)
	b.program = func(request backupjob.Request) (string, int32) {
		if request.Action == backupjob.Find {
			if request.NamespaceUID == "" {
				b.t.Error("the Job cannot recognize the backups of its own namespace")
			}
			return message(backupjob.Report{Done: true, ID: "0123456789", Time: b.now, Bytes: 1 << 30, Warning: "paths were excluded"}), 0
		}
		return succeed(request)
	}
	b.settle(r, untilIdle)
	b.wantReady(r.Status.Conditions, v1alpha1.ReasonRestored, "01234567")
	if !slices.Contains(b.events, "RestoreWarning") {
		b.t.Errorf("the Job's warning is not among the events %q", b.events)
	}
}

func testEncryptedRestore(b *bed) {
	r := b.restore(rbdClass)
	b.program = func(backupjob.Request) (string, int32) {
		return message(backupjob.Report{Done: true, ID: "0123456789", Time: b.now, Bytes: 1 << 30, Encrypted: true}), 0
	}
	b.settle(r, untilIdle)
	b.wantReady(r.Status.Conditions, v1alpha1.ReasonRestoreFailed, "allowUnencrypted")
}

const plainClaim = `{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: plain},
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`

func testPermissions(b *bed) {
	ctx := b.t.Context()
	b.claim("data", rbdClass)
	b.create(`{apiVersion: v1, kind: Secret, metadata: {name: s}}`)
	b.create(`{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot, metadata: {name: mine},
spec: {source: {persistentVolumeClaimName: data}}}`)
	b.settle(b.protect(daily), untilIdle)
	job := func(change func(*batchv1.Job, *corev1.PodSpec)) error {
		j := b.jobs[0].DeepCopy()
		j.ResourceVersion, j.UID, j.Labels, j.ManagedFields, j.Spec.Selector, j.Spec.Template.Labels = "", "", nil, nil, nil, nil
		change(j, &j.Spec.Template.Spec)
		return b.operator.Create(ctx, j, client.DryRunAll)
	}
	must(b.t, job(func(*batchv1.Job, *corev1.PodSpec) {}))
	volume := func(claim int, patch string) error {
		return b.operator.Patch(ctx, b.volume(b.claims[claim].Spec.VolumeName), client.RawPatch("application/merge-patch+json", []byte(patch)))
	}
	for name, err := range map[string]error{
		"read a Secret":               b.operator.Get(ctx, client.ObjectKey{Namespace: b.namespace, Name: "s"}, &corev1.Secret{}),
		"delete a user's claim":       b.operator.Delete(ctx, &b.claims[0]),
		"delete a user's snapshot":    b.operator.Delete(ctx, &b.snapshots()[0]),
		"change a user's volume":      volume(0, `{"spec": {"persistentVolumeReclaimPolicy": "Retain"}}`),
		"move a temporary volume":     volume(1, `{"spec": {"claimRef": {"namespace": "other"}}}`),
		"create a Job without owner":  job(func(j *batchv1.Job, _ *corev1.PodSpec) { j.OwnerReferences = nil }),
		"create a Job with a token":   job(func(_ *batchv1.Job, p *corev1.PodSpec) { p.AutomountServiceAccountToken = nil }),
		"create a Job with a command": job(func(_ *batchv1.Job, p *corev1.PodSpec) { p.Containers[0].Command = []string{"true"} }),
		"create a Job with a hostPath": job(func(_ *batchv1.Job, p *corev1.PodSpec) {
			p.Volumes[0].VolumeSource = corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/tmp"}}
		}),
		"create a volume with a hostPath": b.operator.Create(ctx, b.parse(`{apiVersion: v1, kind: PersistentVolume,
metadata: {name: holdfast-mirror-a}, spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /tmp}}}`)),
		"create another class": b.operator.Create(ctx, &storagev1.StorageClass{
			ObjectMeta: metav1.ObjectMeta{Name: "holdfast-backup-a"}, Provisioner: "cephfs.csi.holdfast.io",
		}),
	} {
		if err == nil || !apierrors.IsForbidden(err) && !strings.Contains(err.Error(), "Holdfast's operator may") {
			b.t.Errorf("%s: want a refusal, got %v", name, err)
		}
	}
}

func testBadSpecs(b *bed) {
	for spec, want := range map[string]string{
		"suspend: false":                              "want snapshots, or a repository",
		"snapshots: {}":                               "at least one period",
		"snapshots: {hourly: 50, daily: 31}":          "at most 80",
		"snapshots: {daily: 1}, backups: {daily: 1}":  "spec.repository: is required",
		daily + ", job: {runAs: {user: 0, group: 0}}": "spec.job.runAs.user",
	} {
		err := b.admin.Create(b.t.Context(), b.parse(`{apiVersion: holdfast.io/v1alpha1, kind: VolumeProtection, metadata: {name: it},
spec: {selector: {}, %s}}`, spec))
		if err == nil || !strings.Contains(err.Error(), want) {
			b.t.Errorf("%s: want %q, got %v", spec, want, err)
		}
	}
}

func testUndecodable(b *bed) {
	b.protect(daily + `, job: {resources: {limits: {memory: "1e1.5"}}}`)
	c := b.controller()
	list, err := c.protections(b.t.Context())
	own := slices.DeleteFunc(slices.Clone(list),
		func(p v1alpha1.VolumeProtection) bool { return !strings.Contains(p.Namespace, "undecodable") })
	if err != nil || !c.isInstalled(b.t.Context()) || len(own) != 1 || len(list) < 2 {
		b.t.Fatalf("%d of %d VolumeProtections are this test's: %v", len(own), len(list), err)
	}
	wantCodes(b.t, &own[0], codes.BackupFailed)
}
