package standalone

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

	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/passphrase"
	"github.com/holdfast-storage/holdfast/pkg/internal/peer"
	"github.com/holdfast-storage/holdfast/pkg/internal/roster"
	"github.com/holdfast-storage/holdfast/pkg/internal/supervisor/members"
	"github.com/holdfast-storage/holdfast/pkg/obs"
)

// This file has the cluster's side of a join. The new machine has no certificate yet: it proves that it has a token's secret.

const (
	// callHello needs no secret. It returns what the caller needs to verify the server.
	callHello peer.Method[peer.None, hello]       = "/v1/hello"
	callCheck peer.Method[joinRequest, joinOffer] = "/v1/check"
	callJoin  peer.Method[joinRequest, welcome]   = "/v1/join"
)

const maxInvitation = 7 * 24 * time.Hour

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
	Ceph     daemon.Version `json:"ceph"`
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
	CA          certs.Pair        `json:"ca"`
	Keys        map[string]string `json:"keys"` // Ceph's keys, by entity
	Passphrases keyFile           `json:"passphrases"`
}

// sharedEntities are the Ceph users that all members use.
var sharedEntities = [...]string{daemon.Admin, daemon.Provisioner, daemon.Node}

func (s *Supervisor) invite(ctx context.Context, request machineapi.InviteRequest) (machineapi.Invitation, error) {
	if request.Valid <= 0 || request.Valid > maxInvitation {
		return machineapi.Invitation{}, fault.New(fault.Invalid, "a token can be valid for up to %s, not for %s", maxInvitation, request.Valid)
	}
	ca, err := certs.ReadCA(s.coordinatorDir(caDir))
	if err != nil {
		return machineapi.Invitation{}, err
	}
	me := s.self()
	address, err := netip.ParseAddrPort(me.At(me.Ports.Supervisor))
	if err != nil {
		return machineapi.Invitation{}, fmt.Errorf("read this machine's address: %w", err)
	}
	token, err := roster.NewToken(address, ca.Cert)
	if err != nil {
		return machineapi.Invitation{}, err
	}
	var expires time.Time
	err = s.changeRoster(ctx, "invited a machine", func(r *roster.Roster) error {
		expires = time.Now().Add(request.Valid)
		r.Invite(token, time.Now(), expires)
		return nil
	})
	return machineapi.Invitation{Token: token.Reveal(), Expires: expires.UTC().Truncate(time.Second), Address: address.String()}, err
}

func (s *Supervisor) joinHandler() http.Handler {
	mux := http.NewServeMux()
	callHello.Handle(mux, func(context.Context, peer.None) (hello, error) {
		ca, err := certs.ReadCA(s.coordinatorDir(caDir))
		return hello{CA: ca.Cert, Time: time.Now()}, err
	})
	callCheck.Handle(mux, s.checkJoin)
	callJoin.Handle(mux, s.admit)
	return http.MaxBytesHandler(mux, 64<<10)
}

// checkJoin tries the admission on a copy of the roster. A request without a valid secret causes no other work.
func (s *Supervisor) checkJoin(ctx context.Context, request joinRequest) (joinOffer, error) {
	r, m := s.roster(), request.Machine
	a, err := decideAdmission(ctx, r, s.connect, request)
	if err != nil {
		s.tools.Log.Warn("join refused", obs.KeyError, err)
		return joinOffer{}, err
	}
	installed, err := daemon.Installed(ctx, s.tools.Runner)
	offer := joinOffer{FSID: s.state.FSID, Ceph: installed, PortBase: s.self().Ports.MonitorV2, Listening: map[string][]string{}}
	if offer.OSDs = a.placement; a.returns {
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
	osds, _ := s.osdDump(ctx) // without it, fewer ports are checked
	for _, other := range r.Members() {
		if state := s.stateOf(ctx, other); state.up() && state.err == nil {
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
			conn, err := (&net.Dialer{Timeout: peerTimeout}).DialContext(ctx, "tcp", address)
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
func (s *Supervisor) admit(ctx context.Context, request joinRequest) (w welcome, err error) {
	a, err := decideAdmission(ctx, s.roster(), s.connect, request)
	if err != nil {
		return w, err
	}
	if err := a.removeFormerMonitors(ctx, s.roster(), s.connect); err != nil {
		return w, err
	}
	if w, err = s.secrets(); err != nil {
		return welcome{}, err
	}
	if err := s.changeRoster(ctx, "admitted machine "+request.Machine.Name, a.apply); err != nil {
		return welcome{}, err
	}
	s.tools.Log.Info("admitted a machine", obs.KeyName, request.Machine.Name, "address", request.Machine.Address)
	w.Roster = s.roster().Encode()
	return w, nil
}

func (s *Supervisor) secrets() (w welcome, err error) {
	if w.CA, err = certs.ReadCA(s.coordinatorDir(caDir)); err != nil {
		return w, err
	}
	key, err := s.monitorsKey()
	if err != nil {
		return w, err
	}
	w.Keys = map[string]string{daemon.Monitors: key.Reveal()}
	for _, entity := range sharedEntities {
		if key, err = s.readKey(entity); err != nil {
			return w, err
		}
		w.Keys[entity] = key.Reveal()
	}
	w.Passphrases, err = storedKeys(s.dir, s.state.FSID)
	return w, err
}

// sendPassphrases gives this machine's passphrases to all others. It fails unless every machine has stored them, because a machine with
// an outdated passphrase could not open the volumes afterwards.
func (s *Supervisor) sendPassphrases(ctx context.Context) error {
	keys, err := storedKeys(s.dir, s.state.FSID)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, rosterTimeout)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(s.roster().Machines), func(m roster.Machine) bool {
		return m.Name == s.state.Member || m.Stage == roster.Removed
	})
	err = onEach(others, func(m roster.Machine) error {
		_, err := callPassphrases.Call(ctx, s.clientOf(m), keys)
		return err
	})
	if err != nil && !errors.Is(err, fault.Precondition) {
		return fmt.Errorf("every machine must be up for this; start or remove the missing ones, and repeat the command here: %w", err)
	}
	return err
}

func (s *Supervisor) receivePassphrases(ctx context.Context, keys keyFile) (peer.None, error) {
	own, err := storedKeys(s.dir, s.state.FSID)
	if err == nil && len(own.Passphrase) > 0 && !bytes.Equal(own.Passphrase, keys.Passphrase) &&
		!bytes.Equal(own.Passphrase, keys.OldPassphrase) {
		return peer.None{}, fault.New(fault.Precondition, "this machine has a newer passphrase, which volumes may need: finish that change "+
			"by repeating `holdfast volume change-passphrase` on %s", s.state.Member)
	}
	if err := s.storePassphrases(keys); err != nil {
		return peer.None{}, err
	}
	return peer.None{}, s.writeCSIFiles(ctx)
}

// storePassphrases writes the previous passphrase first, so that a crash never leaves the machine without the one that it had.
func (s *Supervisor) storePassphrases(keys keyFile) error {
	if len(keys.Passphrase) == 0 {
		return fault.New(fault.Invalid, "the other machine sent no passphrase for encrypted volumes")
	}
	if err := os.MkdirAll(filepath.Dir(kmsPath(s.dir)), 0o755); err != nil {
		return fmt.Errorf("make directory: %w", err)
	}
	err := writeSecrets([]secretFile{
		{passphrase.OldPath(s.dir), keys.OldPassphrase}, {passphrase.Path(s.dir), keys.Passphrase}, {kmsPath(s.dir), keys.KMS},
	})
	if err != nil || len(keys.OldPassphrase) > 0 {
		return err
	}
	if err := os.Remove(passphrase.OldPath(s.dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the previous passphrase: %w", err)
	}
	return nil
}
