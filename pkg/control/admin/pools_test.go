package admin

import (
	"context"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// withPools is a fake cluster with a fixed list of pools.
type withPools struct {
	*monitors
	pools []ceph.PoolInfo
}

func (c withPools) Pools(context.Context) ([]ceph.PoolInfo, error) { return c.pools, nil }

func TestRebuiltMonitorsGetTheInitialWeightAgain(t *testing.T) {
	records := []ceph.PoolInfo{{Name: config.PoolRecords, Applications: []string{RecordsApplication}}}
	set := []string{"config set osd_crush_initial_weight 0 osd"}
	for name, test := range map[string]struct {
		ensure  func(context.Context, ceph.Cluster) error
		pools   []ceph.PoolInfo
		options string
		want    []string
	}{
		"before a pool is reconciled": {EnsureRecordsPool, records, `[]`, set},
		"with the other options":      {RestoreInitialWeight, records, `[]`, set},
		"before the first pool":       {RestoreInitialWeight, nil, `[]`, nil},
		"set to another value":        {EnsureRecordsPool, records, `[{"section":"osd","name":"osd_crush_initial_weight","value":"-1"}]`, set},
		"already set":                 {EnsureRecordsPool, records, `[{"section":"osd","name":"osd_crush_initial_weight","value":"0.0"}]`, nil},
	} {
		c := withPools{newMonitors(map[string]string{"config dump": test.options}), test.pools}
		if err := test.ensure(t.Context(), c); err != nil || !cmp.Equal(test.want, c.sent) {
			t.Errorf("%s: sent %q, %v", name, c.sent, err)
		}
	}
}
