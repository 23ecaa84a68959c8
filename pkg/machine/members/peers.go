package members

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// This file has the calls between the supervisors, and what a supervisor knows about the others.

const (
	callReport jsonrpc.Method[reportRequest, Report] = "/v1/report"
	// CallPutRoster gives a machine a roster, which it adopts if it is newer.
	CallPutRoster jsonrpc.Method[json.RawMessage, jsonrpc.None] = "/v1/roster"
	callRestart   jsonrpc.Method[[]config.Ref, jsonrpc.None]    = "/v1/restart"
	callDetach    jsonrpc.Method[string, jsonrpc.None]          = "/v1/detach"
)

// The intervals of the contact between machines.
const (
	PeerInterval = 2 * time.Second
	PeerTimeout  = 3 * time.Second
	// peerGrace is how long a machine still counts as up after its last report, so that one late report does not make it down.
	peerGrace = 6 * time.Second
)

type reportRequest struct {
	Roster roster.Version `json:"roster"`
	Fresh  bool           `json:"fresh,omitempty"` // check the installed programs now
}

// Report is a supervisor's description of its machine.
type Report struct {
	// Revoked reports that the caller was removed from the cluster. All other fields but Left are then empty.
	Revoked  bool            `json:"revoked,omitempty"`
	Left     bool            `json:"left,omitempty"` // see Member.HasLeft
	Version  roster.Version  `json:"version"`
	Roster   json.RawMessage `json:"roster,omitempty"` // if it is newer than the caller's
	Phase    string          `json:"phase"`
	Paused   bool            `json:"paused,omitempty"` // its daemons have stopped for maintenance
	Work     []string        `json:"work,omitempty"`   // from the leader
	Problems Problems        `json:"problems,omitzero"`
	// HasActiveOSD is set if one of the machine's OSDs works, and can therefore report the failure of others.
	HasActiveOSD bool `json:"has_active_osd,omitempty"`
	Support
	Programs
}

// Programs is the part of a report that is too costly to find out each time.
type Programs struct {
	Ceph     string           `json:"ceph"`
	Outdated []string         `json:"outdated,omitempty"`
	Disks    map[int][]string `json:"disks,omitempty"` // the physical disks of each OSD
}

// PeerState is the last contact with another machine.
type PeerState struct {
	Report Report
	Seen   time.Time // the time of the report; zero if there was none
	Err    error     // the error of the last attempt
	since  time.Time // when the attempts started to fail
	// behindSince is when the machine started to refuse the current roster, for example because its disk is full. It is zero otherwise.
	behindSince time.Time
}

// IsUp reports whether the machine has responded recently.
func (p PeerState) IsUp() bool {
	return !p.Seen.IsZero() && (p.Err == nil || time.Since(p.Seen) < peerGrace)
}

type peerWatch struct {
	mu      sync.Mutex
	states  map[string]PeerState // by key, which a later machine of the same name does not share
	clients map[string]*http.Client
}

// StateOf returns the last contact with a machine. For this machine, it is always current.
func (s *Member) StateOf(ctx context.Context, m roster.Machine) PeerState {
	if m.Name == s.Name {
		return PeerState{Report: s.report(ctx, reportRequest{Roster: s.Roster().Version}), Seen: time.Now()}
	}
	return s.peers.state(m)
}

func (w *peerWatch) state(m roster.Machine) PeerState {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.states[m.Key]
}

// followKeys keeps the last contact with each machine whose key a rotation has replaced.
func (w *peerWatch) followKeys(old, next *roster.Roster) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range old.Machines {
		if state, isKnown := w.states[m.Key]; isKnown && next.Machine(m.Name) != nil && next.Machine(m.Name).Key == m.NextKey {
			w.states[m.NextKey] = state
		}
	}
}

// ClientOf returns the client for a machine's supervisor, which must present the key that the roster lists.
func (s *Member) ClientOf(m roster.Machine) *http.Client {
	w, address := &s.peers, m.At(m.Ports.Supervisor)
	w.mu.Lock()
	defer w.mu.Unlock()
	if c := w.clients[m.Key+m.NextKey+address]; c != nil {
		return c
	}
	config := s.Cert.Client(pki.HTTP, pki.Member, m.Name)
	config.VerifyConnection = s.verifyPeer(m, config.VerifyConnection)
	if w.clients == nil {
		w.clients = map[string]*http.Client{}
	}
	w.clients[m.Key+m.NextKey+address] = &http.Client{Transport: jsonrpc.TLSTransport(address, config)}
	return w.clients[m.Key+m.NextKey+address]
}

// OnEach runs a function for each machine at the same time. The errors name their machines.
func OnEach(machines []roster.Machine, do func(roster.Machine) error) error {
	errs := make([]error, len(machines))
	var calls sync.WaitGroup
	for i, m := range machines {
		calls.Go(func() {
			if err := do(m); err != nil {
				errs[i] = fmt.Errorf("%s: %w", m.Name, err)
			}
		})
	}
	calls.Wait()
	return errors.Join(errs...)
}

// AskPeers gets a report from every other member, and exchanges rosters with it. It returns the errors of both.
func (s *Member) AskPeers(ctx context.Context, fresh bool) error {
	return OnEach(s.Others(), func(m roster.Machine) error {
		limit := PeerTimeout
		if fresh {
			limit *= 3
		}
		asking, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		report, err := s.AskPeer(asking, s.ClientOf(m), fresh)
		if ctx.Err() == nil {
			s.Record(m, report, err)
		}
		return err
	})
}

// The errors of an exchange of rosters after a machine has responded. The machine then counts as up, or a full disk on either side would
// make it look lost.
var (
	errBehind     = errors.New("it cannot store the list of machines")
	errNotAdopted = errors.New("this machine cannot store the list of machines")
)

// AskPeer gets a report from one machine, and exchanges rosters with it.
func (s *Member) AskPeer(ctx context.Context, client *http.Client, fresh bool) (Report, error) {
	own := s.Roster()
	report, err := callReport.Call(ctx, client, reportRequest{Roster: own.Version, Fresh: fresh})
	switch {
	case err != nil:
	case report.Revoked:
		if report.Left { // first, because the machine stops when it sees its removal
			s.hasLeft.Store(true)
		}
		err = errors.Join(s.machine.RecordRemoval(), RemovedError(s.Dir))
	case report.Roster != nil:
		if err = s.adoptEncoded(report.Roster); err != nil {
			err = fmt.Errorf("%w: %w", errNotAdopted, err)
		}
	case own.After(report.Version): // that machine may not know this one's address
		if _, err = CallPutRoster.Call(ctx, client, own.Encode()); err != nil && !errors.Is(err, jsonrpc.ErrNoResponse) {
			err = fmt.Errorf("%w: %w", errBehind, err)
		}
	}
	report.Roster = nil
	return report, err
}

// Record stores the result of a contact with a machine.
func (s *Member) Record(m roster.Machine, report Report, err error) {
	w := &s.peers
	w.mu.Lock()
	defer w.mu.Unlock()
	state := w.states[m.Key]
	switch {
	case err == nil || errors.Is(err, errNotAdopted):
		state = PeerState{Report: report, Seen: time.Now()}
	case errors.Is(err, errBehind):
		state = PeerState{Report: report, Seen: time.Now(), behindSince: cmp.Or(state.behindSince, time.Now())}
	case state.Err == nil:
		state.Err, state.since = err, time.Now()
	default:
		state.Err = err
	}
	if w.states == nil {
		w.states = map[string]PeerState{}
	}
	w.states[m.Key] = state
}

// SilentMachines returns the names of the machines that do not respond.
func (s *Member) SilentMachines(ctx context.Context) (names []string) {
	for _, m := range s.Others() {
		if state := s.StateOf(ctx, m); state.Err != nil || !state.IsUp() {
			names = append(names, m.Name)
		}
	}
	return names
}

// AbsentMachines returns the names of the machines whose daemons are down or about to stop, whatever Ceph reports about them.
func (s *Member) AbsentMachines(ctx context.Context) []string {
	names := s.SilentMachines(ctx)
	for _, m := range s.Roster().Members() {
		if m.Paused() || s.StateOf(ctx, m).Report.Phase == statusapi.StateStopping {
			names = append(names, m.Name)
		}
	}
	return names
}

// WatchPeers keeps the reports and the roster current until ctx is done.
func (s *Member) WatchPeers(ctx context.Context) {
	for wait.For(ctx, PeerInterval) {
		_ = s.AskPeers(ctx, false) // the status reports the errors
	}
}

// RemoteDisks returns the disks of the OSDs that the other machines have reported.
func (s *Member) RemoteDisks() map[int][]string {
	w, disks := &s.peers, map[int][]string{}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range s.Others() {
		for id, names := range w.states[m.Key].Report.Disks {
			if len(disks[id]) > 0 {
				continue
			}
			disks[id] = nil
			for _, name := range names {
				disks[id] = append(disks[id], name+" on "+m.Name)
			}
		}
	}
	return disks
}

// ProblemsOfOthers returns the problems that the responding members have reported.
func (s *Member) ProblemsOfOthers() (all Problems) {
	for _, m := range s.Others() {
		if state := s.peers.state(m); state.IsUp() {
			p := state.Report.Problems.On(m.Name)
			all.Causes, all.Effects = append(all.Causes, p.Causes...), append(all.Effects, p.Effects...)
		}
	}
	return all
}

// report completes the machine's own part of a report.
func (s *Member) report(ctx context.Context, request reportRequest) Report {
	r, report := s.Roster(), s.machine.Describe(ctx, request.Fresh)
	report.Version, report.Work, report.Support = r.Version, s.leader.currentWork(), ownSupport()
	if r.After(request.Roster) {
		report.Roster = r.Encode()
	}
	return report
}

// Serve adds the calls between members to a mux, which may have further ones. The result admits only the machines whose keys the roster
// lists.
func (s *Member) Serve(mux *http.ServeMux) http.Handler {
	callReport.Handle(mux, func(ctx context.Context, r reportRequest) (Report, error) { return s.report(ctx, r), nil })
	CallPutRoster.Handle(mux, func(_ context.Context, data json.RawMessage) (jsonrpc.None, error) {
		return jsonrpc.None{}, s.adoptEncoded(data)
	})
	callRestart.Handle(mux, func(ctx context.Context, refs []config.Ref) (jsonrpc.None, error) {
		return jsonrpc.None{}, s.machine.Restart(ctx, refs)
	})
	callDetach.Handle(mux, s.detachOnRequest)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key, known := pki.KeyHashOf(r.TLS.PeerCertificates[0]), s.Roster()
		switch {
		case slices.Contains(known.Revoked, key):
			revoked, report := http.NewServeMux(), Report{Revoked: true, Left: slices.Contains(known.Left, key)}
			callReport.Handle(revoked, func(context.Context, reportRequest) (Report, error) { return report, nil })
			revoked.ServeHTTP(w, r)
		case slices.ContainsFunc(known.Machines, func(m roster.Machine) bool { return m.HasKey(key) }):
			mux.ServeHTTP(w, r)
		default:
			jsonrpc.Fail(w, fault.New(fault.Denied, "%s does not know the calling machine", s.Name))
		}
	})
}
