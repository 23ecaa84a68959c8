package identity

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// RenewBefore is how long before its expiry a certificate is renewed. The processes that use the certificate load the new one
// automatically.
const RenewBefore = pki.Life / 3

// Issuer keeps the certificates that the cluster's CA issues in Secrets.
type Issuer struct {
	Workloads *workloads.Controller

	mu      sync.Mutex
	checked map[string]certCheck // by Secret
}

// certCheck is the last verification of a Secret.
type certCheck struct {
	at    time.Time
	files map[string][]byte // the additional ones
}

// EnsureAll issues the certificates of the coordinators, the CSI services and their clients.
func (c *Issuer) EnsureAll(ctx context.Context, objects pods.Cluster, id Identity, monitors []daemon.Monitor) error {
	key, err := config.ParseKeyring(id.Keyring, config.Coordinator)
	if err != nil {
		return fmt.Errorf("read the key of %s: %w", config.Coordinator, err)
	}
	for _, m := range monitors {
		more := map[string][]byte{pods.CephKeyFile: []byte(key.Reveal())}
		if err := c.Ensure(ctx, objects, id, pki.Identity{Role: pki.Coordinator, Name: m.ID}, more); err != nil {
			return err
		}
	}
	for _, caller := range []pki.Identity{{Role: pki.Viewer, Name: pods.Prometheus}, {Role: pki.CSI, Name: "metrics"}} {
		if err := c.Ensure(ctx, objects, id, caller, nil); err != nil {
			return err
		}
	}
	more := map[string][]byte{coordinatorapi.EndpointsFile: coordinatorapi.EncodeEndpoints(pods.CoordinatorAddresses(monitors))}
	return c.Ensure(ctx, objects, id, pki.Identity{Role: pki.Admin, Name: "kubernetes"}, more)
}

// Ensure creates or renews the Secret that contains a certificate and additional files.
func (c *Issuer) Ensure(
	ctx context.Context, objects pods.Cluster, id Identity, caller pki.Identity, more map[string][]byte,
) error {
	secret := objects.Certificate(caller)
	looked := string(objects.Owner.UID) + secret.Name
	if c.isCertFresh(looked, more) {
		return nil
	}
	var now corev1.Secret
	if err := c.Workloads.Get(ctx, client.ObjectKeyFromObject(secret), &now); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read the certificate of %s: %w", caller, err)
	}
	if now.Name != "" && now.Labels[pods.LabelCluster] == "" { // the user provided this Secret
		if volumes := string(more[agentapi.VolumesFile]); volumes != "" && volumes != cmp.Or(string(now.Data[agentapi.VolumesFile]), "[]") {
			return workloads.AddToSecret(ctx, c.Workloads, client.ObjectKeyFromObject(secret), map[string]string{agentapi.VolumesFile: volumes})
		}
		c.recordCertCheck(looked, more)
		return nil
	}
	if time.Until(pki.Lasts(now.Data, caller, id.CA.Cert)) > RenewBefore {
		secret.Data = maps.Clone(now.Data)
		maps.Copy(secret.Data, more)
		// Compare the owners too: a Secret that is still owned by a deleted cluster of the same name is about to be garbage-collected.
		if equality.Semantic.DeepEqual(secret.Data, now.Data) && equality.Semantic.DeepEqual(secret.OwnerReferences, now.OwnerReferences) {
			c.recordCertCheck(looked, more)
			return nil
		}
		return c.Workloads.ApplyObject(ctx, secret) // keep the existing certificate
	}
	pair, err := id.CA.Issue(caller, time.Now(), pki.Life)
	if err != nil {
		return err
	}
	secret.Data = pki.Files(id.CA.Cert, pair)
	maps.Copy(secret.Data, more)
	return c.Workloads.ApplyObject(ctx, secret)
}

// certCheckInterval is how often the certificates' Secrets are read. There is one per node.
const certCheckInterval = 10 * time.Minute

func (c *Issuer) isCertFresh(secret string, files map[string][]byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !maps.EqualFunc(c.checked[secret].files, files, bytes.Equal) { // they may change back before the new ones are verified
		delete(c.checked, secret)
	}
	return time.Since(c.checked[secret].at) < certCheckInterval
}

func (c *Issuer) recordCertCheck(secret string, files map[string][]byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.checked == nil {
		c.checked = map[string]certCheck{}
	}
	c.checked[secret] = certCheck{time.Now(), maps.Clone(files)}
}

// Certificate issues a certificate that exists only in memory.
func (id Identity) Certificate(who pki.Identity) (*pki.Store, error) {
	pair, err := id.CA.Issue(who, time.Now(), pki.Life)
	if err != nil {
		return nil, err
	}
	return pki.Hold(id.CA.Cert, pair)
}

// Operator is the operator's identity at the coordinators.
var Operator = pki.Identity{Role: pki.Operator, Name: "kubernetes"}

// DialCoordinators connects to a cluster's coordinators.
func DialCoordinators(id Identity, monitors []daemon.Monitor) (*coordinatorapi.Client, error) {
	store, err := id.Certificate(Operator)
	if err != nil {
		return nil, err
	}
	return coordinatorapi.New(store, pods.CoordinatorAddresses(monitors)), nil
}

// ServerOf parses the certificate and the key of a TLS Secret.
func ServerOf(certificate, key []byte) (pki.Server, error) {
	return pki.ParseServer(slices.Concat(certificate, []byte("\n"), key))
}
