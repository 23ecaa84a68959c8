package cephfs

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

const (
	beaconLease = "holdfast-copy"
	// beaconTTL is how long a copy seems to run after its controller died.
	beaconTTL = 15 * time.Second
)

// beacon shows other controllers that a copy into a volume is running, and how far it is. It is a second lease on the volume's record.
type beacon struct {
	records ceph.Objects
	key     string
}

func beaconOf(site clustermap.Site, r *record.Record) beacon {
	return beacon{site.Cluster.Objects(record.Pool, record.Namespace(r.Driver, site.Entry.RadosNamespace)), volumeid.Hash(r.Driver, r.Kind, r.Name)}
}

// read returns the progress as the lease's holder.
func (b beacon) read(ctx context.Context) (ceph.LeaseState, error) {
	return b.records.LeaseOn(ctx, b.key, beaconLease)
}

// during holds the lease while work runs. It cancels the work if the record is removed, but not if the lease lapses while an OSD fails.
func (b beacon) during(ctx context.Context, progress func() string, work func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	lease := ceph.Lease{Name: beaconLease, Cookie: rand.Text(), Description: progress(), TTL: beaconTTL}
	lock := func() {
		if errors.Is(b.records.Lock(ctx, b.key, lease), fault.NotFound) {
			cancel()
		}
	}
	lock()
	var renewal sync.WaitGroup
	renewal.Go(func() {
		for wait.For(ctx, beaconTTL/5) {
			lease.Description = progress()
			if errors.Is(b.records.Renew(ctx, b.key, lease), fault.Aborted) {
				lock()
			}
		}
	})
	err := work(ctx)
	cancel()
	renewal.Wait()
	ending, stop := context.WithTimeout(context.WithoutCancel(ctx), beaconTTL/5)
	defer stop()
	_ = b.records.Unlock(ending, b.key, lease) // otherwise it expires
	return err
}
