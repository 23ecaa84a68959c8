package rebalance

import (
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest/recorded"
)

func TestTroubleOfEachRelease(t *testing.T) {
	for state, want := range map[string]string{"": "", "waiting": "", "full": "HEALTH_ERR: OSD_FULL"} {
		recorded.Each(t, state, func(t *testing.T, c recorded.Cluster) {
			if reason, err := Trouble(t.Context(), c, 0.5); err != nil || reason != want {
				t.Errorf("in the state %q there is %q, %v", state, reason, err)
			}
		})
	}
}

func TestLatencyOfEachRelease(t *testing.T) {
	recorded.Each(t, "busy", func(t *testing.T, c recorded.Cluster) {
		if took, err := commitLatency(t.Context(), c); err != nil || took < time.Millisecond || took > 10*time.Second {
			t.Errorf("the slowest OSD takes %v, %v", took, err)
		}
	})
}

func TestTheBalancerOfEachRelease(t *testing.T) {
	for state, want := range map[string]string{"": "on", "off": "off"} {
		recorded.Each(t, state, func(t *testing.T, c recorded.Cluster) {
			if got := balancerState(t.Context(), c, false); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}
