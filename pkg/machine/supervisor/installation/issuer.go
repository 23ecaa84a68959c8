package installation

import (
	"errors"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
)

// Issuer issues the certificates of the machine's services from the cluster's CA.
type Issuer struct {
	*Installation

	certifying  sync.Mutex                // serialises the writes of certificates
	MetricsCert atomic.Pointer[pki.Store] // the metrics endpoint's certificate, if other machines can reach it
}

// Certify creates the CA, and issues any certificate that is missing, is about to expire, or lacks a host name. The services load new
// certificates automatically.
func (i *Issuer) Certify(now time.Time) error {
	i.certifying.Lock()
	defer i.certifying.Unlock()
	ca, err := pki.ReadCA(i.CoordinatorDir(CADir))
	if errors.Is(err, fs.ErrNotExist) && !i.IsMember() {
		if ca, err = pki.NewCA(i.State.FSID, now); err == nil {
			err = pki.WriteCA(i.CoordinatorDir(CADir), ca)
		}
	}
	if err != nil {
		return err
	}
	wanted := map[string]pki.Identity{
		AdminDir: {Role: pki.Admin, Name: "admin"},
		AgentDir: {Role: pki.Agent, Name: i.State.AgentName()},
	}
	for _, c := range i.Coordinators() {
		wanted[c.Name] = pki.Identity{Role: pki.Coordinator, Name: c.Name}
	}
	key := ""
	issue := func(id pki.Identity, now time.Time) (pki.Pair, error) { return ca.Issue(id, now, pki.Life) }
	if i.IsMember() {
		wanted[AdminDir] = pki.Identity{Role: pki.Admin, Name: i.State.Member}
		wanted[MemberDir] = pki.Identity{Role: pki.Member, Name: i.State.Member}
		if issue, key, err = i.memberIssuer(ca); err != nil {
			return err
		}
	}
	for name, id := range wanted {
		dir := i.CoordinatorDir(name)
		store, err := pki.Open(dir)
		if err == nil && store.Identity() == id && !needsRenewal(store.Expires(), ca, now) && store.Named() &&
			(key == "" || store.KeyHash() == key) {
			continue
		}
		pair, err := issue(id, now)
		if err != nil {
			return err
		}
		trusted, err := pki.Trust(dir, ca.Cert)
		if err != nil {
			return err
		}
		if err := pki.Write(dir, trusted, pair); err != nil {
			return err
		}
	}
	return durable.WriteIfChanged(filepath.Join(i.CoordinatorDir(AdminDir), coordinatorapi.EndpointsFile),
		coordinatorapi.EncodeEndpoints(i.CoordinatorAddresses()), 0o600)
}

// memberIssuer returns the function that issues a member's certificates, all for the same key, and the hash of that key.
func (i *Issuer) memberIssuer(ca pki.Pair) (issue func(pki.Identity, time.Time) (pki.Pair, error), hash string, err error) {
	key, request, err := pki.Request(i.CoordinatorDir(MemberDir))
	if err == nil {
		hash, err = pki.KeyHash(request)
	}
	return func(id pki.Identity, now time.Time) (pki.Pair, error) {
		cert, err := ca.SignRequest(id, request, now)
		return pki.Pair{Cert: cert, Key: key}, err
	}, hash, err
}

// MachineIdentity opens the agent's certificate, which identifies this machine to remote readers of its metrics.
func (i *Issuer) MachineIdentity() (*pki.Store, error) {
	if err := i.Certify(time.Now()); err != nil {
		return nil, err
	}
	store, err := pki.Open(i.CoordinatorDir(AgentDir))
	i.MetricsCert.Store(store)
	return store, err
}
