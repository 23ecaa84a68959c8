package identity_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

var name = operatortest.Name

func TestAClusterThatIsMadeAnewGetsItsCertificatesAgain(t *testing.T) {
	c := operatortest.NewWorkloads(t, operatortest.NewClient(t))
	issuer := &identity.Issuer{Workloads: c}
	id, err := identity.Ensure(t.Context(), c.Client, name, config.Version{Major: 20}, "")
	if err != nil {
		t.Fatal(err)
	}
	identity := pki.Identity{Role: pki.Admin, Name: "kubernetes"}
	var cluster v1alpha1.CephCluster
	if err := c.Get(t.Context(), name, &cluster); err != nil {
		t.Fatal(err)
	}
	owned := func(uid string) *corev1.Secret {
		t.Helper()
		cluster.UID = types.UID(uid)
		objects := operatortest.Objects(&cluster, id.FSID)
		for range 2 { // the second call finds nothing to change
			if err := issuer.Ensure(t.Context(), objects, id, identity, nil); err != nil {
				t.Fatal(err)
			}
		}
		var secret corev1.Secret
		if err := c.Get(t.Context(), client.ObjectKeyFromObject(objects.Certificate(identity)), &secret); err != nil {
			t.Fatalf("after %s: %v", uid, err)
		}
		if len(secret.OwnerReferences) != 1 || secret.OwnerReferences[0].UID != cluster.UID {
			t.Errorf("the owners are %v, want %s", secret.OwnerReferences, uid)
		}
		return &secret
	}
	owned("first")
	// Kubernetes has not yet deleted the first cluster's objects.
	second := owned("second")
	if err := c.Delete(t.Context(), second); err != nil {
		t.Fatal(err)
	}
	owned("third")
}

func TestTheCSIServicesHaveACertificateOfTheClusterUnlessSomebodyMadeOne(t *testing.T) {
	caller := pki.Identity{Role: pki.CSI, Name: "metrics"}
	theirs := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: "holdfast-csi-metrics"}, Data: map[string][]byte{"tls.crt": []byte("x")},
	}
	for _, before := range []*corev1.Secret{nil, theirs} {
		c := operatortest.NewWorkloads(t, operatortest.NewClient(t))
		if before != nil {
			c = operatortest.NewWorkloads(t, operatortest.NewClient(t, before))
		}
		var cluster v1alpha1.CephCluster
		if err := c.Get(t.Context(), name, &cluster); err != nil {
			t.Fatal(err)
		}
		var id identity.Identity
		for range 2 { // the second time with another CA, as when the cluster's keys were deleted
			var err error
			if id, err = identity.Ensure(t.Context(), c.Client, name, config.Version{Major: 20}, ""); err != nil {
				t.Fatal(err)
			}
			if err := (&identity.Issuer{Workloads: c}).EnsureAll(t.Context(), operatortest.Objects(&cluster, id.FSID), id, nil); err != nil {
				t.Fatal(err)
			}
			if err := c.Delete(t.Context(), &corev1.Secret{
				ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: pods.IdentityName(name.Name)},
			}); err != nil {
				t.Fatal(err)
			}
		}
		var secret corev1.Secret
		if err := c.Get(t.Context(), client.ObjectKeyFromObject(theirs), &secret); err != nil {
			t.Fatal(err)
		}
		if lasts := pki.Lasts(secret.Data, caller, id.CA.Cert); lasts.IsZero() != (before != nil) ||
			before != nil && string(secret.Data["tls.crt"]) != "x" {
			t.Errorf("with a Secret before %t the certificate lasts until %v", before != nil, lasts)
		}
	}
}
