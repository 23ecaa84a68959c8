package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
)

// gatewayApplication tags the pools that gateways may use (config.CapsOf).
const gatewayApplication = "rgw"

// PoolRole identifies the kind of data that a gateway stores in a pool.
type PoolRole int

// The roles of a gateway's pools.
const (
	RootPool  PoolRole = iota // stores the zones; shared by all object stores
	SmallPool                 // stores users, logs and other small metadata
	IndexPool                 // stores the lists of the buckets' objects
	DataPool                  // stores the S3 objects
)

// GatewayPool is a pool that gateways need. Holdfast creates it, so that gateways need no permission to create pools.
type GatewayPool struct {
	Name string
	Role PoolRole
}

// Zone is the spec of an object store's zone.
type Zone struct {
	Name string
	// OTP adds the pool for multi-factor authentication.
	OTP bool
}

// Pools lists the zone's pools.
func (z Zone) Pools() []GatewayPool {
	prefix := z.Name + ".rgw."
	list := []GatewayPool{{s3.RootPool, RootPool}, {prefix + "buckets.index", IndexPool}}
	for _, small := range []string{"meta", "log", "control", "otp", "buckets.non-ec"} {
		if small != "otp" || z.OTP {
			list = append(list, GatewayPool{prefix + small, SmallPool})
		}
	}
	return append(list, GatewayPool{prefix + "buckets.data", DataPool})
}

// DefaultPools returns the zone's pools as specs for EnsurePools, with the few PGs that suit one machine.
func (z Zone) DefaultPools() (list []Pool) {
	for _, p := range z.Pools() {
		pgs := 8
		if p.Role == DataPool {
			pgs = 16
		}
		list = append(list, Pool{Name: p.Name, Application: gatewayApplication, PGs: pgs})
	}
	return list
}

// EnsureGatewayAccess lets gateways use the zone's pools. Pools that were created by plans have no application tag until this function sets
// it.
func EnsureGatewayAccess(ctx context.Context, c ceph.Cluster, z Zone) error {
	known, err := c.Pools(ceph.Fresh(ctx)) // the pools may be new
	if err != nil {
		return fmt.Errorf("list the pools: %w", err)
	}
	for _, pool := range z.Pools() {
		untagged := func(p ceph.PoolInfo) bool {
			return p.Name == pool.Name && !slices.Contains(p.Applications, gatewayApplication)
		}
		if !slices.ContainsFunc(known, untagged) {
			continue
		}
		if err := enableApplication(ctx, c, pool.Name, gatewayApplication); err != nil {
			return err
		}
	}
	return nil
}
