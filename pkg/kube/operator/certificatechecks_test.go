package operator

import (
	"bytes"
	"maps"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/pki/pkitest"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

func TestAnOverdueSecretIsReportedAndItsRenewalReplacesTheGateways(t *testing.T) {
	const day = 24 * time.Hour
	store, secret := &v1alpha1.CephObjectStore{ObjectMeta: metaOf("objects")}, &corev1.Secret{ObjectMeta: metaOf("s3-tls")}
	store.Spec.Gateway.SSLCertificateRef = secret.Name
	c := bed(t, store, secret)
	var templates []map[string]string
	for _, left := range []time.Duration{10 * day, 89 * day} {
		cert, key := pkitest.SelfSigned(t, "s3.example.org", left-90*day, left)
		secret.Data = map[string][]byte{corev1.TLSCertKey: cert, corev1.TLSPrivateKeyKey: key}
		if err := c.Update(t.Context(), secret); err != nil {
			t.Fatal(err)
		}
		var status v1alpha1.CephClusterStatus
		cluster := operatortest.Cluster(t, c)
		checks := c.objectChecks(t.Context(), cluster, &status)
		setHealthStatus(&status, cluster, evaluateHealth(cluster, observe.Observation{}, nil, checks...))
		warns := slices.ContainsFunc(status.Checks, func(c v1alpha1.StatusCheck) bool { return c.Code == string(codes.CertificateExpires) })
		if warns != (left < 14*day) {
			t.Errorf("with %s left: %+v", left, status.Checks)
		}
		served, _, err := c.resources.CertifyGateways(t.Context(), nil, store)
		if err != nil || !bytes.Equal(served, cert) {
			t.Fatalf("the gateways do not get the Secret's certificate: %v", err)
		}
		templates = append(templates, pods.Cluster{}.Gateways(pods.Gateways{Store: store.Name, Certificate: served}).Spec.Template.Annotations)
	}
	if maps.Equal(templates[0], templates[1]) {
		t.Error("the renewal does not change the pod template")
	}
}
