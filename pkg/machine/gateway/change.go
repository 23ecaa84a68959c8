package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/control/preflight"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// ServeHTTP starts, changes or stops the gateway of a running cluster. The change continues if the client disconnects.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var want supervisorapi.Gateway
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<16)).Decode(&want); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), 2*startTimeout)
	defer cancel()
	if err := g.change(ctx, want); err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
	}
}

// change applies the user's settings. If the gateway does not start with them, the previous settings are restored.
func (g *Gateway) change(ctx context.Context, want supervisorapi.Gateway) error {
	if want.On {
		if err := preflight.CheckGateway(); err != nil {
			return err
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.cluster.IsUp() {
		return fault.New(fault.Unavailable, "the cluster is not up yet: `holdfast up` shows its progress")
	}
	undo, err := g.store.Change(want)
	if err != nil {
		return err
	}
	err = g.stop(ctx) // the gateway reads its settings and files only at startup
	if err == nil {
		err = g.reconcile(ctx)
	}
	if err == nil {
		return nil
	}
	return errors.Join(err, g.stop(ctx), undo()) // Run restarts it with the old settings
}

// administrator returns the admin user's key, which radosgw-admin creates.
func (g *Gateway) administrator(ctx context.Context) (s3.Key, error) {
	if known, err := s3.Load(g.dir()); err == nil {
		return known.Key, nil
	}
	return g.storeTool().MakeAdministrator(ctx)
}

// RenewAdministrator replaces the key of the administrator. All machines must call s3.Forget, and restart their gateways.
func (g *Gateway) RenewAdministrator(ctx context.Context) error {
	return g.storeTool().RenewAdministrator(ctx)
}
