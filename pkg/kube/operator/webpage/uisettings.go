package webpage

import (
	"cmp"
	"context"
	"encoding/pem"
	"fmt"
	"maps"
	"math"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// uiSettings are the valid settings of the web page. TLSSecret is "" if the cluster's CA must issue the certificate.
type uiSettings struct {
	pods.UI

	publicURL string // spec.ui.url
}

// uiSettings returns the settings that are in effect, and a warning for each setting that is not. An invalid setting never stops the page.
func (c *Controller) uiSettings(ctx context.Context, cluster *v1alpha1.CephCluster) (uiSettings, []string, error) {
	// The API server stores Rook's fields of spec.dashboard, but the Go type has only the field "enabled".
	var whole unstructured.Unstructured
	whole.SetGroupVersionKind(v1alpha1.Version.WithKind("CephCluster"))
	if err := c.Get(ctx, client.ObjectKeyFromObject(cluster), &whole); err != nil {
		return uiSettings{}, nil, fmt.Errorf("read the CephCluster: %w", err)
	}
	rook, _, _ := unstructured.NestedMap(whole.Object, "spec", "dashboard") // the schema guarantees that this is an object
	s, warnings := parseUISettings(cluster, rook)
	name := cluster.Spec.UI.CertificateSecretName
	if name == "" {
		return s, warnings, nil
	}
	var secret corev1.Secret
	err := c.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: name}, &secret)
	if client.IgnoreNotFound(err) != nil {
		return s, nil, fmt.Errorf("read the Secret %s: %w", name, err)
	}
	const meanwhile = "; until then the web page uses a certificate from the cluster's CA"
	prefix := "spec.ui.certificateSecretName: the Secret " + name
	switch server, invalid := identity.ServerOf(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey]); {
	case apierrors.IsNotFound(err):
		warnings = append(warnings, prefix+" does not exist: create it in the namespace "+cluster.Namespace+meanwhile)
	case invalid != nil:
		warnings = append(warnings, prefix+" has no matching tls.crt and tls.key: correct it"+meanwhile)
	default:
		s.TLSSecret = name
		if expires := server.Lasts(nil, nil); time.Now().After(expires) {
			warnings = append(warnings, prefix+" has a certificate that expired on "+expires.Format(time.DateOnly)+": renew it")
		}
	}
	return s, warnings, nil
}

func parseUISettings(cluster *v1alpha1.CephCluster, rook map[string]any) (s uiSettings, warnings []string) {
	spec := cluster.Spec.UI
	public, _, err := model.ParseExposure(spec.URL, nil)
	if err != nil {
		warnings = append(warnings, "spec.ui.url is ignored: "+err.Error())
	} else if public != nil {
		s.URL, s.publicURL = public.String(), public.String()
	}
	if _, _, err := model.ParseExposure("", spec.TrustedProxies); err != nil {
		warnings = append(warnings, "spec.ui.trustedProxies is ignored: "+err.Error())
	} else {
		s.Proxies = spec.TrustedProxies
	}
	for _, field := range slices.Sorted(maps.Keys(rook)) {
		why := ""
		switch value := rook[field]; field {
		case "enabled":
		case "ssl":
			if on, _ := value.(bool); !on {
				why = "the web page's Service always uses TLS: make your Ingress connect with HTTPS"
			}
		case "port":
			if port, ok := value.(int64); ok && port >= 0 && port <= math.MaxUint16 {
				s.Port = int32(port)
			} else {
				why = "want a number from 1 to 65535"
			}
		case "urlPrefix":
			why = s.usePrefix(cluster, fmt.Sprint(value), public)
		default:
			why = "Holdfast's web page has no such setting: leave it out"
		}
		if why != "" {
			warnings = append(warnings, "spec.dashboard."+field+" is ignored: "+why)
		}
	}
	return s, warnings
}

// usePrefix serves the page below a path, or returns why it cannot. The field "port" sorts first, so it has already been read.
func (s *uiSettings) usePrefix(cluster *v1alpha1.CephCluster, prefix string, public *url.URL) (whyNot string) {
	inside, _, err := model.ParseExposure(fmt.Sprintf("https://%s.%s.svc:%d/%s",
		model.DeploymentName(cluster.Name), cluster.Namespace, cmp.Or(s.Port, model.PodPort), strings.Trim(prefix, "/")), nil)
	switch {
	case err != nil:
		return "want a path such as /storage"
	case inside.Path == "/":
	case public == nil:
		s.URL = inside.String()
	case public.Path != inside.Path:
		return "spec.ui.url has the path " + public.Path + ", which differs from this prefix: leave the prefix out"
	}
	return ""
}

// ensureUICertificate issues or renews the page's certificate from the cluster's CA. It returns the Secret's name and the fingerprint.
func (c *Controller) ensureUICertificate(
	ctx context.Context, secrets pods.Cluster, id identity.Identity, s uiSettings,
) (name, fingerprint string, err error) {
	service := model.DeploymentName(secrets.Name)
	host := service + "." + secrets.Namespace
	names := []string{host + ".svc", host + ".svc.cluster.local", host, service, "localhost"}
	addresses := []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}
	if public, _, _ := model.ParseExposure(s.publicURL, nil); public != nil {
		if ip := net.ParseIP(public.Hostname()); ip != nil {
			addresses = append(addresses, ip)
		} else {
			names = append(names, public.Hostname())
		}
	}
	name = service + "-own-tls" // avoid NAME-ui-tls, which users are likely to choose for their own Secret
	data, err := c.readUISecret(ctx, secrets, name)
	if err != nil {
		return "", "", err
	}
	if now, err := identity.ServerOf(data[corev1.TLSCertKey], data[corev1.TLSPrivateKeyKey]); err != nil ||
		time.Until(now.Lasts(names, addresses)) < pki.ServerLife/3 {
		pair, err := id.CA.IssueServer(names, addresses, time.Now())
		if err != nil {
			return "", "", err
		}
		data = pki.Files(id.CA.Cert, pair)
		if err := c.Workloads.ApplyObject(ctx, secrets.UISecret(name, data)); err != nil {
			return "", "", err
		}
	}
	leaf, _ := pem.Decode(data[corev1.TLSCertKey]) // the certificate was parsed or issued above
	return name, model.Fingerprint(leaf.Bytes), nil
}
