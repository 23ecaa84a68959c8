package backups

import (
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/objectbucket"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/backupjob"
)

// playBuckets binds the ObjectBucketClaims of the class buckets.
func (b *bed) playBuckets() {
	var list objectbucket.ObjectBucketClaimList
	b.list(&list)
	for _, claim := range list.Items {
		if claim.Spec.StorageClassName == "buckets" {
			claim.Status.Phase, claim.Status.BucketName = objectbucket.Bound, "real-name"
			claim.Status.Written = "sum" + strings.TrimPrefix(claim.AccessName(), claim.Name)
			must(b.t, b.admin.Status().Update(b.t.Context(), &claim))
		}
	}
}

func testBucketBackup(b *bed) {
	b.claim("data", rbdClass)
	for name, class := range map[string]string{"data": "buckets", "foreign": "other"} {
		b.create(`{apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucketClaim, metadata: {name: %s},
spec: {storageClassName: %s, additionalConfig: {maxSize: 1Ki}}}`, name, class)
	}
	b.playBuckets()
	p := b.protect(daily + ", snapshots: {daily: 1}, bucketSelector: {}")
	b.settleWithKills(p)
	b.wantReady(p.Status.Conditions, v1alpha1.ReasonWorks, "")
	var saved []string
	for _, r := range b.ran {
		if v := r.Backup.Volume; r.Action == backupjob.Backup {
			saved = append(saved, strings.TrimSpace(v.Subject()+" "+r.BucketAccess+" "+v.Parameters["maxSize"]))
		}
	}
	if strings.Join(saved, ", ") != "volume data, bucket data data 1024" || p.Status.Claims[1].Bucket != "real-name" {
		b.t.Errorf("saved %q; the claims are %+v", saved, p.Status.Claims)
	}
}

func testBucketRestore(b *bed) {
	b.create(`{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: buckets}, provisioner: holdfast.io/bucket}`)
	b.claim("data", rbdClass) // it has the name, but is not in the way
	var claim objectbucket.ObjectBucketClaim
	read := func() {
		must(b.t, b.admin.Get(b.t.Context(), client.ObjectKey{Namespace: b.namespace, Name: "data"}, &claim))
	}
	fails := true
	b.program = func(request backupjob.Request) (string, int32) {
		report := backupjob.Report{
			Done: true, ID: "0123456789", Time: time.Unix(1e9, 0), Volume: "data", Bucket: &backupjob.FoundBucket{Name: "fixed", MaxSize: 1024},
		}
		if request.Action == backupjob.Restore && request.BucketAccess == "data" {
			b.t.Error("applications have the Secret before the bucket is complete")
		}
		if request.Action == backupjob.Restore && fails {
			return message(backupjob.Report{Message: "the gateway is down"}), 1
		}
		return message(report), 0
	}
	r := b.restore("buckets")
	b.settleWithKills(r)
	b.wantReady(r.Status.Conditions, v1alpha1.ReasonRestoreFailed, "the gateway is down")
	read()
	if claim.AccessName() == "data" || len(claim.Spec.AdditionalConfig) > 0 {
		b.t.Errorf("the incomplete claim is %+v", claim)
	}
	must(b.t, b.admin.Delete(b.t.Context(), r))
	r, fails = b.restore("buckets"), false
	b.settleWithKills(r)
	b.wantReady(r.Status.Conditions, v1alpha1.ReasonRestored, "01234567")
	b.wantNothingTemporary()
	read()
	if claim.AccessName() != "data" || claim.Spec.BucketName != "fixed" || claim.Spec.AdditionalConfig["maxSize"] != "1024" {
		b.t.Errorf("the restored claim is %+v", claim)
	}
	must(b.t, b.admin.Delete(b.t.Context(), r))
	r = b.restore("buckets")
	b.settle(r, 3)
	b.wantReady(r.Status.Conditions, v1alpha1.ReasonClaimExists, "")
}
