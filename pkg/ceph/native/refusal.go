package native

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// slowConnection is how long a connection may take before each monitor is also tried separately.
const slowConnection = time.Second

// refusalProbe finds out whether a monitor refuses the key of a slow connection attempt. Ceph's client reports a refusal only when every
// monitor that it tries has refused, so a dead or removed monitor in the list turns the refusal into a timeout.
type refusalProbe struct{ refusal atomic.Pointer[error] }

// start calls try for each monitor, unless finished is closed in time. The goroutines belong to calls.
func (p *refusalProbe) start(calls *sync.WaitGroup, finished <-chan struct{}, monitors []string, try func(monitor string) error) {
	if len(monitors) < 2 {
		return
	}
	for _, monitor := range monitors {
		calls.Go(func() {
			select {
			case <-finished:
			case <-time.After(slowConnection):
				if err := try(monitor); errors.Is(err, fault.Denied) {
					p.refusal.Store(&err)
				}
			}
		})
	}
}

// explain returns a monitor's refusal instead of the error of a failed attempt. A refusal does not end the attempt, because another
// cluster may have taken over that monitor's address.
func (p *refusalProbe) explain(err error) error {
	if refusal := p.refusal.Load(); refusal != nil && err != nil {
		return *refusal
	}
	return err
}
