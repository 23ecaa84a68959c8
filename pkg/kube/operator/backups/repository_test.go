package backups

import (
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/backupjob"
)

// reporting returns a program that succeeds with a changed report.
func reporting(change func(backupjob.Request, *backupjob.Report)) func(backupjob.Request) (string, int32) {
	return func(request backupjob.Request) (string, int32) {
		report := backupjob.Report{
			Done: true, RepositoryID: "repository", ID: "0123456789", Time: time.Unix(1e9, 0), Bytes: 1 << 30, Passed: true, Full: request.Full,
		}
		change(request, &report)
		if !report.Done {
			return message(report), 1
		}
		return message(report), 0
	}
}

func testDamageInARestore(b *bed) {
	b.claim("other", rbdClass)
	p := b.protect(daily)
	b.program = reporting(func(_ backupjob.Request, r *backupjob.Report) { r.RepositoryID = b.namespace })
	b.settle(p, untilIdle)
	elsewhere := b.newBed(b.t, b.namespace+"-2", "baseline")
	r := elsewhere.restore(rbdClass)
	elsewhere.program = reporting(func(_ backupjob.Request, r *backupjob.Report) {
		*r = backupjob.Report{RepositoryID: b.namespace, Damaged: true, Message: "a pack is missing"}
	})
	elsewhere.settleWithKills(r)
	elsewhere.wantReady(r.Status.Conditions, v1alpha1.ReasonRestoreFailed, "a pack is missing")
	must(b.t, b.admin.Get(b.t.Context(), client.ObjectKeyFromObject(p), p))
	wantCodes(b.t, p, codes.BackupTestFailed)

	b.ran, b.now = nil, b.now.Add(23*time.Hour)
	b.settle(p, untilIdle)
	if len(b.ran) != 2 || !b.ran[0].KeepAll || !b.ran[1].Full {
		b.t.Errorf("want a backup that expires nothing, and a test of all data; got %+v", b.ran)
	}
	wantCodes(b.t, p)
}

func testRestoredClaimFits(b *bed) {
	const manifest = `{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data},
spec: {storageClassName: holdfast-cephfs, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1G}}}}`
	b.create(manifest)
	b.playClaims()
	p := b.protect(daily)
	b.settle(p, untilIdle)
	stored := b.ran[0].Backup.Volume.Claim
	must(b.t, b.admin.Delete(b.t.Context(), b.restoredClaim()))
	b.playClaims()

	b.program = reporting(func(_ backupjob.Request, r *backupjob.Report) { r.Claim = stored })
	b.create(`{apiVersion: holdfast.io/v1alpha1, kind: VolumeRestore, metadata: {name: it}, spec: {repository: {secretName: s},
claim: {name: data, storageClassName: holdfast-cephfs, annotations: {meta.helm.sh/release-name: shop}}}}`)
	r := &v1alpha1.VolumeRestore{}
	b.settle(r, untilIdle)
	b.wantReady(r.Status.Conditions, v1alpha1.ReasonRestored, "")
	if claim := b.restoredClaim(); claim.Annotations["meta.helm.sh/release-name"] != "shop" {
		b.t.Errorf("the annotations are %v", claim.Annotations)
	}
	b.patch(b.restoredClaim(), manifest)
	if filled := b.claims[len(b.claims)-1].Spec.Resources.Requests.Storage(); filled.Value() != 1<<30 {
		b.t.Errorf("the files were restored into %s", filled)
	}
}

func testOptions(b *bed) {
	b.claim("data", rbdClass)
	p := b.protect(daily + `, backupOptions: {at: "11:30", exclude: [/cache], bandwidthLimit: 1Mi}`)
	b.settle(p, untilIdle)
	if o := b.ran[0].Backup.Volume.Options; o.At != 690 || o.BandwidthLimit != 1<<20 || !slices.Equal(o.Exclude, []string{"/cache"}) {
		b.t.Errorf("the options are %+v", o)
	}
	b.ran, b.now = nil, b.now.Add(23*time.Hour)
	b.settle(p, untilIdle)
	b.wantActions()
	b.now = b.now.Add(time.Hour)
	b.settle(p, untilIdle)
	b.wantActions("backup data")
	b.patch(p, `spec: {backupOptions: {exclude: ["../a"]}}`)
	b.settle(p, 1)
	b.wantReady(p.Status.Conditions, v1alpha1.ReasonInvalidSpec, "spec.backupOptions")
}

func testNotices(b *bed) {
	b.claim("data", rbdClass)
	b.claim("repository", cephfsClass)
	p := b.protect("backups: {daily: 7}, repository: {secretName: s, claimName: repository}")
	b.program = reporting(func(_ backupjob.Request, r *backupjob.Report) { r.Wiped = true })
	b.settle(p, untilIdle)
	b.wantReady(p.Status.Conditions, v1alpha1.ReasonWorks, "")
	wantCodes(b.t, p, codes.BackupEmpty, codes.BackupLocal)

	store := b.parse(`{apiVersion: holdfast.io/v1alpha1, kind: CephObjectStore, metadata: {name: s3}, spec: {gateway: {port: 80}}}`)
	store.SetNamespace("holdfast-system")
	must(b.t, b.admin.Create(b.t.Context(), store))
	store.Object["status"] = map[string]any{"endpoint": "http://gateway.holdfast-system.svc:80"}
	must(b.t, b.admin.Status().Update(b.t.Context(), store))
	for host, want := range map[string][]codes.Code{
		"gateway.holdfast-system": {codes.BackupLocal}, "gateway.holdfast-system.svc.cluster.local": {codes.BackupLocal}, "gateway": nil,
		"s3.example.org": nil,
	} {
		b.program = reporting(func(_ backupjob.Request, r *backupjob.Report) { r.S3 = backup.Endpoint{Host: host} })
		b.patch(p, "spec: {repository: {claimName: null, secretName: "+host+"}}")
		b.settle(p, untilIdle)
		wantCodes(b.t, p, want...)
	}
}
