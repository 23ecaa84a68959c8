package standalone

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/peer"
	"github.com/holdfast-storage/holdfast/pkg/internal/roster"
	"github.com/holdfast-storage/holdfast/pkg/rpc/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
	"github.com/holdfast-storage/holdfast/pkg/rpc/unixhttp"
)

// servePeers opens the port for the other machines' supervisors, and for machines that have a token.
func (s *Supervisor) servePeers(ctx context.Context, all *servers) error {
	me := s.self()
	port, err := s.member.cert.Listen(ctx, me.At(me.Ports.Supervisor),
		map[certs.Protocol][]certs.Role{certs.HTTP: {certs.Member}, certs.Join: nil})
	if errors.Is(err, unix.EADDRINUSE) {
		return fault.New(fault.Busy, "port %d on %s is in use%s, and the other machines expect this one there: stop that process",
			me.Ports.Supervisor, me.Address, holder(me.Ports.Supervisor))
	}
	if err != nil {
		return err
	}
	all.ports = append(all.ports, port)
	base := func(net.Listener) context.Context { return ctx }
	all.start(&http.Server{Handler: s.peerHandler(), BaseContext: base, ReadHeaderTimeout: shutdownGrace}, port.For(certs.HTTP))
	all.start(&http.Server{
		Handler: s.joinHandler(), BaseContext: base, ReadTimeout: 2 * rosterTimeout, ReadHeaderTimeout: shutdownGrace, IdleTimeout: time.Second,
	}, certs.Plain(port.For(certs.Join)))
	return nil
}

// peerHandler serves the machines whose keys the roster lists.
func (s *Supervisor) peerHandler() http.Handler {
	mux, revoked := http.NewServeMux(), http.NewServeMux()
	callReport.Handle(revoked, func(context.Context, reportRequest) (machineReport, error) { return machineReport{Revoked: true}, nil })
	callReport.Handle(mux, func(ctx context.Context, r reportRequest) (machineReport, error) { return s.report(ctx, r), nil })
	callPutRoster.Handle(mux, func(_ context.Context, data json.RawMessage) (peer.None, error) {
		return peer.None{}, s.adoptEncoded(data)
	})
	callPassphrases.Handle(mux, s.receivePassphrases)
	callStop.Handle(mux, s.stopOnRequest)
	callRestart.Handle(mux, s.restartDaemons)
	callStores.Handle(mux, s.examineStores)
	callDetach.Handle(mux, s.detachOnRequest)
	machineapi.WipeDisk.Handle(mux, s.wipeOwnDisk)
	mux.Handle(peerAgentPath+"/", http.StripPrefix(peerAgentPath, s.agentProxy()))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key, known := certs.KeyHashOf(r.TLS.PeerCertificates[0]), s.roster()
		switch {
		case slices.Contains(known.Revoked, key):
			revoked.ServeHTTP(w, r)
		case slices.ContainsFunc(known.Machines, func(m roster.Machine) bool { return m.Key == key }):
			mux.ServeHTTP(w, r)
		default:
			peer.Fail(w, fault.New(fault.Denied, "%s does not know the calling machine", s.state.Member))
		}
	})
}

// registerMachines adds the calls of the CLI to the local API.
func (s *Supervisor) registerMachines(mux *http.ServeMux) {
	machineapi.Share.Handle(mux, s.share)
	if !s.isMember() {
		mux.HandleFunc("/v1/machines/", func(w http.ResponseWriter, _ *http.Request) {
			peer.Fail(w, fault.New(fault.Precondition, "this cluster has only one machine: `holdfast invite` adds more"))
		})
		return
	}
	machineapi.Invite.Handle(mux, s.invite)
	machineapi.List.Handle(mux, func(ctx context.Context, _ peer.None) (*localapi.Machines, error) {
		s.watch.refreshObservation(ctx)
		seen, _, err := s.watch.snapshot()
		return s.machines(ctx, seen, err), nil
	})
	machineapi.Maintain.Handle(mux, s.maintain)
	machineapi.Leave.Handle(mux, s.leave)
	machineapi.Remove.Handle(mux, s.removeMachine)
	machineapi.Rescue.Handle(mux, s.rescueQuorum)
	machineapi.Upgrade.Handle(mux, s.upgrade)
	machineapi.WipeDisk.Handle(mux, s.wipeDiskOn)
	machineapi.Mounted.Handle(mux, func(ctx context.Context, r machineapi.MountedRequest) (machineapi.MountNotes, error) {
		ctx, cancel := context.WithTimeout(ctx, observeTimeout)
		defer cancel()
		if err := s.member.replies.Ensure(ctx, s.connect); err != nil {
			return machineapi.MountNotes{}, err
		}
		return machineapi.MountNotes{Notes: mountingMachine(s).CacheNotes(ctx, r.VolumeID)}, nil
	})
	mux.HandleFunc(machineapi.AgentPath("{machine}")+"/", s.passToAgent)
}

// peerAgentPath is the prefix of the calls that another machine sends to this machine's agent.
const peerAgentPath = "/v1/agent"

// passToAgent passes a call of the CLI on to the agent of any machine.
func (s *Supervisor) passToAgent(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("machine")
	switch m := s.roster().Machine(name); {
	case m == nil || m.Stage == roster.Removed:
		http.Error(w, unknownMachine(name).Error(), http.StatusBadGateway)
	case name == s.state.Member:
		http.StripPrefix(machineapi.AgentPath(name), s.agentProxy()).ServeHTTP(w, r)
	default:
		http.StripPrefix(machineapi.AgentPath(name), proxy(s.clientOf(*m).Transport, peerAgentPath, "machine "+name)).ServeHTTP(w, r)
	}
}

func (s *Supervisor) agentProxy() http.Handler {
	// Without keep-alive, the agent may close the connection before the request's body has arrived, and its response would be lost.
	transport := unixhttp.Transport(agentapi.Socket(s.dir))
	transport.IdleConnTimeout = time.Second
	return proxy(transport, "", "the agent of "+s.state.Member)
}

func proxy(transport http.RoundTripper, prefix, target string) http.Handler {
	return &httputil.ReverseProxy{
		Transport: transport, FlushInterval: -1,
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: "holdfast", Path: prefix}) },
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, fmt.Sprintf("%s does not respond: %v", target, err), http.StatusBadGateway)
		},
	}
}
