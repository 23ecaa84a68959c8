package membership

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/preflight"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

const (
	// maxClockSkew is the difference at which a join is refused. Ceph warns from warnClockSkew on (mon_clock_drift_allowed), and its
	// monitors' leases stop working at a few seconds.
	maxClockSkew  = time.Second
	warnClockSkew = 50 * time.Millisecond
	joinTimeout   = time.Minute
)

// Joiner is the new machine's side of one join.
type Joiner struct {
	*installation.Installation
	Life   *installation.Lifecycle
	Issuer *installation.Issuer

	token     roster.Token
	installed config.Version
	http      *http.Client
	request   joinRequest
	found     []installation.FoundOSD // the OSDs on this machine's disks
}

// joinKeyDir holds the machine's key until the join is complete. It is in the only directory that may exist before cluster.json does.
func (j *Joiner) joinKeyDir() string { return filepath.Join(j.Paths.Run(), "join") }

// Join makes the directory that of a member. The rest is an ordinary startup.
func (j *Joiner) Join(ctx context.Context, o *installation.Options, installed config.Version) error {
	text, err := io.ReadAll(io.LimitReader(o.Join.Token, roster.MaxToken))
	if err != nil {
		return fmt.Errorf("read the token: %w", err)
	}
	token, err := roster.ParseToken(string(text))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	stored, err := installation.LoadState(j.Dir)
	_, noRoster := os.Stat(members.RosterPath(j.Dir))
	switch {
	case errors.Is(err, fault.NotFound):
	case err != nil:
		return err
	case stored.Removed:
		return members.RemovedError(j.Dir)
	case stored.Member == "" || stored.Wiping:
		return fault.New(fault.Precondition, "%s already contains a cluster, and two clusters cannot be merged: choose another --data-dir, or "+
			"delete that cluster and its data with `%s`", j.Dir, datadir.Command(j.Dir, "down", "--wipe"))
	case noRoster == nil || stored.Formed:
		j.UseState(stored)
		return j.findCluster(ctx, o, token)
	}
	j.token, j.installed = token, installed
	return j.run(ctx, *o)
}

func (j *Joiner) run(ctx context.Context, o installation.Options) error {
	local, skew, err := j.greet(ctx)
	if err != nil {
		return err
	}
	defer j.http.CloseIdleConnections()
	key, csr, err := pki.Request(j.joinKeyDir())
	if err != nil {
		return err
	}
	m := &j.request.Machine
	j.request.Secret, m.Name, m.NoMonitor = j.token.Secret.Reveal(), cmp.Or(o.Join.Name, installation.NodeName()), o.Join.NoMonitor
	m.Address = cmp.Or(o.CephAddr, local)
	if m.Key, err = pki.KeyHash(csr); err != nil {
		return err
	}
	offer, err := j.requestOffer(ctx, &o)
	if err != nil {
		return err
	}
	state, note, err := j.newState(ctx, o, offer)
	if err != nil {
		return err
	}
	if err := j.checkNetwork(ctx); err != nil {
		return err
	}
	joining := fmt.Sprintf("joining as %s at %s with the TCP ports %s; clock, ports and versions fit", m.Name, m.Address, m.Ports.Range())
	j.Life.Publish(supervisorapi.Event{State: supervisorapi.EventNote, Text: joining})
	if skew > warnClockSkew {
		j.Life.Notify(fmt.Sprintf(
			"this machine's clock differs from the cluster's by %s, and Ceph warns from %s on: install chrony on all machines",
			skew.Round(time.Millisecond), warnClockSkew))
	}
	if note != "" {
		j.Life.Notify(note)
	}
	admitted, err := callJoin.Call(ctx, j.http, j.request)
	if err != nil {
		return err
	}
	return j.store(state, key, admitted)
}

// requestOffer reports this machine and its OSDs to the cluster. It gives the disks of the options their stable names.
func (j *Joiner) requestOffer(ctx context.Context, o *installation.Options) (offer joinOffer, err error) {
	if o.Disks, err = installation.Resolve(ctx, o.Disks, nil); err != nil {
		return offer, err
	}
	if j.found, err = installation.FindDiskOSDs(ctx, o.DataDir, o.Disks); err != nil {
		return offer, err
	}
	for _, found := range j.found {
		j.request.OSDs = append(j.request.OSDs, found.UUID)
	}
	j.request.Named, j.request.ClusterVersion = o.Join.Name != "", clusterversion.Current
	if offer, err = callCheck.Call(ctx, j.http, j.request); err != nil {
		return offer, err
	}
	if offer.Ceph.Major != j.installed.Major {
		return offer, fault.New(fault.Precondition, "the cluster has Ceph %s, and this machine has Ceph %s: install the same release",
			offer.Ceph, j.installed)
	}
	return offer, nil
}

// greet connects to the cluster and verifies it. It returns the local address of the connection, and how far the clocks differ at least.
func (j *Joiner) greet(ctx context.Context) (local string, skew time.Duration, err error) {
	address := j.token.Address.String()
	// Nothing secret is sent before the CA has been compared with the token.
	unverified := &tls.Config{MinVersion: tls.VersionTLS13, NextProtos: []string{string(pki.Join)}, InsecureSkipVerify: true} //nolint:gosec // see above
	client := &http.Client{Transport: jsonrpc.TLSTransport(address, unverified)}
	defer client.CloseIdleConnections()
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
		local, _, _ = net.SplitHostPort(info.Conn.LocalAddr().String())
	}})
	var greeting hello
	for round := range 3 { // the first round includes the handshake
		sent := time.Now()
		if greeting, err = callHello.Call(traced, client, jsonrpc.None{}); err != nil {
			return "", 0, fault.New(fault.Unavailable, "the machine that created the token cannot be reached at %s (%v). Check that `holdfast "+
				"status` works there, and that no firewall blocks TCP port %d", address, err, j.token.Address.Port())
		}
		if least := max(sent.Sub(greeting.Time), time.Until(greeting.Time), 0); round == 0 || least > skew {
			skew = least
		}
	}
	if !j.token.IsFor(greeting.CA) {
		return "", 0, fault.New(fault.Denied, "the token is not from the cluster at %s: run `holdfast invite` there to get a new one", address)
	}
	if skew > maxClockSkew {
		return "", 0, fault.New(fault.Precondition, "this machine's clock differs from the cluster's by %s: install chrony on all machines, "+
			"and repeat the command with the same token", skew.Round(100*time.Millisecond))
	}
	verified, err := pki.JoinClient(greeting.CA)
	j.http = &http.Client{Transport: jsonrpc.TLSTransport(address, verified)}
	return local, skew, err
}

// newState chooses the ports and checks the disks. It writes nothing.
func (j *Joiner) newState(
	ctx context.Context, o installation.Options, offer joinOffer,
) (state *installation.State, note string, err error) {
	m := &j.request.Machine
	var returning []installation.OSDState
	if returning, o.Disks, err = returningOSDs(j.found, o.Disks, offer); err != nil {
		return nil, "", err
	}
	diskless := o.OSDs == 0 && len(o.Disks) == 0
	o.CephAddr = m.Address
	// The same ports on all machines make for simple firewall rules.
	size := installation.BlockSize(1, max(o.OSDs, len(o.Disks), installation.DefaultOSDs)+len(returning))
	if o.PortBase == 0 && installation.IsFreeRange(m.Address, offer.PortBase, size, installation.MachineClusters.UsedBlocks(o.DataDir)) {
		o.PortBase = offer.PortBase
	}
	if state, err = installation.NewClusterStateBeside(o, len(returning)); err != nil {
		return nil, "", err
	}
	if diskless {
		state.OSDs = nil
	}
	for i := range state.OSDs {
		state.OSDs[i].ID = installation.UnassignedOSD
	}
	m.Ports = roster.Ports{
		MonitorV2: state.Mons[0].V2, MonitorV1: state.Mons[0].V1, Coordinator: state.Coordinators[0].Port,
		Supervisor: state.PortHigh, Low: state.PortLow, High: state.PortHigh - 1,
	}
	state.PortHigh, state.Mons, state.Coordinators = m.Ports.High, nil, nil
	state.Version, state.FSID, state.Member, state.NodeName = installation.MemberStateVersion, offer.FSID, m.Name, m.Name
	note, err = state.CheckStores(ctx, o)
	state.OSDs = append(state.OSDs, returning...)
	if offer.Returns != "" {
		note = strings.TrimSpace(describeReturn(returning, offer) + "\n" + note)
	}
	return state, note, err
}

// checkNetwork checks that the cluster and this machine reach each other's ports.
func (j *Joiner) checkNetwork(ctx context.Context) error {
	m := j.request.Machine
	for _, port := range m.Ports.List() {
		listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", m.At(port)) // the kernel completes the connections without an accept
		if err != nil {
			return cmp.Or(listen.CheckPort(m.Address, port), err)
		}
		defer listener.Close()
	}
	offer, err := callCheck.Call(ctx, j.http, j.request)
	if err != nil {
		return err
	}
	const again = "and repeat the command with the same token"
	if len(offer.Unreachable) > 0 {
		return fault.New(fault.Precondition, "the cluster cannot reach this machine at %s on TCP %s: open the ports %s in the firewall, %s",
			m.Address, portList(offer.Unreachable), m.Ports.Range(), again)
	}
	for _, name := range slices.Sorted(maps.Keys(offer.Listening)) {
		if closed := unreachablePorts(ctx, offer.Listening[name]); len(closed) > 0 {
			return fault.New(fault.Precondition, "this machine cannot reach %s on TCP %s: open the ports that `holdfast nodes list` shows in its "+
				"firewall, %s", name, portList(closed), again)
		}
	}
	switch path := preflight.CheckPath(ctx, j.token.Address.Addr()); path.Verdict {
	case preflight.Blocker:
		return fault.New(fault.Precondition, "%s: %s", path.Found, path.Do)
	case preflight.Warning, preflight.Unknown:
		j.Life.Notify(strings.TrimSuffix(fmt.Sprintf("%s: %s: %s", path.Check, path.Found, path.Do), ": "))
	case preflight.OK:
	}
	return nil
}

func portList(ports []int) string {
	var texts []string
	for _, port := range ports {
		texts = append(texts, strconv.Itoa(port))
	}
	if len(ports) == 1 {
		return "port " + texts[0]
	}
	return "ports " + strings.Join(texts, ", ")
}

// store writes cluster.json first, because a directory with keys and without that file would be refused. The roster completes the join.
func (j *Joiner) store(state *installation.State, key []byte, w welcome) error {
	r, err := roster.Parse(w.Roster)
	if err != nil {
		return err
	}
	if err := state.Save(j.Dir); err != nil {
		return err
	}
	if err := errors.Join(os.MkdirAll(j.Paths.Keys(), 0o700), os.MkdirAll(j.CoordinatorDir(installation.MemberDir), 0o700)); err != nil {
		return fmt.Errorf("create the directories for keys: %w", err)
	}
	errs := []error{
		pki.WriteCA(j.CoordinatorDir(installation.CADir), w.CA), j.StorePassphrases(w.Passphrases),
		pki.WriteSecret(filepath.Join(j.CoordinatorDir(installation.MemberDir), "tls.key"), key),
	}
	for _, entity := range sharedEntities {
		_, err := j.UpdateKeyFile(entity, w.Keys[entity])
		errs = append(errs, err)
	}
	monitors := config.Entities(nil)[0]
	monitors.Key = storage.NewSecret(w.Keys[monitors.Name])
	errs = append(errs, config.CheckKey(monitors.Key.Reveal()),
		durable.WriteFile(j.Paths.BootKeyring(), config.EncodeKeyring(monitors), 0o600))
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if err := members.WriteRoster(j.Dir, r); err != nil {
		return err
	}
	_ = os.RemoveAll(j.joinKeyDir()) // only a copy
	return nil
}

// findCluster handles a join on a machine that is already a member. It takes only the address from the token, so that a machine finds
// its cluster again after all addresses have changed.
func (j *Joiner) findCluster(ctx context.Context, o *installation.Options, token roster.Token) error {
	ca, err := pki.ReadCA(j.CoordinatorDir(installation.CADir))
	if err != nil {
		return err
	}
	if !token.IsFor(ca.Cert) {
		return fault.New(fault.Precondition, "this machine is a member of another cluster (%s), or has missed a key rotation: run `%s` first, "+
			"or choose another --data-dir. If its cluster has already removed it, run `%s` instead",
			j.State.FSID, datadir.Command(j.Dir, "leave"), datadir.Command(j.Dir, "down", "--wipe", "--force"))
	}
	if !j.State.Formed { // the join continues where it was interrupted
		return nil
	}
	r, err := members.ReadRoster(j.Dir)
	if err != nil {
		r = &roster.Roster{}
	}
	j.Member.Use(r)
	j.token = token
	local, _, err := j.greet(ctx)
	if err != nil {
		return err
	}
	if o.CephAddr == "" && installation.IsAddressLost(j.State.Address) {
		o.CephAddr = local
	}
	if err := j.Issuer.Certify(time.Now()); err != nil {
		return err
	}
	store, err := pki.Open(j.CoordinatorDir(installation.MemberDir))
	if err != nil {
		return err
	}
	client := &http.Client{Transport: jsonrpc.TLSTransport(token.Address.String(), store.Client(pki.HTTP, pki.Member, ""))}
	defer client.CloseIdleConnections()
	_, err = j.Member.AskPeer(ctx, client, false)
	return err
}
