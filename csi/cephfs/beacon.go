package cephfs

import (
	"cmp"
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
	records     ceph.Objects
	key         string
	incarnation string
}

func beaconOf(site clustermap.Site, r *record.Record) beacon {
	records := site.Cluster.Objects(record.Pool, record.Namespace(r.Driver, site.Entry.RadosNamespace))
	return beacon{records, volumeid.Hash(r.Driver, r.Kind, r.Name), r.Incarnation}
}

// read returns the progress as the lease's holder.
func (b beacon) read(ctx context.Context) (ceph.LeaseState, error) {
	return b.records.LeaseOn(ctx, b.key, beaconLease)
}

// errUnwanted ends a copy that was canceled or taken over on another controller.
var errUnwanted = fault.New(fault.Aborted, "another request has canceled or restarted the copy")

// confirm renews the lease, or takes it again if it has lapsed, as it may while an OSD fails.
func (b beacon) confirm(ctx context.Context, lease ceph.Lease) error {
	r, err := record.NewStore(b.records, "").Read(ctx, b.key)
	if err == nil && r.CopyTarget() != b.incarnation {
		return errUnwanted
	}
	if err == nil {
		err = b.records.Renew(ctx, b.key, lease)
	}
	if errors.Is(err, fault.Aborted) {
		err = b.records.Lock(ctx, b.key, lease)
	}
	if errors.Is(err, fault.NotFound) || errors.Is(err, fault.Busy) {
		return errUnwanted
	}
	return err
}

// during holds the lease while the job waits for its turn, and while work runs.
func (b beacon) during(ctx context.Context, job *copyJob, work func(context.Context) error) (err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	cookie := rand.Text()
	lease := func() ceph.Lease {
		return ceph.Lease{Name: beaconLease, Cookie: cookie, Description: job.describe(), TTL: beaconTTL}
	}
	_ = b.records.Lock(ctx, b.key, lease()) // confirm reports a failure
	var renewal sync.WaitGroup
	renewal.Go(func() {
		for wait.For(ctx, beaconTTL/5) {
			if err := b.confirm(ctx, lease()); errors.Is(err, errUnwanted) {
				cancel(err)
			}
		}
	})
	select {
	case <-job.admitted:
		if err = b.confirm(ctx, lease()); err == nil {
			err = work(ctx)
		}
	case <-ctx.Done():
	}
	err = cmp.Or(context.Cause(ctx), err)
	cancel(nil)
	renewal.Wait()
	ending, stop := context.WithTimeout(context.WithoutCancel(ctx), beaconTTL/5)
	defer stop()
	_ = b.records.Unlock(ending, b.key, lease()) // otherwise it expires
	return err
}
