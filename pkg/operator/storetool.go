package operator

import (
	"context"
	"errors"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/objectstore"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
)

// admitGateways returns the Ceph user of a store's gateways.
func admitGateways(ctx context.Context, s *site, store string) (daemon.Entity, error) {
	r := pods.Gateways{Store: store}.Ref()
	return admit(ctx, s, daemon.Entity{Name: r.Entity(), Caps: daemon.CapsOf(r)})
}

// storeTool returns Ceph's tool for a store, with the rights of the store's gateways. The tool needs no file, because the operator cannot write one.
func (c *clusters) storeTool(ctx context.Context, s *site, store string) (objectstore.Tool, error) {
	user, err := admitGateways(ctx, s, store)
	args := []string{"--conf", "/dev/null", "--keyring", "/dev/null", "--mon-host", strings.Join(s.monitors, ","), "--name", user.Name}
	return objectstore.Tool{Runner: c.Runner, Args: append(args, objectstore.Zone(store)...), Key: user.Key}, err
}

// garbageOf counts the garbage of a store. If the count fails, the store works all the same: the result is nil, and the log has the reason.
func (c *clusters) garbageOf(ctx context.Context, s *site, store string) *int {
	n := 0
	tool, err := c.storeTool(ctx, s, store)
	if err == nil {
		n, err = tool.Garbage(ctx)
	}
	if err != nil {
		c.Log.Warn("could not count deleted objects", "store", store, "error", err)
		return nil
	}
	return &n
}

// endKeysWithoutGateways ends a user's keys in a store whose CephObjectStore is deleted. The store's pools have stayed, so the keys would work again
// with the next gateway.
func (c *clusters) endKeysWithoutGateways(ctx context.Context, s *site, store, user string) error {
	_, err := administratorOf(ctx, s, store)
	if errors.Is(err, fault.Precondition) { // the store was never made
		return nil
	}
	if err != nil {
		return err
	}
	tool, err := c.storeTool(ctx, s, store)
	if err != nil {
		return err
	}
	c.endingKeys.Lock()
	defer c.endingKeys.Unlock()
	return tool.EndKeys(ctx, user)
}
