package native

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestADeadMonitorDoesNotHideThatTheOthersRefuseTheKey(t *testing.T) {
	timeout := fault.New(fault.Unavailable, "timed out")
	try := func(monitor string) error {
		if monitor == "refusing" {
			return fault.New(fault.Denied, "refused")
		}
		time.Sleep(10 * time.Second)
		return timeout
	}
	for _, c := range []struct {
		monitors     []string
		duration     time.Duration
		result, want error
	}{
		{[]string{"refusing", "dead"}, 2 * time.Second, timeout, fault.Denied},
		{[]string{"dead", "dead"}, 15 * time.Second, timeout, fault.Unavailable},
		{[]string{"refusing", "slow"}, 3 * time.Second, nil, nil},
		{[]string{"refusing", "dead"}, slowConnection / 2, timeout, fault.Unavailable}, // a quick attempt opens no further connection
	} {
		synctest.Test(t, func(t *testing.T) {
			var probe refusalProbe
			var calls sync.WaitGroup
			finished := make(chan struct{})
			probe.start(&calls, finished, c.monitors, try)
			time.Sleep(c.duration)
			close(finished)
			calls.Wait()
			if err := probe.explain(c.result); !errors.Is(err, c.want) {
				t.Errorf("%v after %s: got %v, want %v", c.monitors, c.duration, err, c.want)
			}
		})
	}
}
