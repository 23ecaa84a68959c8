package supervisor

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/kms/passphrase"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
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
	// OSDs lists the cluster's OSDs if the request has any. It is nil if the server's version cannot take a machine back.
	OSDs members.Placement `json:"osds"`
	// Returns names the member that the machine was before it was reinstalled.
	Returns string `json:"returns,omitempty"`
}

// welcome has everything that a new member stores.
type welcome struct {
	Roster      json.RawMessage   `json:"roster"`
	CA          pki.Pair          `json:"ca"`
	Keys        map[string]string `json:"keys"` // Ceph's keys, by entity
	Passphrases keyFile           `json:"passphrases"`
}

// sharedEntities are the Ceph users that all members use.
var sharedEntities = [...]string{config.Admin, config.Provisioner, config.Node}

// inviter is the cluster's side of a join. The new machine has no certificate yet: it proves that it has a token's secret.
type inviter struct {
	*installation
	access *cephAccess
}

func (iv *inviter) joinHandler() http.Handler {
	mux := http.NewServeMux()
	callHello.Handle(mux, func(context.Context, jsonrpc.None) (hello, error) {
		ca, err := pki.ReadCA(iv.coordinatorDir(caDir))
		return hello{CA: ca.Cert, Time: time.Now()}, err
	})
	callCheck.Handle(mux, iv.checkJoin)
	callJoin.Handle(mux, iv.admit)
	return http.MaxBytesHandler(mux, 64<<10)
}

// checkJoin tries the admission on a copy of the roster. A request without a valid secret causes no other work.
func (iv *inviter) checkJoin(ctx context.Context, request joinRequest) (joinOffer, error) {
	r, m := iv.roster(), request.Machine
	a, err := decideAdmission(ctx, r, iv.access.connect, request)
	if err != nil {
		iv.tools.Log.Warn("join refused", logging.KeyError, err)
		return joinOffer{}, err
	}
	installed, err := config.Installed(ctx, iv.tools.Runner)
	offer := joinOffer{FSID: iv.state.FSID, Ceph: installed, PortBase: iv.self().Ports.MonitorV2, Listening: map[string][]string{}}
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
	osds, _ := iv.access.osdDump(ctx) // without it, fewer ports are checked
	for _, other := range r.Members() {
		if state := iv.member.StateOf(ctx, other); state.IsUp() && state.Err == nil {
			offer.Listening[other.Name] = listeningAddresses(ctx, r, other, osds)
		}
	}
	return offer, err
}

// listeningAddresses returns the addresses of a machine's daemons, if this machine can reach them.
func listeningAddresses(ctx context.Context, r *roster.Roster, m roster.Machine, osds osdMap) []string {
	list := []string{m.At(m.Ports.Supervisor)}
	for _, mon := range r.MonitorsOn(m) {
		list = append(list, m.At(mon.V2), m.At(mon.V1))
	}
	for _, c := range r.CoordinatorsOn(m) {
		list = append(list, c.Address)
	}
	for _, osd := range osds.OSDs {
		if isUp(osd) && osd.Addresses.IP() == m.Address {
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
func (iv *inviter) admit(ctx context.Context, request joinRequest) (w welcome, err error) {
	a, err := decideAdmission(ctx, iv.roster(), iv.access.connect, request)
	if err != nil {
		return w, err
	}
	if err := a.removeFormerMonitors(ctx, iv.roster(), iv.access.connect); err != nil {
		return w, err
	}
	if w, err = iv.secrets(); err != nil {
		return welcome{}, err
	}
	if err := iv.member.ChangeRoster(ctx, "admitted machine "+request.Machine.Name, a.apply); err != nil {
		return welcome{}, err
	}
	iv.tools.Log.Info("admitted a machine", logging.KeyName, request.Machine.Name, "address", request.Machine.Address)
	w.Roster = iv.roster().Encode()
	return w, nil
}

func (iv *inviter) secrets() (w welcome, err error) {
	if err := iv.secretFiles().CheckSettled(); err != nil {
		return w, err
	}
	if w.CA, err = pki.ReadCA(iv.coordinatorDir(caDir)); err != nil {
		return w, err
	}
	key, err := iv.monitorsKey()
	if err != nil {
		return w, err
	}
	w.Keys = map[string]string{config.Monitors: key.Reveal()}
	for _, entity := range sharedEntities {
		if key, err = iv.readKey(entity); err != nil {
			return w, err
		}
		w.Keys[entity] = key.Reveal()
	}
	w.Passphrases, err = storedKeys(iv.dir, iv.state.FSID)
	return w, err
}

// sendPassphrases gives this machine's passphrases to all others. It fails unless every machine has stored them, because a machine with
// an outdated passphrase could not open the volumes afterwards.
func (cc *csiConfig) sendPassphrases(ctx context.Context) error {
	keys, err := storedKeys(cc.dir, cc.state.FSID)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, members.RosterTimeout)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(cc.roster().Machines), func(m roster.Machine) bool {
		return m.Name == cc.state.Member || m.Stage == roster.Removed
	})
	err = members.OnEach(others, func(m roster.Machine) error {
		_, err := callPassphrases.Call(ctx, cc.member.ClientOf(m), keys)
		return err
	})
	if err != nil && !errors.Is(err, fault.Precondition) {
		return fmt.Errorf("every machine must be up for this; start or remove the missing ones, and repeat the command here: %w", err)
	}
	return err
}

func (cc *csiConfig) receivePassphrases(ctx context.Context, keys keyFile) (jsonrpc.None, error) {
	own, err := storedKeys(cc.dir, cc.state.FSID)
	if err == nil && len(own.Passphrase) > 0 && !bytes.Equal(own.Passphrase, keys.Passphrase) &&
		!bytes.Equal(own.Passphrase, keys.OldPassphrase) {
		return jsonrpc.None{}, fault.New(fault.Precondition, "this machine has a newer passphrase, which volumes may need: finish that change "+
			"by repeating `holdfast volume change-passphrase` on %s", cc.state.Member)
	}
	if err := cc.storePassphrases(keys); err != nil {
		return jsonrpc.None{}, err
	}
	return jsonrpc.None{}, cc.writeCSIFiles(ctx)
}

// storePassphrases writes the previous passphrase first, so that a crash never leaves the machine without the one that it had.
func (in *installation) storePassphrases(keys keyFile) error {
	if len(keys.Passphrase) == 0 {
		return fault.New(fault.Invalid, "the other machine sent no passphrase for encrypted volumes")
	}
	if err := os.MkdirAll(filepath.Dir(kmsPath(in.dir)), 0o755); err != nil {
		return fmt.Errorf("make directory: %w", err)
	}
	err := writeSecrets([]secretFile{
		{passphrase.OldPath(in.dir), keys.OldPassphrase}, {passphrase.Path(in.dir), keys.Passphrase}, {kmsPath(in.dir), keys.KMS},
	})
	if err != nil || len(keys.OldPassphrase) > 0 {
		return err
	}
	if err := os.Remove(passphrase.OldPath(in.dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the previous passphrase: %w", err)
	}
	return nil
}
