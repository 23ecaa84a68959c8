package operator

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/workloads"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/rpc/coordinatorapi"
)

// renewBefore is how long before its expiry a certificate is renewed. The processes that use the certificate load the new one
// automatically.
const renewBefore = certs.Life / 3

// issuer keeps the certificates that the cluster's CA issues in Secrets.
type issuer struct {
	workloads *workloads.Controller

	mu      sync.Mutex
	checked map[string]time.Time // when each Secret was last verified
}

// ensureCertificates issues the certificates of the coordinators, the CSI services and their clients.
func (c *issuer) ensureCertificates(ctx context.Context, objects pods.Cluster, id identity, monitors []cephd.Monitor) error {
	key, err := daemon.ParseKeyring(id.keyring, daemon.Coordinator)
	if err != nil {
		return fmt.Errorf("read the key of %s: %w", daemon.Coordinator, err)
	}
	for _, m := range monitors {
		more := map[string][]byte{pods.CephKeyFile: []byte(key.Reveal())}
		if err := c.ensureCertificate(ctx, objects, id, certs.Identity{Role: certs.Coordinator, Name: m.ID}, more); err != nil {
			return err
		}
	}
	for _, caller := range []certs.Identity{{Role: certs.Viewer, Name: pods.Prometheus}, {Role: certs.CSI, Name: "metrics"}} {
		if err := c.ensureCertificate(ctx, objects, id, caller, nil); err != nil {
			return err
		}
	}
	more := map[string][]byte{coordinatorapi.EndpointsFile: coordinatorapi.EncodeEndpoints(pods.CoordinatorAddresses(monitors))}
	return c.ensureCertificate(ctx, objects, id, certs.Identity{Role: certs.Admin, Name: "kubernetes"}, more)
}

// ensureCertificate creates or renews the Secret that contains a certificate and additional files.
func (c *issuer) ensureCertificate(
	ctx context.Context, objects pods.Cluster, id identity, caller certs.Identity, more map[string][]byte,
) error {
	secret := objects.Certificate(caller)
	looked := string(objects.Owner.UID) + secret.Name + string(more[coordinatorapi.EndpointsFile])
	if c.isCertFresh(looked) {
		return nil
	}
	var now corev1.Secret
	if err := c.workloads.Get(ctx, client.ObjectKeyFromObject(secret), &now); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read the certificate of %s: %w", caller, err)
	}
	if now.Name != "" && now.Labels[pods.LabelCluster] == "" { // the user provided this Secret
		c.recordCertCheck(looked)
		return nil
	}
	if time.Until(certs.Lasts(now.Data, caller, id.ca.Cert)) > renewBefore {
		secret.Data = maps.Clone(now.Data)
		maps.Copy(secret.Data, more)
		// Compare the owners too: a Secret that is still owned by a deleted cluster of the same name is about to be garbage-collected.
		if equality.Semantic.DeepEqual(secret.Data, now.Data) && equality.Semantic.DeepEqual(secret.OwnerReferences, now.OwnerReferences) {
			c.recordCertCheck(looked)
			return nil
		}
		return c.workloads.ApplyObject(ctx, secret) // keep the existing certificate
	}
	pair, err := id.ca.Issue(caller, time.Now())
	if err != nil {
		return err
	}
	secret.Data = certs.Files(id.ca.Cert, pair)
	maps.Copy(secret.Data, more)
	return c.workloads.ApplyObject(ctx, secret)
}

// certCheckInterval is how often the certificates' Secrets are read. There is one per node.
const certCheckInterval = 10 * time.Minute

func (c *issuer) isCertFresh(secret string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.checked[secret]) < certCheckInterval
}

func (c *issuer) recordCertCheck(secret string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.checked == nil {
		c.checked = map[string]time.Time{}
	}
	c.checked[secret] = time.Now()
}
