package reconcile

import (
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
)

// NextRestart returns the pending daemons whose turn it is: one daemon, or the OSDs of one failure domain. They may restart with the image
// if waits is "". At least one daemon must be pending.
func NextRestart(pending, all []fleet.Daemon, image string, state fleet.State) (batch []fleet.Daemon, waits string) {
	batch = []fleet.Daemon{slices.MinFunc(pending, func(a, b fleet.Daemon) int { return fleet.Order(a.Kind, b.Kind) })}
	if batch[0].Kind == fleet.OSD {
		batch = fleet.NextOSDs(slices.DeleteFunc(slices.Clone(pending), func(d fleet.Daemon) bool { return d.Kind != fleet.OSD }), all)
	}
	return batch, fleet.WhyNotRestart(batch[0], image, all, state)
}

// MayRestartTogether reports whether the OSDs of a batch may stop at once. If not, as when a pool has several copies on their host, they
// restart one by one.
func MayRestartTogether(ctx context.Context, c cephadmin.Conn, osds []string) (bool, error) {
	consent, err := cephadmin.OSDsOKToStop(ctx, c, osds)
	return consent.Given, err
}
