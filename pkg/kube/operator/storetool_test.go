package operator

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/objectbucket"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
)

// boundClaim creates a claim and its bucket.
func (b *realBed) boundClaim(t *testing.T, name string) *objectbucket.ObjectBucketClaim {
	t.Helper()
	claim := &objectbucket.ObjectBucketClaim{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name}, Spec: objectbucket.ObjectBucketClaimSpec{
			StorageClassName: "buckets", BucketName: name,
		},
	}
	if err := b.resources.EnsureBucketClaim(t.Context(), b.site, claim); err != nil {
		t.Fatal(err)
	}
	return claim
}

func (b *realBed) testGarbage(t *testing.T, store *v1alpha1.CephObjectStore) {
	store.Spec.Gateway.Instances = 1
	counts := func(want int) {
		t.Helper()
		waits := b.resources.EnsureObjectStore(t.Context(), b.site, store)
		if got := store.Status.Garbage; got == nil {
			t.Fatalf("the garbage is not counted; the store waits for: %v", waits)
		} else if *got != want {
			t.Errorf("the garbage has %d RADOS objects, want %d", *got, want)
		}
	}
	file := filepath.Join(t.TempDir(), "film")
	if err := os.WriteFile(file, make([]byte, 12<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	b.boundClaim(t, "films")
	b.gatewayTool(t, "object", "put", "--bucket", "films", "--object", "film", "--infile", file)
	b.gatewayTool(t, "object", "rm", "--bucket", "films", "--object", "film")
	counts(2) // the first 4 MiB are freed at once
	b.gatewayTool(t, "gc", "process", "--include-all")
	counts(0)
	t.Setenv("PATH", t.TempDir())
	if err := b.resources.EnsureObjectStore(t.Context(), b.site, store); err != nil || store.Status.Garbage != nil {
		t.Errorf("without Ceph's tool: %v, %v", store.Status.Garbage, err)
	}
}

func (b *realBed) testKeysEndWithoutGateways(t *testing.T, store *v1alpha1.CephObjectStore) {
	userOf := func(name, store string) *v1alpha1.CephObjectStoreUser {
		return &v1alpha1.CephObjectStoreUser{ObjectMeta: metaOf(name), Spec: v1alpha1.CephObjectStoreUserSpec{Store: store}}
	}
	user, claim, other := userOf("bob", store.Name), b.boundClaim(t, "letters"), b.boundClaim(t, "bills")
	if err := errors.Join(b.resources.EnsureObjectStoreUser(t.Context(), b.site, user), b.Delete(t.Context(), store),
		b.resources.FinalizeBucketClaim(t.Context(), b.site, claim)); err != nil {
		t.Fatal(err)
	}
	for _, u := range []*v1alpha1.CephObjectStoreUser{user, userOf("never-made", store.Name), userOf("bob", "never-made")} {
		if err := b.resources.FinalizeObjectStoreUser(t.Context(), b.site, u); err != nil {
			t.Errorf("user %s of store %s: %v", u.Name, u.Spec.Store, err)
		}
	}
	for name, want := range map[string]int{user.Name: 0, resources.OwnerOf(claim): 0, resources.OwnerOf(other): 1} {
		if n := strings.Count(b.gatewayTool(t, "user", "info", "--uid", name), `"access_key"`); n != want {
			t.Errorf("%s has %d keys, want %d", name, n, want)
		}
	}
	if list := b.gatewayTool(t, "bucket", "list"); !strings.Contains(list, "letters") {
		t.Errorf("the claim's bucket is gone: %s", list)
	}
}
