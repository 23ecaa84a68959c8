package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/health/metrics"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// servers holds the HTTP servers: the API on the unix socket, metrics and health on the --listen address, and a member's port.
type servers struct {
	list  []*http.Server
	ports []io.Closer // listeners that several servers share
	wg    sync.WaitGroup
	log   func(error)
}

const shutdownGrace = 3 * time.Second

// serve opens both listeners. The directory is locked, so an existing socket file is stale.
func (s *Supervisor) serve(ctx context.Context) (*servers, error) {
	local, err := listen.Private(ctx, supervisorapi.Socket(s.in.Dir))
	if err != nil {
		return nil, err
	}
	public, err := metrics.Listen(ctx, s.in.State.Listen, s.issuer.MachineIdentity)
	if err != nil {
		local.Close()
		return nil, listenError(s.in.State.Listen, err)
	}
	all := &servers{log: func(err error) { s.in.Tools.Log.Error("server stopped", logging.KeyError, err) }}
	base := func(net.Listener) context.Context { return ctx }
	server := &http.Server{Handler: s.publicHandler(), BaseContext: base, ReadHeaderTimeout: shutdownGrace}
	s.metricsPort.listener, s.metricsPort.serve = public, func(l net.Listener) { all.serve(server, l) }
	all.start(&http.Server{Handler: s.settings.afterChanges(s.localHandler()), BaseContext: base, ReadHeaderTimeout: shutdownGrace}, local)
	all.start(server, public)
	if s.in.IsMember() {
		if err := s.servePeers(ctx, all); err != nil {
			all.close()
			return nil, err
		}
	}
	return all, nil
}

func (a *servers) start(server *http.Server, l net.Listener) {
	a.list = append(a.list, server)
	a.serve(server, l)
}

func (a *servers) serve(server *http.Server, l net.Listener) {
	a.wg.Go(func() {
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
			a.log(err)
		}
	})
}

func (a *servers) close() {
	ctx, cancel := context.WithTimeout(context.Background(), shutdownGrace)
	defer cancel()
	for _, server := range a.list {
		if err := server.Shutdown(ctx); err != nil {
			_ = server.Close()
		}
	}
	for _, port := range a.ports {
		_ = port.Close() // never fails
	}
	a.wg.Wait()
}

func (s *Supervisor) localHandler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/status", func(w http.ResponseWriter, r *http.Request) { jsonrpc.Respond(w, s.Status(r.Context()), nil) })
	mux.HandleFunc("GET /v1/up", func(w http.ResponseWriter, r *http.Request) {
		send := sender(w)
		_ = s.Follow(r.Context(), send) // only fails if the client disconnects
	})
	mux.HandleFunc("POST /v1/down", s.handleDown)
	s.notifier.Register(mux)
	mux.HandleFunc("POST "+supervisorapi.PathCSIFiles, jsonrpc.HandleAction(s.csi.HandleCSIFiles))
	mux.HandleFunc("GET "+supervisorapi.PathKeys, s.handleKeys)
	mux.HandleFunc("POST "+supervisorapi.PathKeys, jsonrpc.HandleAction(s.handleKeysExported))
	machineapi.FindUnsaved.Handle(mux, s.findUnsaved)
	machineapi.MoveMetrics.Handle(mux, s.moveMetrics)
	if s.in.IsClient() {
		return mux
	}
	machineapi.ConfirmSaved.Handle(mux, s.confirmSaved)
	machineapi.DeleteRescueCopies.Handle(mux, s.deleteRescueCopies)
	s.clients.registerClients(mux)
	s.registerMachines(mux)
	s.protection.Register(mux)
	s.mirrors.Register(mux)
	s.shares.Register(mux)
	mux.HandleFunc("POST "+supervisorapi.PathYieldAgent, jsonrpc.HandleAction(s.processes.HandleYieldAgent))
	mux.Handle("POST "+model.PathSettings, jsonrpc.Handle(s.ui.Change))
	mux.Handle("POST "+model.PathAccounts, jsonrpc.Handle(s.ui.ChangeAccount))
	mux.Handle("POST "+supervisorapi.PathGateway, jsonrpc.Handle(s.s3.Change))
	mux.HandleFunc("POST "+supervisorapi.HandOverPath("{id}"), jsonrpc.HandleAction(s.processes.HandleHandOver))
	mux.HandleFunc("POST "+supervisorapi.PathAdmitPools,
		jsonrpc.HandleAction(func(r *http.Request) error { return s.access.GrantPoolAccess(r.Context()) }))
	return mux
}

// sender streams events to a client as they occur.
func sender(w http.ResponseWriter) func(supervisorapi.Event) error {
	w.Header().Set("Content-Type", "application/x-ndjson")
	encoder, control := json.NewEncoder(w), http.NewResponseController(w)
	return func(e supervisorapi.Event) error {
		if err := encoder.Encode(e); err != nil {
			return err
		}
		return control.Flush()
	}
}

func (s *Supervisor) publicHandler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", s.handleHealthz)
	mux.HandleFunc("GET /metrics", s.handleMetrics)
	return pki.RevokedKeys(func(key string) bool { return s.in.IsMember() && slices.Contains(s.in.Roster().Revoked, key) }).Handler(mux)
}
