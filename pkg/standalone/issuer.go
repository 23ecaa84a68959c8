package standalone

import (
	"errors"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/durable"
	"github.com/holdfast-storage/holdfast/pkg/rpc/coordinatorapi"
)

// issuer issues the certificates of the machine's services from the cluster's CA.
type issuer struct {
	*installation

	certifying  sync.Mutex                  // serialises the writes of certificates
	metricsCert atomic.Pointer[certs.Store] // the metrics endpoint's certificate, if other machines can reach it
}

// certify creates the CA, and issues any certificate that is missing, is about to expire, or lacks a host name. The services load new
// certificates automatically.
func (i *issuer) certify(now time.Time) error {
	i.certifying.Lock()
	defer i.certifying.Unlock()
	ca, err := certs.ReadCA(i.coordinatorDir(caDir))
	if errors.Is(err, fs.ErrNotExist) && !i.isMember() {
		if ca, err = certs.NewCA(i.state.FSID, now); err == nil {
			err = certs.WriteCA(i.coordinatorDir(caDir), ca)
		}
	}
	if err != nil {
		return err
	}
	wanted := map[string]certs.Identity{
		adminDir: {Role: certs.Admin, Name: "admin"},
		agentDir: {Role: certs.Agent, Name: i.state.agentName()},
	}
	for _, c := range i.coordinators() {
		wanted[c.Name] = certs.Identity{Role: certs.Coordinator, Name: c.Name}
	}
	key := ""
	issue := func(id certs.Identity, now time.Time) (certs.Pair, error) { return ca.Issue(id, now, certs.Life) }
	if i.isMember() {
		wanted[adminDir] = certs.Identity{Role: certs.Admin, Name: i.state.Member}
		wanted[memberDir] = certs.Identity{Role: certs.Member, Name: i.state.Member}
		if issue, key, err = i.memberIssuer(ca); err != nil {
			return err
		}
	}
	for name, id := range wanted {
		dir := i.coordinatorDir(name)
		store, err := certs.Open(dir)
		if err == nil && store.Identity() == id && !needsRenewal(store.Expires(), ca, now) && store.Named() &&
			(key == "" || store.KeyHash() == key) {
			continue
		}
		pair, err := issue(id, now)
		if err != nil {
			return err
		}
		trusted, err := certs.Trust(dir, ca.Cert)
		if err != nil {
			return err
		}
		if err := certs.Write(dir, trusted, pair); err != nil {
			return err
		}
	}
	return durable.WriteIfChanged(filepath.Join(i.coordinatorDir(adminDir), coordinatorapi.EndpointsFile),
		coordinatorapi.EncodeEndpoints(i.coordinatorAddresses()), 0o600)
}

// memberIssuer returns the function that issues a member's certificates, all for the same key, and the hash of that key.
func (i *issuer) memberIssuer(ca certs.Pair) (issue func(certs.Identity, time.Time) (certs.Pair, error), hash string, err error) {
	key, request, err := certs.Request(i.coordinatorDir(memberDir))
	if err == nil {
		hash, err = certs.KeyHash(request)
	}
	return func(id certs.Identity, now time.Time) (certs.Pair, error) {
		cert, err := ca.SignRequest(id, request, now)
		return certs.Pair{Cert: cert, Key: key}, err
	}, hash, err
}

// machineIdentity opens the agent's certificate, which identifies this machine to remote readers of its metrics.
func (i *issuer) machineIdentity() (*certs.Store, error) {
	if err := i.certify(time.Now()); err != nil {
		return nil, err
	}
	store, err := certs.Open(i.coordinatorDir(agentDir))
	i.metricsCert.Store(store)
	return store, err
}
