package standalone

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/tests/bubble"
)

// namedMonitors responds like Ceph's client to monitors whose names describe their behavior.
type namedMonitors struct{}

func (namedMonitors) Dial(ctx context.Context, to ceph.Endpoint, _ ceph.Credentials) (ceph.Cluster, error) {
	delay, err := 10*time.Second, fault.New(fault.Unavailable, "timed out")
	switch {
	case slices.Contains(to.Monitors, "slow"):
		delay, err = 3*time.Second, nil
	case !slices.Contains(to.Monitors, "dead"):
		delay, err = 0, fault.New(fault.Denied, "refused")
	}
	select {
	case <-time.After(delay):
		return nil, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func TestADeadMonitorDoesNotHideThatTheOthersRefuseTheKey(t *testing.T) {
	for _, c := range []struct {
		monitors []string
		limit    time.Duration
		want     error
	}{
		{[]string{"refusing", "dead"}, observeTimeout, fault.Denied},
		{[]string{"refusing", "dead"}, monTimeout, fault.Denied},
		{[]string{"refusing", "refusing"}, monTimeout, fault.Denied},
		{[]string{"dead", "dead"}, monTimeout, fault.Unavailable},
		{[]string{"refusing", "slow"}, monTimeout, nil},
	} {
		bubble.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.limit)
			defer cancel()
			if _, err := dialOrFindRefusal(ctx, namedMonitors{}, ceph.Endpoint{Monitors: c.monitors}, ceph.Credentials{}); !errors.Is(err, c.want) {
				t.Errorf("%v within %s: got %v, want %v", c.monitors, c.limit, err, c.want)
			}
		})
	}
}
