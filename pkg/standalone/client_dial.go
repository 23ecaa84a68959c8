package standalone

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/fault"
)

// slowConnection is how long a connection may take before the monitors are also asked one by one.
const slowConnection = time.Second

// dialOrFindRefusal connects, and returns fault.Denied if that fails while some monitor refuses the key. Ceph's client reports a refusal
// only when every monitor that it tries has refused. A dead or removed monitor in the list turns the refusal into a timeout.
func dialOrFindRefusal(ctx context.Context, d ceph.Dialer, to ceph.Endpoint, as ceph.Credentials) (ceph.Cluster, error) {
	if len(to.Monitors) < 2 {
		return d.Dial(ctx, to, as)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	quick, cancelQuick := context.WithTimeout(ctx, slowConnection)
	defer cancelQuick()
	c, err := d.Dial(quick, to, as)
	if !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, fault.Unavailable) {
		return c, err
	}
	refusals := make(chan error, len(to.Monitors))
	for _, monitor := range to.Monitors {
		go func() {
			if _, err := d.Dial(ctx, ceph.Endpoint{ID: to.ID, Monitors: []string{monitor}}, as); errors.Is(err, fault.Denied) {
				refusals <- err
			}
		}()
	}
	// One refusal does not end the attempt, because another cluster may have taken over a monitor's address.
	c, err = d.Dial(ctx, to, as)
	if err != nil && len(refusals) > 0 {
		return nil, <-refusals
	}
	return c, err
}
