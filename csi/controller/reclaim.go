package controller

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// ReclaimObserver counts reclaimed space.
type ReclaimObserver interface {
	// Reclaimed reports the bytes that a trim or sparsify freed, or its error.
	Reclaimed(driver storage.Driver, how string, bytes storage.Bytes, err error)
}

// sparsifyTimeout is the timeout for sparsifying one image. It is long because librbd reads every allocated block.
const sparsifyTimeout = 6 * time.Hour

// Sparsify frees the zeroed blocks of an unpublished volume. It does not hold the record's lease, because a node can safely start to use
// the volume meanwhile.
func (ad *Admin) Sparsify(ctx context.Context, id string) (volumeapi.Reclaimed, error) {
	done := volumeapi.Reclaimed{How: "sparsify"}
	h, err := ad.handle(id)
	if err != nil {
		return done, err
	}
	site, r, err := ad.find(ctx, h, nil)
	if err != nil {
		return done, err
	}
	done.Name = r.Name
	ctx, cancel := context.WithTimeout(ctx, sparsifyTimeout)
	defer cancel()
	done.Before, done.After, err = ad.sparsify(ctx, site, r)
	return done, err
}

func (ad *Admin) sparsify(ctx context.Context, site clustermap.Site, r *record.Record) (before, after storage.Bytes, err error) {
	if r.State != record.Ready {
		return 0, 0, fault.New(fault.Precondition, "volume %q is %s", r.Name, r.State)
	}
	if nodes := publishedNodes(r); len(nodes) > 0 {
		return 0, 0, fault.New(fault.Busy, "volume %q is in use on %s: reclaim its space on that node, by trimming its file system",
			r.Name, strings.Join(nodes, ", "))
	}
	before, err = ad.Backend.Allocated(ctx, site, r)
	if err == nil {
		err = ad.Backend.Sparsify(ctx, site, r)
	}
	if err == nil {
		after, err = ad.Backend.Allocated(ctx, site, r)
	}
	if ad.Reclaims != nil {
		ad.Reclaims.Reclaimed(ad.Backend.Driver(), "sparsify", max(0, before-after), err)
	}
	if err == nil {
		ad.log(r).Info("volume sparsified", "before", before.String(), "after", after.String())
	}
	return before, after, err
}

// SparsifyEvery periodically sparsifies all unpublished volumes, one at a time, until ctx is done. The first round starts at a random time
// within the first period, so that different controllers do not run at the same time.
func (ad *Admin) SparsifyEvery(ctx context.Context, every time.Duration) error {
	if every <= 0 || ad.Backend.Driver() != storage.RBD {
		return nil
	}
	timer := time.NewTimer(rand.N(every)) //nolint:gosec // jitter needs no cryptographic randomness
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-timer.C:
		}
		ad.SparsifyAll(ctx)
		timer.Reset(every)
	}
}

// SparsifyAll runs one round of SparsifyEvery.
func (ad *Admin) SparsifyAll(ctx context.Context) {
	_, _ = ad.eachSite(ctx, func(site clustermap.Site) error {
		keys, err := ad.filterVolumes(ctx, site, func(r *record.Record) bool { return idle(r) && ofCluster(r, site.Entry.ID) })
		if err != nil {
			return err
		}
		for _, key := range keys {
			r, err := ad.store(site).Read(ctx, key) // it may have been published or deleted meanwhile
			if err == nil && idle(r) {
				bounded, cancel := context.WithTimeout(ctx, sparsifyTimeout)
				_, _, err = ad.sparsify(bounded, site, r)
				cancel()
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err != nil && !errors.Is(err, fault.NotFound) {
				ad.Log.Warn("volume could not be sparsified", logging.KeyDriver, ad.Backend.Driver(), "key", key, logging.KeyError, err)
			}
		}
		return nil
	})
}

// idle reports whether a volume can be sparsified.
func idle(r *record.Record) bool {
	return r.State == record.Ready && len(r.Published) == 0 && r.Encryption == nil
}

// Allocated returns a volume's name and the bytes that it uses.
func (ad *Admin) Allocated(ctx context.Context, id string) (name string, bytes storage.Bytes, err error) {
	h, err := ad.handle(id)
	if err != nil {
		return "", 0, err
	}
	site, r, err := ad.find(ctx, h, nil)
	if err != nil {
		return "", 0, err
	}
	bytes, err = ad.Backend.Allocated(ctx, site, r)
	return r.Name, bytes, err
}
