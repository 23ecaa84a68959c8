package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/internal/certificates/tlscert"
	"github.com/holdfast-storage/holdfast/pkg/internal/text/shell"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/obs/codes"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
)

// certificateChecks returns a check for each certificate in a user's Secret that is overdue for renewal.
func (c *clusterReconciler) certificateChecks(ctx context.Context, cluster *v1alpha1.CephCluster) []localapi.Check {
	checks := c.gatewayCertificateChecks(ctx, cluster.Namespace, time.Now())
	if d, name := cluster.Spec.Dashboard, cluster.Spec.UI.CertificateSecretName; d != nil && d.Enabled && name != "" {
		secret := client.ObjectKey{Namespace: cluster.Namespace, Name: name}
		checks = append(checks, c.secretExpiryChecks(ctx, secret, "the web page", time.Now())...)
	}
	return checks
}

// gatewayCertificateChecks returns a check for each object store whose sslCertificateRef is overdue for renewal.
func (c *clusterReconciler) gatewayCertificateChecks(ctx context.Context, namespace string, now time.Time) (checks []localapi.Check) {
	var stores v1alpha1.CephObjectStoreList
	if err := c.List(ctx, &stores, client.InNamespace(namespace)); err != nil {
		c.Log.Error("cannot list the object stores", obs.KeyError, err)
	}
	slices.SortFunc(stores.Items, func(a, b v1alpha1.CephObjectStore) int { return strings.Compare(a.Name, b.Name) })
	for _, store := range stores.Items {
		if name := store.Spec.Gateway.SSLCertificateRef; name != "" {
			secret := client.ObjectKey{Namespace: namespace, Name: name}
			checks = append(checks, c.secretExpiryChecks(ctx, secret, "the object store "+store.Name, now)...)
		}
	}
	return checks
}

// secretExpiryChecks returns a check if the certificate in a user's TLS Secret is overdue for renewal. A missing or invalid Secret is
// reported by the condition of the resource that names it.
func (c *clusterReconciler) secretExpiryChecks(ctx context.Context, name client.ObjectKey, user string, now time.Time) []localapi.Check {
	var secret corev1.Secret
	if c.Get(ctx, name, &secret) != nil {
		return nil
	}
	pair, err := tlscert.Parse(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey])
	if err != nil || now.Before(tlscert.WarnAt(pair.Leaf)) {
		return nil
	}
	return []localapi.Check{{
		Code: string(codes.CertificateExpires), Severity: localapi.HealthWarn,
		Message: fmt.Sprintf("the certificate of %s (Secret %s) %s", user, name.Name, tlscert.DescribeExpiry(pair.Leaf, now)),
		Action: fmt.Sprintf("renew the certificate in the Secret %s; with cert-manager, `kubectl -n %s describe certificates` shows the cause",
			name.Name, shell.Quote(name.Namespace)),
	}}
}
