package supervisor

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

// issuer issues the certificates of the machine's services from the cluster's CA.
type issuer struct {
	*installation

	certifying  sync.Mutex                // serialises the writes of certificates
	metricsCert atomic.Pointer[pki.Store] // the metrics endpoint's certificate, if other machines can reach it
}

// certify creates the CA, and issues any certificate that is missing, is about to expire, or lacks a host name. The services load new
// certificates automatically.
func (i *issuer) certify(now time.Time) error {
	i.certifying.Lock()
	defer i.certifying.Unlock()
	ca, err := pki.ReadCA(i.coordinatorDir(caDir))
	if errors.Is(err, fs.ErrNotExist) && !i.isMember() {
		if ca, err = pki.NewCA(i.state.FSID, now); err == nil {
			err = pki.WriteCA(i.coordinatorDir(caDir), ca)
		}
	}
	if err != nil {
		return err
	}
	wanted := map[string]pki.Identity{
		adminDir: {Role: pki.Admin, Name: "admin"},
		agentDir: {Role: pki.Agent, Name: i.state.agentName()},
	}
	for _, c := range i.coordinators() {
		wanted[c.Name] = pki.Identity{Role: pki.Coordinator, Name: c.Name}
	}
	key := ""
	issue := func(id pki.Identity, now time.Time) (pki.Pair, error) { return ca.Issue(id, now, pki.Life) }
	if i.isMember() {
		wanted[adminDir] = pki.Identity{Role: pki.Admin, Name: i.state.Member}
		wanted[memberDir] = pki.Identity{Role: pki.Member, Name: i.state.Member}
		if issue, key, err = i.memberIssuer(ca); err != nil {
			return err
		}
	}
	for name, id := range wanted {
		dir := i.coordinatorDir(name)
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
	return durable.WriteIfChanged(filepath.Join(i.coordinatorDir(adminDir), coordinatorapi.EndpointsFile),
		coordinatorapi.EncodeEndpoints(i.coordinatorAddresses()), 0o600)
}

// memberIssuer returns the function that issues a member's certificates, all for the same key, and the hash of that key.
func (i *issuer) memberIssuer(ca pki.Pair) (issue func(pki.Identity, time.Time) (pki.Pair, error), hash string, err error) {
	key, request, err := pki.Request(i.coordinatorDir(memberDir))
	if err == nil {
		hash, err = pki.KeyHash(request)
	}
	return func(id pki.Identity, now time.Time) (pki.Pair, error) {
		cert, err := ca.SignRequest(id, request, now)
		return pki.Pair{Cert: cert, Key: key}, err
	}, hash, err
}

// machineIdentity opens the agent's certificate, which identifies this machine to remote readers of its metrics.
func (i *issuer) machineIdentity() (*pki.Store, error) {
	if err := i.certify(time.Now()); err != nil {
		return nil, err
	}
	store, err := pki.Open(i.coordinatorDir(agentDir))
	i.metricsCert.Store(store)
	return store, err
}
