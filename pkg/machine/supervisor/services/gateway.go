package services

import (
	"context"
	"errors"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// GatewayHost is the gateway.Store and the gateway.Cluster of this machine.
type GatewayHost struct {
	*installation.Installation
	Access *installation.CephAccess
	S3     *gateway.Gateway
	Life   *installation.Lifecycle
}

// saveGateway saves the gateway's new settings and returns the previous ones.
func (h *GatewayHost) saveGateway(change func(*installation.State) error) (before *installation.GatewayState, err error) {
	err = h.Update(func(state *installation.State) error {
		before = state.S3
		return change(state)
	})
	h.View(func(*installation.State) { h.ListCluster() })
	return before, err
}

// Prepare creates what the gateway needs in the cluster, and returns its key.
func (h *GatewayHost) Prepare(ctx context.Context) (storage.Secret, error) {
	if err := errors.Join(h.WriteConf(), h.Access.EnsureGatewayPools(ctx)); err != nil {
		return storage.Secret{}, err
	}
	return h.Access.EnsureUser(ctx, gateway.Ref().Entity(), config.CapsOf(gateway.Ref()))
}

// CountWrites sums the writes to the pools that have the buckets and their indexes, as the OSDs have reported them to the manager.
func (h *GatewayHost) CountWrites(ctx context.Context) (n int64, err error) {
	c, err := h.Access.Connect(ctx)
	if err != nil {
		return 0, err
	}
	for _, pool := range []string{"default.rgw.meta", "default.rgw.buckets.index"} {
		pgs, err := commands.PoolPGs(ctx, c, pool)
		if err != nil {
			return 0, err
		}
		for _, pg := range pgs {
			n += pg.Sum.Writes
		}
	}
	return n, nil
}

// BringUpGateway is the gateway's bring-up step. Nothing else depends on it, so its failure does not fail an existing cluster.
func (h *GatewayHost) BringUpGateway(ctx context.Context) error {
	err := h.S3.Apply(ctx)
	if err == nil || !h.State.Formed || ctx.Err() != nil {
		return err
	}
	h.Life.Notify("the S3 gateway is not running (will retry): " + err.Error())
	return nil
}

// Settings returns nil if a gateway was never requested.
func (h *GatewayHost) Settings() *gateway.Settings { return h.LastGateway() }

// IsUp reports whether startup has completed.
func (h *GatewayHost) IsUp() bool { return h.Life.IsUp() }

// Change stores new settings of the gateway.
func (h *GatewayHost) Change(want supervisorapi.Gateway) (undo func() error, err error) {
	before, err := h.saveGateway(func(state *installation.State) error { return state.AdjustGateway(want) })
	return func() error {
		_, err := h.saveGateway(func(state *installation.State) error {
			state.S3 = before
			return nil
		})
		return err
	}, err
}
