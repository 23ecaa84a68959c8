package members

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

//holdfast:checks members

// Encryption turns Ceph's secure mode on or off in a running cluster. The roster has the setting, ceph.conf follows it, and the daemons
// restart as in an upgrade. Clients need no setting, because they accept secure mode when a daemon offers nothing else.
//
// Protocol v1 has no encryption, so the daemons stop offering it, and clients get only the monitors' v2 addresses. The monitor map keeps
// the v1 addresses: after `mon set-addrs`, a monitor can stay out of the quorum for good (seen with Ceph 16).
type Encryption struct {
	*Member
	Host EncryptionHost

	unencrypted atomic.Pointer[[]string] // this machine's daemons that lag behind the roster
}

// EncryptionHost is the part of the supervisor that Encryption needs.
type EncryptionHost interface {
	// Daemons lists the monitors, managers, OSDs and metadata servers of this machine.
	Daemons() []config.Ref
	// WriteConf updates ceph.conf from the roster.
	WriteConf() error
	// MountsOnLoopback lists the mounts that may know only a monitor's former loopback address.
	MountsOnLoopback() ([]string, error)
}

// modes describes the connections of one machine.
type modes struct {
	Secure     map[string]bool `json:"secure"` // by the names of the daemons that run
	OnLoopback []string        `json:"on_loopback,omitempty"`
	V1Clients  []string        `json:"v1_clients,omitempty"` // their IP addresses
}

// callModes carries the caller's roster, so that a daemon that restarts after the call has the current setting.
const callModes jsonrpc.Method[json.RawMessage, modes] = "/v1/modes"

// ServePeers adds the call of the other machines.
func (e *Encryption) ServePeers(mux *http.ServeMux) { callModes.Handle(mux, e.ownModes) }

func (e *Encryption) ownModes(ctx context.Context, list json.RawMessage) (m modes, err error) {
	if err := cmp.Or(e.adoptEncoded(list), e.Host.WriteConf()); err != nil {
		return m, err
	}
	if m.Secure, err = e.Inspect(ctx); err != nil {
		return m, err
	}
	if m.V1Clients, err = clientsOfProtocolV1(e.Roster().MonitorsOn(e.Self())); err != nil {
		return m, err
	}
	m.OnLoopback, err = e.Host.MountsOnLoopback()
	return m, err
}

// clientsOfProtocolV1 returns the hosts that are connected to the v1 port of a monitor on this machine. Ceph's own programs prefer v2, so
// these are kernels that were given no ms_mode.
func clientsOfProtocolV1(monitors []daemon.Monitor) (hosts []string, err error) {
	for _, m := range monitors {
		port, family := netip.AddrPortFrom(netip.MustParseAddr(m.Address), uint16(m.Daemon().V1)), uint8(unix.AF_INET) // Parse has checked it
		if port.Addr().Is6() {
			family = unix.AF_INET6
		}
		sockets, err := establishedSockets(family)
		if err != nil {
			return nil, err
		}
		for _, s := range sockets {
			if s.local() == port {
				hosts = append(hosts, s.remote().Addr().String())
			}
		}
	}
	return hosts, nil
}

// Inspect returns whether each running daemon of this machine refuses unencrypted connections, and updates the result of Checks.
func (e *Encryption) Inspect(ctx context.Context) (secure map[string]bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, cephTimeout)
	defer cancel()
	secure = map[string]bool{}
	var lagging []string
	for _, ref := range e.Host.Daemons() {
		mode, unknown := daemon.GetOption(ctx, config.Paths{Dir: e.Dir}, ref, "ms_service_mode")
		switch {
		case ctx.Err() != nil:
			return nil, fault.New(fault.Unavailable, "%s does not respond: see `holdfast status`", ref.Name())
		case unknown != nil: // it reads ceph.conf when it starts
			continue
		}
		secure[ref.Name()] = mode == "secure"
		if e.Roster().Ceph.Encrypted && mode != "secure" {
			lagging = append(lagging, ref.Name())
		}
	}
	e.unencrypted.Store(&lagging)
	return secure, nil
}

// Checks reports the daemons of this machine that accept unencrypted connections although the setting is on.
func (e *Encryption) Checks() []health.Check {
	lagging := e.unencrypted.Load()
	if lagging == nil || len(*lagging) == 0 || !e.Roster().Ceph.Encrypted {
		return nil
	}
	return []health.Check{{
		Code: string(codes.NetworkUnencrypted), Severity: health.Warn,
		Message: "these daemons still accept unencrypted connections: " + strings.Join(*lagging, ", "),
		Action:  "run `" + datadir.Command(e.Dir, "network", "encrypt", "--yes") + "`",
	}}
}

// allModes queries every machine, and fails unless all of them can take part.
func (e *Encryption) allModes(ctx context.Context) (all modes, err error) {
	r := e.Roster()
	if i := slices.IndexFunc(r.Machines, func(m roster.Machine) bool { return m.Stage == roster.Joining || m.InMaintenance() }); i >= 0 {
		return all, fault.New(fault.Busy, "%s is joining or in maintenance: finish that first", r.Machines[i].Name)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*cephTimeout)
	defer cancel()
	var mu sync.Mutex
	all.Secure = map[string]bool{}
	err = OnEach(r.Members(), func(m roster.Machine) (err error) {
		var one modes
		if m.Name == e.Name {
			one, err = e.ownModes(ctx, r.Encode())
		} else {
			one, err = callModes.Call(ctx, e.ClientOf(m), r.Encode())
		}
		mu.Lock()
		defer mu.Unlock()
		maps.Copy(all.Secure, one.Secure)
		all.V1Clients = append(all.V1Clients, one.V1Clients...)
		for _, path := range one.OnLoopback {
			all.OnLoopback = append(all.OnLoopback, fmt.Sprintf("%s on %s, which was mounted before the first invitation", path, m.Name))
		}
		return err
	})
	if err != nil {
		err = fmt.Errorf("every machine must take part: %w", err)
	}
	return all, err
}

// Step takes the next step towards the requested setting. The caller repeats it until it is done.
func (e *Encryption) Step(ctx context.Context, request machineapi.EncryptionRequest) (result machineapi.EncryptionStep, err error) {
	wanted := !request.Off
	all, err := e.allModes(ctx)
	if err != nil {
		return result, err
	}
	r, seen, err := e.memberRollout(ctx, config.Version{})
	if err != nil {
		result.Waits = "the monitors do not respond: " + err.Error()
		return result, nil //nolint:nilerr // a restarted monitor causes an election
	}
	r.AllowPause, r.Pending = request.Pause, nil
	for i, d := range r.All {
		r.All[i].Image = r.Image // a pending upgrade is not this command's business
		switch isSecure, isKnown := all.Secure[d.Name]; {
		case isKnown && isSecure != wanted:
			r.Pending = append(r.Pending, r.All[i])
		case !isKnown && isUpInCeph(seen, d):
			result.Waits = fmt.Sprintf("%s on %s does not report its mode; if that lasts, run `holdfast down` and `holdfast up` there",
				d.Name, d.Host)
			return result, nil
		}
	}
	result.Encrypted, result.Pending = e.Roster().Ceph.Encrypted, describeDaemons(rollout.InRestartOrder(r.Pending))
	result.Done = result.Encrypted == wanted && len(r.Pending) == 0
	switch {
	case result.Done:
		return result, nil
	case request.DryRun || result.Encrypted != wanted:
		return e.applyRequest(ctx, request, r, all, result)
	}
	step, err := awaitConsent(ctx, r, consentTimeout)
	if err == nil && step.Kind == rollout.Restart {
		result.Restarted, err = describeDaemons(step.Daemons), e.restartOn(ctx, step.Daemons)
	}
	result.Waits = explainWait(step)
	return result, err
}

func isUpInCeph(seen admin.Snapshot, d decide.Daemon) bool {
	switch d.Kind {
	case decide.Mon:
		return slices.Contains(seen.Status.Quorum, d.ID)
	case decide.OSD:
		return !slices.ContainsFunc(seen.DownOSDs(), func(id int) bool { return config.OSDRef(id) == refOf(d) })
	default:
		return d.Ready && (d.Kind == decide.Mgr || d.Kind == decide.MDS) // a gateway is only a client
	}
}

// applyRequest lists the consequences, and changes the roster unless the request is a dry run or does not accept them.
func (e *Encryption) applyRequest(
	ctx context.Context, request machineapi.EncryptionRequest, r rollout.Rollout, all modes, result machineapi.EncryptionStep,
) (_ machineapi.EncryptionStep, err error) {
	if !request.Off {
		if result.Clients, err = clientsOf(ctx, r); err != nil {
			return result, err
		}
		result.LoseAccess = all.OnLoopback
		for _, host := range slices.Compact(slices.Sorted(slices.Values(all.V1Clients))) {
			if i := slices.IndexFunc(e.Roster().Machines, func(m roster.Machine) bool { return m.Address == host }); i >= 0 {
				host = e.Roster().Machines[i].Name
			}
			result.LoseAccess = append(result.LoseAccess, "the volumes that the kernel has attached on "+host)
		}
	}
	if need := whyRestartsPause(ctx, r.Ceph, r.Pending); need.Refused {
		result.Pause = need.Reason
	}
	switch {
	case request.DryRun:
		return result, nil
	case len(result.LoseAccess) > 0 && !request.Force:
		return result, fault.New(fault.Busy, "these would hang, because they cannot use encryption:\n  %s\nUnmount them, repeat the "+
			"command, and mount them again. Or add --force", strings.Join(result.LoseAccess, "\n  "))
	case result.Pause != "" && !request.Pause:
		return result, fault.New(fault.Precondition, "%s. Add --allow-pause to let volumes wait during the restarts", result.Pause)
	}
	action := map[bool]string{false: "turned on the encryption of the network", true: "turned off the encryption of the network"}[request.Off]
	return result, e.ChangeRoster(ctx, action, func(list *roster.Roster) error {
		if slices.ContainsFunc(list.Machines, func(m roster.Machine) bool { return m.Stage == roster.Joining }) {
			return fault.New(fault.Busy, "a machine is joining: repeat the command afterwards")
		}
		list.SetEncrypted(!request.Off)
		return nil
	})
}

// clientsOf lists the clients that are not revoked.
func clientsOf(ctx context.Context, r rollout.Rollout) (clients []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*cephTimeout)
	defer cancel()
	known, err := admin.Clients(ctx, r.Ceph)
	for _, client := range known {
		if !client.Revoked {
			clients = append(clients, client.Name)
		}
	}
	return clients, err
}
