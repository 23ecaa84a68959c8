package resources

import (
	"context"
	"errors"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// ensureGatewayUser returns the Ceph user of a store's gateways.
func ensureGatewayUser(ctx context.Context, s *Connection, store string) (config.Entity, error) {
	r := pods.Gateways{Store: store}.Ref()
	return admin.EnsureUser(ctx, s, config.Entity{Name: r.Entity(), Caps: config.CapsOf(r)})
}

// storeTool returns the radosgw-admin tool for a store, with the caps of the store's gateways.
func (c *Controller) storeTool(ctx context.Context, s *Connection, store string) (s3.Tool, error) {
	user, err := ensureGatewayUser(ctx, s, store)
	return workloads.StoreTool(c.Runner, s.Monitors, store, user), err
}

// garbageOf counts a store's garbage objects. A failure does not affect the store, so garbageOf only logs it and returns nil.
func (c *Controller) garbageOf(ctx context.Context, s *Connection, store string) *int {
	n := 0
	tool, err := c.storeTool(ctx, s, store)
	if err == nil {
		n, err = tool.Garbage(ctx)
	}
	if err != nil {
		c.Log.Warn("could not count the deleted S3 objects that await garbage collection", "store", store, "error", err)
		return nil
	}
	return &n
}

// revokeKeysWithoutGateways revokes a user's keys in a store whose CephObjectStore was deleted. The store's pools remain, so the keys would
// otherwise work again with the next gateway.
func (c *Controller) revokeKeysWithoutGateways(ctx context.Context, s *Connection, store, user string) error {
	_, err := administratorOf(ctx, s, store)
	if errors.Is(err, fault.Precondition) { // the store was never created
		return nil
	}
	if err != nil {
		return err
	}
	tool, err := c.storeTool(ctx, s, store)
	if err != nil {
		return err
	}
	c.revokeMu.Lock()
	defer c.revokeMu.Unlock()
	return tool.EndKeys(ctx, user)
}
