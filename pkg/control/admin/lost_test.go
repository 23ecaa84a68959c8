package admin

import (
	"context"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// withoutRecords responds as Ceph's adapter does for a missing pool.
type withoutRecords struct {
	ceph.Cluster
	pools []ceph.PoolInfo
}

func (c withoutRecords) Pools(context.Context) ([]ceph.PoolInfo, error) { return c.pools, nil }

func (withoutRecords) Notes(string, string) ceph.Notes { return unlistable{} }

type unlistable struct{ ceph.Notes }

func (unlistable) List(context.Context) ([]string, error) { return nil, fault.Precondition }

func TestAClusterWithoutPoolsHasNoLostVolumes(t *testing.T) {
	if n, err := CountLostVolumes(t.Context(), withoutRecords{}); n != 0 || err != nil {
		t.Errorf("got %d, %v", n, err)
	}
	if _, err := CountLostVolumes(t.Context(), withoutRecords{pools: []ceph.PoolInfo{{Name: config.PoolRecords}}}); err == nil {
		t.Error("an unreadable pool counts as missing")
	}
}
