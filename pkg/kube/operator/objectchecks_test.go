package operator

import (
	"context"
	"testing"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/backups"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/shares"
)

// failingReads cannot read Secrets, Shares or VolumeProtections while err is set. The operator's cache has the object stores.
type failingReads struct {
	client.Client
	err error
}

func (f *failingReads) Get(ctx context.Context, key client.ObjectKey, object client.Object, options ...client.GetOption) error {
	if f.err != nil {
		return f.err
	}
	return f.Client.Get(ctx, key, object, options...)
}

func (f *failingReads) List(ctx context.Context, list client.ObjectList, options ...client.ListOption) error {
	if _, isCached := list.(*v1alpha1.CephObjectStoreList); f.err != nil && !isCached {
		return f.err
	}
	return f.Client.List(ctx, list, options...)
}

func TestAFailedReadOfKubernetesObjectsClearsNoHealthCheck(t *testing.T) {
	store := &v1alpha1.CephObjectStore{ObjectMeta: metaOf("objects")}
	store.Spec.Gateway.SSLCertificateRef = "s3-tls"
	c := bed(t, store)
	cluster, api := operatortest.Cluster(t, c), &failingReads{
		Client: clientOf(c).Client, err: apierrors.NewServiceUnavailable("etcd has no leader"),
	}
	clientOf(c).Client, c.backups, c.shares = api, &backups.Controller{Client: api}, &shares.Controller{API: api}
	want := []codes.Code{codes.CertificateExpires, codes.BackupFailed, codes.SnapshotFailed, codes.MirrorLate, codes.ShareDown}
	for _, code := range append([]codes.Code{codes.MDSDown}, want...) {
		cluster.Status.Checks = append(cluster.Status.Checks, v1alpha1.StatusCheck{Code: string(code)})
	}

	var status v1alpha1.CephClusterStatus
	var got []codes.Code
	for _, check := range c.objectChecks(t.Context(), cluster, &status) {
		got = append(got, codes.Code(check.Code))
	}
	if diff := cmp.Diff(want, got); diff != "" || len(status.Warnings) != 7 {
		t.Errorf("while the reads fail, the warnings are %q, and the checks differ:\n%s", status.Warnings, diff)
	}

	api.err = nil
	if checks := c.objectChecks(t.Context(), cluster, &status); len(checks) > 0 || len(status.Warnings) > 0 {
		t.Errorf("once the objects can be read and have no problems, the checks are %+v and the warnings %q", checks, status.Warnings)
	}
}
