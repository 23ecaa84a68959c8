package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
)

// servePeers opens the port for the other machines' supervisors, and for machines that have a token.
func (s *Supervisor) servePeers(ctx context.Context, all *servers) error {
	me := s.in.Self()
	port, err := s.in.Member.Cert.Listen(ctx, me.At(me.Ports.Supervisor),
		map[pki.Protocol][]pki.Role{pki.HTTP: {pki.Member}, pki.Join: nil})
	if errors.Is(err, unix.EADDRINUSE) {
		return fault.New(fault.Busy, "port %d on %s is in use%s, and the other machines expect this one there: stop that process",
			me.Ports.Supervisor, me.Address, listen.Holder(me.Ports.Supervisor))
	}
	if err != nil {
		return err
	}
	all.ports = append(all.ports, port)
	base := func(net.Listener) context.Context { return ctx }
	all.start(&http.Server{Handler: s.peerHandler(), BaseContext: base, ReadHeaderTimeout: shutdownGrace}, port.For(pki.HTTP))
	all.start(&http.Server{
		Handler: s.inviter.JoinHandler(), BaseContext: base, ReadTimeout: 2 * members.RosterTimeout, ReadHeaderTimeout: shutdownGrace,
		IdleTimeout: time.Second,
	}, pki.Plain(port.For(pki.Join)))
	return nil
}

// peerHandler serves the other machines.
func (s *Supervisor) peerHandler() http.Handler {
	mux := http.NewServeMux()
	services.CallPassphrases.Handle(mux, s.csi.ReceivePassphrases)
	services.CallStop.Handle(mux, s.stopOnRequest)
	services.CallStores.Handle(mux, s.rescue.ExamineStores)
	machineapi.WipeDisk.Handle(mux, s.wiper.wipeOwnDisk)
	s.rotator.ServePeers(mux)
	s.network.ServePeers(mux)
	s.shares.ServePeers(mux)
	mux.Handle(peerAgentPath+"/", http.StripPrefix(peerAgentPath, s.agentProxy()))
	return s.in.Member.Serve(mux)
}

// registerMachines adds the calls of the CLI to the local API.
func (s *Supervisor) registerMachines(mux *http.ServeMux) {
	machineapi.EnableJoining.Handle(mux, s.enableJoining)
	machineapi.RotateKeys.Handle(mux, s.rotator.Rotate)
	machineapi.FollowRotation.Handle(mux, s.rotator.Progress)
	machineapi.DismissRotation.Handle(mux, s.rotator.Dismiss)
	if !s.in.IsMember() {
		mux.HandleFunc("/v1/machines/", func(w http.ResponseWriter, _ *http.Request) {
			jsonrpc.Fail(w, fault.New(fault.Precondition, "this cluster has only one machine: `holdfast invite` adds more"))
		})
		machineapi.Invitations.Handle(mux, invitationsOfOneMachine)
		machineapi.Encrypt.Handle(mux, func(_ context.Context, r machineapi.EncryptionRequest) (step machineapi.EncryptionStep, _ error) {
			if s.in.State.EncryptsNetwork() && !r.Off {
				return machineapi.EncryptionStep{Encrypted: true, Done: true}, nil
			}
			return step, fault.New(fault.Precondition, "this cluster has never invited a machine, so its encryption cannot change: run `%s` "+
				"once, even if only clients will use the network, and repeat this command", datadir.Command(s.in.Dir, "invite", "--ttl", "1s"))
		})
		machineapi.Upgrade.Handle(mux, func(context.Context, machineapi.UpgradeRequest) (step machineapi.UpgradeStep, _ error) {
			return step, fault.New(fault.Precondition, "this cluster has only one machine, whose daemons restart together: unmount the volumes, "+
				"then run `%s` and `%s`", datadir.Command(s.in.Dir, "down"), datadir.Command(s.in.Dir, "up"))
		})
		return
	}
	machineapi.Invite.Handle(mux, s.inviter.Invite)
	machineapi.Invitations.Handle(mux, s.inviter.Invitations)
	machineapi.List.Handle(mux, func(ctx context.Context, _ jsonrpc.None) (*statusapi.Machines, error) {
		s.observer.refreshObservation(ctx)
		seen, _, err := s.observer.snapshot()
		return s.machines(ctx, seen, err), nil
	})
	machineapi.Maintain.Handle(mux, s.in.Member.Maintain)
	machineapi.Leave.Handle(mux, func(ctx context.Context, r machineapi.ChangeRequest) (machineapi.Change, error) {
		return s.in.Member.Leave(ctx, r, func() error { return cmp.Or(s.attachments.MountHost().CheckUnused(), checkNoRescueCopies(s.in.Dir)) })
	})
	machineapi.Remove.Handle(mux, s.in.Member.Remove)
	machineapi.Rescue.Handle(mux, s.rescue.RescueQuorum)
	machineapi.Upgrade.Handle(mux, s.in.Member.Upgrade)
	machineapi.Encrypt.Handle(mux, s.network.Step)
	machineapi.WipeDisk.Handle(mux, s.wiper.wipeDiskOn)
	machineapi.Mounted.Handle(mux, s.sharing.Mounted)
	mux.HandleFunc(machineapi.AgentPath("{machine}")+"/", s.passToAgent)
}

// peerAgentPath is the prefix of the calls that another machine sends to this machine's agent.
const peerAgentPath = "/v1/agent"

// passToAgent passes a call of the CLI on to the agent of any machine.
func (s *Supervisor) passToAgent(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("machine")
	switch m := s.in.Roster().Machine(name); {
	case m == nil || m.Stage == roster.Removed:
		http.Error(w, members.UnknownMachine(name).Error(), http.StatusBadGateway)
	case name == s.in.State.Member:
		http.StripPrefix(machineapi.AgentPath(name), s.agentProxy()).ServeHTTP(w, r)
	default:
		http.StripPrefix(machineapi.AgentPath(name), proxy(s.in.Member.ClientOf(*m).Transport, peerAgentPath, "machine "+name)).ServeHTTP(w, r)
	}
}

func (s *Supervisor) agentProxy() http.Handler {
	// Without keep-alive, the agent may close the connection before the request's body has arrived, and its response would be lost.
	transport := jsonrpc.UnixTransport(agentapi.Socket(s.in.Dir))
	transport.IdleConnTimeout = time.Second
	return proxy(transport, "", "the agent of "+s.in.State.Member)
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

// invitationsOfOneMachine serves the call in a cluster that has never invited a machine.
func invitationsOfOneMachine(_ context.Context, request machineapi.InvitationsRequest) ([]statusapi.OpenInvitation, error) {
	if request.ID != machineapi.AllInvitations {
		return nil, fault.New(fault.NotFound, "no open invitation has this ID: this cluster has never invited a machine")
	}
	return []statusapi.OpenInvitation{}, nil
}
