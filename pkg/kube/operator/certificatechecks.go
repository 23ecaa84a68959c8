package operator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/tlscert"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

//holdfast:checks kubernetes

// certificateChecks returns a check for each certificate in a user's Secret that is overdue for renewal.
func (c *clusterReconciler) certificateChecks(ctx context.Context, cluster *v1alpha1.CephCluster) ([]health.Check, error) {
	var stores v1alpha1.CephObjectStoreList
	if err := c.List(ctx, &stores, client.InNamespace(cluster.Namespace)); err != nil {
		return nil, fmt.Errorf("list the object stores: %w", err)
	}
	secrets := map[string]string{} // by their users
	for _, store := range stores.Items {
		secrets["the object store "+store.Name] = store.Spec.Gateway.SSLCertificateRef
	}
	if d := cluster.Spec.Dashboard; d != nil && d.Enabled {
		secrets["the web page"] = cluster.Spec.UI.CertificateSecretName
	}
	var checks []health.Check
	for _, user := range slices.Sorted(maps.Keys(secrets)) {
		if secrets[user] == "" {
			continue
		}
		var secret corev1.Secret
		if err := c.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: secrets[user]}, &secret); client.IgnoreNotFound(err) != nil {
			return nil, fmt.Errorf("read the Secret %s: %w", secrets[user], err)
		}
		checks = append(checks, secretExpiryChecks(&secret, user, time.Now())...)
	}
	return checks, nil
}

// secretExpiryChecks returns a check if the certificate in a user's TLS Secret is overdue for renewal. A missing or invalid Secret is
// reported by the condition of the resource that names it.
func secretExpiryChecks(secret *corev1.Secret, user string, now time.Time) []health.Check {
	pair, err := tlscert.Parse(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey])
	if err != nil || now.Before(tlscert.WarnAt(pair.Leaf)) {
		return nil
	}
	return []health.Check{{
		Code: string(codes.CertificateExpires), Severity: health.Warn, Subjects: []string{"Secret " + secret.Name},
		Message: fmt.Sprintf("the certificate of %s (Secret %s) %s", user, secret.Name, tlscert.DescribeExpiry(pair.Leaf, now)),
		Action: fmt.Sprintf("renew the certificate in the Secret %s; with cert-manager, `kubectl -n %s describe certificates` shows the cause",
			secret.Name, shell.Quote(secret.Namespace)),
	}}
}
