package supervisor

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/machine/clientfile"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// This file has the cluster's side of `holdfast client`. The client's side is in client_import.go and client_run.go.

const clientRequestTimeout = 2 * time.Minute

// clientRequest returns the response to a request about one client, or about all clients if the name is empty.
type clientRequest func(ctx context.Context, c ceph.Cluster, name config.Client) (any, error)

// clientAdmin lists, exports and revokes the cluster's clients.
type clientAdmin struct {
	*installation.Installation
	access *installation.CephAccess

	clientsMu sync.Mutex // one request at a time
}

func (s *clientAdmin) registerClients(mux *http.ServeMux) {
	mux.Handle("GET "+supervisorapi.PathClients, s.handleClients(func(ctx context.Context, c ceph.Cluster, _ config.Client) (any, error) {
		return admin.Clients(ctx, c)
	}))
	mux.HandleFunc("POST "+supervisorapi.PathClients+"/{name}", func(w http.ResponseWriter, r *http.Request) {
		s.handleClients(func(ctx context.Context, c ceph.Cluster, name config.Client) (any, error) {
			return s.exportClient(ctx, c, name, r.URL.Query().Get("key_type"))
		})(w, r)
	})
	mux.Handle("DELETE "+supervisorapi.PathClients+"/{name}", s.handleClients(s.revokeClient))
}

// handleClients runs one change at a time, so that an export cannot recreate a user in the middle of a revocation.
func (s *clientAdmin) handleClients(request clientRequest) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx := r.Context()
		if r.Method != http.MethodGet {
			s.clientsMu.Lock()
			defer s.clientsMu.Unlock()
			ctx = context.WithoutCancel(ctx) // a change finishes even if the command is interrupted
		}
		ctx, cancel := context.WithTimeout(ctx, clientRequestTimeout)
		defer cancel()
		var response any
		c, err := s.access.Connect(ctx)
		if err == nil {
			response, err = request(ctx, c, config.Client(r.PathValue("name")))
		}
		if err != nil {
			jsonrpc.Respond(w, nil, err)
			return
		}
		encoder := json.NewEncoder(w)
		encoder.SetIndent("", "  ")
		_ = encoder.Encode(response) // fails only if the caller disconnects
	}
}

func (s *clientAdmin) exportClient(ctx context.Context, c ceph.Cluster, name config.Client, keyType string) (any, error) {
	wanted, err := config.ParseKeyType(keyType)
	if err != nil && keyType != "" {
		return nil, err
	}
	users, err := admin.EnsureClient(ctx, c, name, wanted)
	if err != nil {
		return nil, err
	}
	s.Tools.Log.Info("exported a client", logging.KeyName, name)
	file := clientfile.File{
		Name: name, FSID: s.State.FSID, Monitors: s.MonitorAddresses(), ProvisionerKey: users[0].Key, NodeKey: users[1].Key,
	}
	return json.RawMessage(file.Encode()), nil
}

func (s *clientAdmin) revokeClient(ctx context.Context, c ceph.Cluster, name config.Client) (any, error) {
	info, err := admin.RevokeClient(ctx, c, name)
	if err == nil {
		s.Tools.Log.Info("revoked a client", logging.KeyName, name, "machines", info.Machines)
	}
	return info, err
}
