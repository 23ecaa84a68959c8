package membership

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

const (
	// callHello needs no secret. It returns what the caller needs to verify the server.
	callHello jsonrpc.Method[jsonrpc.None, hello]    = "/v1/hello"
	callCheck jsonrpc.Method[joinRequest, joinOffer] = "/v1/check"
	callJoin  jsonrpc.Method[joinRequest, welcome]   = "/v1/join"
)

type hello struct {
	CA   []byte    `json:"ca"`
	Time time.Time `json:"time"`
}

type joinRequest struct {
	Secret string `json:"secret"`
	// Machine has no ports in the first check. In later calls, the caller listens on all of them.
	Machine roster.Machine `json:"machine"`
	Named   bool           `json:"named,omitempty"` // the user has chosen the machine's name
	OSDs    []string       `json:"osds,omitempty"`  // the UUIDs of the OSDs on the machine's disks
	// ClusterVersion is the newest one that the machine supports. The oldest version sends none.
	ClusterVersion clusterversion.Version `json:"cluster_version,omitempty"`
}

// joinOffer describes the cluster to a machine that may join it. A check does not use up the token.
type joinOffer struct {
	FSID     string         `json:"fsid"`
	Ceph     config.Version `json:"ceph"`
	PortBase int            `json:"port_base"`
	// Listening lists addresses that the new machine must be able to reach, by machine.
	Listening map[string][]string `json:"listening"`
	// Unreachable lists the new machine's ports that the server could not reach.
	Unreachable []int `json:"unreachable,omitempty"`
	// OSDs lists the cluster's OSDs if the request has any.
	OSDs members.Placement `json:"osds"`
	// Returns names the member that the machine was before it was reinstalled.
	Returns string `json:"returns,omitempty"`
}

// welcome has everything that a new member stores.
type welcome struct {
	Roster      json.RawMessage      `json:"roster"`
	CA          pki.Pair             `json:"ca"`
	Keys        map[string]string    `json:"keys"` // Ceph's keys, by entity
	Passphrases installation.KeyFile `json:"passphrases"`
}

// sharedEntities are the Ceph users that all members use.
var sharedEntities = [...]string{config.Admin, config.Provisioner, config.Node}

// Inviter is the cluster's side of a join. The new machine has no certificate yet: it proves that it has a token's secret.
type Inviter struct {
	*installation.Installation
	Access *installation.CephAccess
}

// JoinHandler serves the calls of a machine that joins.
func (iv *Inviter) JoinHandler() http.Handler {
	mux := http.NewServeMux()
	callHello.Handle(mux, func(context.Context, jsonrpc.None) (hello, error) {
		ca, err := pki.ReadCA(iv.CoordinatorDir(installation.CADir))
		return hello{CA: ca.Cert, Time: time.Now()}, err
	})
	callCheck.Handle(mux, iv.checkJoin)
	callJoin.Handle(mux, iv.admit)
	return http.MaxBytesHandler(mux, 64<<10)
}

// checkJoin tries the admission on a copy of the roster. A request without a valid secret causes no other work.
func (iv *Inviter) checkJoin(ctx context.Context, request joinRequest) (joinOffer, error) {
	r, m := iv.Roster(), request.Machine
	a, err := decideAdmission(ctx, r, iv.Access.Connect, request)
	if err != nil {
		iv.Tools.Log.Warn("join refused", logging.KeyError, err)
		return joinOffer{}, err
	}
	installed, err := config.Installed(ctx, iv.Tools.Runner)
	offer := joinOffer{FSID: iv.State.FSID, Ceph: installed, PortBase: iv.Self().Ports.MonitorV2, Listening: map[string][]string{}}
	offer.OSDs = a.placement
	if a.returns {
		offer.Returns = a.request.Machine.Name
		offer.PortBase = r.Machine(offer.Returns).Ports.MonitorV2 // firewalls have these ports open
	}
	if m.Ports == (roster.Ports{}) {
		return offer, err
	}
	var addresses []string
	for _, port := range m.Ports.List() {
		addresses = append(addresses, m.At(port))
	}
	offer.Unreachable = unreachablePorts(ctx, addresses)
	osds, _ := iv.Access.OSDDump(ctx) // without it, fewer ports are checked
	for _, other := range r.Members() {
		if state := iv.Member.StateOf(ctx, other); state.IsUp() && state.Err == nil {
			offer.Listening[other.Name] = listeningAddresses(ctx, r, other, osds)
		}
	}
	return offer, err
}

// listeningAddresses returns the addresses of a machine's daemons, if this machine can reach them.
func listeningAddresses(ctx context.Context, r *roster.Roster, m roster.Machine, osds installation.OSDMap) []string {
	list := []string{m.At(m.Ports.Supervisor)}
	for _, mon := range r.MonitorsOn(m) {
		list = append(list, m.At(mon.V2), m.At(mon.V1))
	}
	for _, c := range r.CoordinatorsOn(m) {
		list = append(list, c.Address)
	}
	for _, osd := range osds.OSDs {
		if installation.IsUp(osd) && osd.Addresses.IP() == m.Address {
			list = append(list, osd.Addresses.List[0].Address)
		}
	}
	closed := unreachablePorts(ctx, list)
	return slices.DeleteFunc(list, func(address string) bool {
		return slices.ContainsFunc(closed, func(port int) bool { return m.At(port) == address })
	})
}

// unreachablePorts returns the ports of the addresses that accept no connection, in ascending order.
func unreachablePorts(ctx context.Context, addresses []string) []int {
	ports := make([]int, len(addresses))
	var dials sync.WaitGroup
	for i, address := range addresses {
		dials.Go(func() {
			conn, err := (&net.Dialer{Timeout: members.PeerTimeout}).DialContext(ctx, "tcp", address)
			if err == nil {
				conn.Close()
			} else if parsed, err := netip.ParseAddrPort(address); err == nil {
				ports[i] = int(parsed.Port())
			}
		})
	}
	dials.Wait()
	slices.Sort(ports)
	return slices.DeleteFunc(slices.Compact(ports), func(port int) bool { return port == 0 })
}

// admit uses up the token, and returns the cluster's secrets.
func (iv *Inviter) admit(ctx context.Context, request joinRequest) (w welcome, err error) {
	a, err := decideAdmission(ctx, iv.Roster(), iv.Access.Connect, request)
	if err != nil {
		return w, err
	}
	if err := a.removeFormerMonitors(ctx, iv.Roster(), iv.Access.Connect); err != nil {
		return w, err
	}
	if w, err = iv.secrets(); err != nil {
		return welcome{}, err
	}
	if err := iv.Member.ChangeRoster(ctx, "admitted machine "+request.Machine.Name, a.apply); err != nil {
		return welcome{}, err
	}
	iv.Tools.Log.Info("admitted a machine", logging.KeyName, request.Machine.Name, "address", request.Machine.Address)
	w.Roster = iv.Roster().Encode()
	return w, nil
}

func (iv *Inviter) secrets() (w welcome, err error) {
	if err := iv.SecretFiles().CheckSettled(); err != nil {
		return w, err
	}
	if w.CA, err = pki.ReadCA(iv.CoordinatorDir(installation.CADir)); err != nil {
		return w, err
	}
	key, err := iv.MonitorsKey()
	if err != nil {
		return w, err
	}
	w.Keys = map[string]string{config.Monitors: key.Reveal()}
	for _, entity := range sharedEntities {
		if key, err = iv.ReadKey(entity); err != nil {
			return w, err
		}
		w.Keys[entity] = key.Reveal()
	}
	w.Passphrases, err = installation.StoredKeys(iv.Dir, iv.State.FSID)
	return w, err
}
