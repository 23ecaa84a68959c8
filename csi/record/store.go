package record

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

const (
	leaseName = "holdfast"
	// leaseTTL is how long a name stays locked after its controller died.
	leaseTTL = 15 * time.Second
	// contentionPause is the pause between attempts to take a lease that another controller holds.
	contentionPause = 50 * time.Millisecond
	// readers is the maximum number of records that a listing reads in parallel.
	readers = 32
)

// Store holds the records of one driver on one cluster.
type Store struct {
	objects ceph.Objects
	owner   string
	evict   evictor
}

// NewStore returns a Store that keeps its records in objects. The owner string describes this process in its leases, such as "controller on
// node-a, pid 12".
func NewStore(objects ceph.Objects, owner string) *Store {
	return &Store{objects: objects, owner: owner}
}

// Evicting makes the store call evict before it takes over a record from a controller whose lease expired (see Evict). Acquire and Hold
// return evict's errors.
func (s *Store) Evicting(evict func(context.Context, ceph.ClientAddress) error) *Store {
	s.evict = evict
	return s
}

// Held represents a record whose lease this process holds. The lease is renewed until Release.
type Held struct {
	Record *Record

	store  *Store
	key    string
	lease  ceph.Lease
	keeper *ceph.Keeper
	gone   bool // the lease was released, or removed with the object
}

func (s *Store) newLease() ceph.Lease {
	return ceph.Lease{Name: leaseName, Cookie: rand.Text(), Description: s.owner, TTL: leaseTTL}
}

// Create stores fresh under key, or returns fault.Exists. Work on the record must use the returned context, which is cancelled if the lease
// is lost.
func (s *Store) Create(ctx context.Context, key string, fresh *Record) (work context.Context, held *Held, err error) {
	data, err := encode(fresh)
	if err != nil {
		return nil, nil, fmt.Errorf("encode record %s: %w", key, err)
	}
	lease := s.newLease()
	if err := s.objects.CreateLocked(ctx, key, data, lease); err != nil {
		return nil, nil, err
	}
	copied := *fresh
	work, keeper := ceph.Keep(ctx, s.objects, key, lease)
	return work, &Held{Record: &copied, store: s, key: key, lease: lease, keeper: keeper}, nil
}

// Acquire calls Create, or Hold if the record exists. It also reports whether it created the record.
func (s *Store) Acquire(ctx context.Context, key string, fresh *Record) (work context.Context, held *Held, created bool, err error) {
	for {
		work, held, err := s.Create(ctx, key, fresh)
		if !errors.Is(err, fault.Exists) {
			return work, held, err == nil, err
		}
		work, held, err = s.Hold(ctx, key)
		if !errors.Is(err, fault.NotFound) { // NotFound: the record was removed in the meantime, so create it again
			return work, held, false, err
		}
	}
}

// Hold takes the lease on the record under key and returns the record, or fault.NotFound. While another controller holds the lease, it
// waits until ctx is done. Like Create, it returns a context that is cancelled if the lease is lost.
func (s *Store) Hold(ctx context.Context, key string) (work context.Context, held *Held, err error) {
	lease := s.newLease()
	for {
		err := takeOver(ctx, s.objects, key, lease, s.evict)
		if err == nil {
			break
		}
		if errors.Is(err, fault.NotFound) {
			return nil, nil, fault.New(fault.NotFound, "the volume or snapshot does not exist, or has just been deleted (record %s)", key)
		}
		if !errors.Is(err, fault.Busy) {
			return nil, nil, err
		}
		if !wait.For(ctx, contentionPause) {
			return nil, nil, fmt.Errorf("wait for the volume record %s, which another controller has locked: %w", key, ctx.Err())
		}
	}
	work, keeper := ceph.Keep(ctx, s.objects, key, lease)
	r, err := s.Read(ctx, key)
	if err != nil {
		keeper.Release(ctx, false)
		return nil, nil, err
	}
	return work, &Held{Record: r, store: s, key: key, lease: lease, keeper: keeper}, nil
}

// Save writes the record. The error is fault.Aborted if the lease was lost.
func (h *Held) Save(ctx context.Context) error {
	data, err := encode(h.Record)
	if err != nil {
		return fmt.Errorf("encode record %s: %w", h.key, err)
	}
	return h.removed(h.store.objects.WriteLocked(ctx, h.key, data, h.lease))
}

// removed converts the error for a missing record into fault.Aborted: another controller took over the lease and removed the record.
func (h *Held) removed(err error) error {
	if errors.Is(err, fault.NotFound) {
		return fault.New(fault.Aborted, "volume record %s was removed by another controller: %v", h.key, err)
	}
	return err
}

// Finish writes the record and releases the lease in one operation. The error is fault.Aborted if the lease was lost.
func (h *Held) Finish(ctx context.Context) error {
	data, err := encode(h.Record)
	if err != nil {
		return fmt.Errorf("encode record %s: %w", h.key, err)
	}
	err = h.removed(h.keeper.Last(func() error { return h.store.objects.WriteUnlock(ctx, h.key, data, h.lease) }))
	h.gone = err == nil
	return err
}

// Remove deletes the record. The error is fault.Aborted if the lease was lost. Remove succeeds if the record is already gone.
func (h *Held) Remove(ctx context.Context) error {
	err := h.keeper.Last(func() error {
		err := h.store.objects.RemoveLocked(ctx, h.key, h.lease)
		if errors.Is(err, fault.NotFound) {
			return nil
		}
		return err
	})
	h.gone = err == nil
	return err
}

// Ended reports whether the lease was released by Finish or Remove. All work under it was then either recorded or undone.
func (h *Held) Ended() bool { return h.gone }

// Release releases the lease, even if ctx is done.
func (h *Held) Release(ctx context.Context) { h.keeper.Release(ctx, h.gone) }

// Outcome returns err. If err is not nil and the lease was lost, it prepends the reason for the loss.
func (h *Held) Outcome(err error) error {
	if lost := h.keeper.Lost(); err != nil && lost != nil {
		return errors.Join(lost, err)
	}
	return err
}

// Read returns the record under key without taking its lease.
func (s *Store) Read(ctx context.Context, key string) (*Record, error) {
	data, err := s.objects.Read(ctx, key)
	if err != nil {
		return nil, err
	}
	return decode(key, data)
}

// Lease returns the holder of the record's lease, and when the record last changed.
func (s *Store) Lease(ctx context.Context, key string) (ceph.LeaseState, error) {
	return s.objects.LeaseOn(ctx, key, leaseName)
}

// Keys returns the keys of all records, sorted.
func (s *Store) Keys(ctx context.Context) ([]string, error) { return s.objects.List(ctx) }

// ReadAll reads the records under keys in parallel. A missing record is returned as nil. A record that cannot be decoded is also nil, and
// is reported to the damaged callback.
func (s *Store) ReadAll(ctx context.Context, keys []string, damaged func(key string, err error)) ([]*Record, error) {
	records := make([]*Record, len(keys))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(readers)
	for i, key := range keys {
		group.Go(func() error {
			r, err := s.Read(ctx, key)
			switch {
			case errors.Is(err, errDamaged):
				damaged(key, err)
				return nil
			case errors.Is(err, fault.NotFound):
				return nil
			}
			records[i] = r
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, fmt.Errorf("read records: %w", err)
	}
	return records, nil
}
