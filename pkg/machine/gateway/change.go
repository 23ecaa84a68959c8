package gateway

import (
	"context"
	"errors"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/control/preflight"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// Change starts, changes or stops the gateway of a running cluster. The change continues if the client disconnects.
func (g *Gateway) Change(ctx context.Context, want supervisorapi.Gateway) (jsonrpc.None, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*startTimeout)
	defer cancel()
	return jsonrpc.None{}, g.change(ctx, want)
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
