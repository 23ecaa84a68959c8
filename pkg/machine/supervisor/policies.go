package supervisor

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// withoutPolicy filters out the pools whose replica count is set by a policy. If no coordinator responds, it returns the list unchanged.
// The plan that is later created for these pools then shows which pools a policy manages.
func (ob *observer) withoutPolicy(ctx context.Context, raises []placement.Raise) []placement.Raise {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	specs, err := ob.policies(ctx)
	if err != nil {
		ob.in.Tools.Log.Debug("could not read the policies", logging.KeyError, err)
		return raises
	}
	return slices.DeleteFunc(raises, func(r placement.Raise) bool {
		named, err := pools.Named(r.Pool, r.Class, func(name string) []byte { return specs[name] })
		return err == nil && named
	})
}

// policies reads the specs of all policies, by their names.
func (ob *observer) policies(ctx context.Context) (map[string][]byte, error) {
	client, err := ob.in.DialCoordinators()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	return client.PolicySpecs(ctx)
}
