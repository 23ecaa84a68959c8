package controller

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// tallyLifetime is how long Count uses a cached record before reading it again. Meanwhile Count can miss only one kind of change: another
// controller giving the name a different encryption, by a migration or by creating the volume again. New and deleted names are always
// noticed.
const tallyLifetime = time.Hour

// tally caches the fields of each ready record that Count needs. A count therefore lists the keys and reads only the changed records.
type tally struct {
	counting sync.Mutex // one count at a time

	mu      sync.Mutex
	entries map[string]map[storage.ClusterID]tallyEntry // by record key, and by the cluster map entry through which it was read
}

type tallyEntry struct {
	counted bool   // the record belongs to the cluster map entry through which it was read
	kms     string // "" if not encrypted
	read    time.Time
}

// changed drops the cache entry of a record that this process has written or removed.
func (t *tally) changed(key string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.entries, key)
}

func (t *tally) get(cluster storage.ClusterID, key string, now time.Time) (tallyEntry, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e, ok := t.entries[key][cluster]
	return e, ok && now.Sub(e.read) < tallyLifetime
}

// reserve marks the keys as about to be read. A write to a record cancels its reservation, and put then does not cache the entry.
func (t *tally) reserve(keys []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.entries == nil {
		t.entries = map[string]map[storage.ClusterID]tallyEntry{}
	}
	for _, key := range keys {
		if t.entries[key] == nil {
			t.entries[key] = map[storage.ClusterID]tallyEntry{}
		}
	}
}

func (t *tally) put(cluster storage.ClusterID, key string, e tallyEntry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if reserved := t.entries[key]; reserved != nil {
		reserved[cluster] = e
	}
}

// expire drops old entries, which include those of records that other controllers removed.
func (t *tally) expire(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, byCluster := range t.entries {
		maps.DeleteFunc(byCluster, func(_ storage.ClusterID, e tallyEntry) bool { return now.Sub(e.read) >= tallyLifetime })
		if len(byCluster) == 0 {
			delete(t.entries, key)
		}
	}
}

// observedObjects wraps ceph.Objects to invalidate the tally's entry for each record that is written or removed, even if the outcome of the
// write is unknown.
type observedObjects struct {
	ceph.Objects
	changed func(key string)
}

func (o observedObjects) CreateLocked(ctx context.Context, name string, data []byte, lease ceph.Lease) error {
	defer o.changed(name)
	return o.Objects.CreateLocked(ctx, name, data, lease)
}

func (o observedObjects) WriteLocked(ctx context.Context, name string, data []byte, lease ceph.Lease) error {
	defer o.changed(name)
	return o.Objects.WriteLocked(ctx, name, data, lease)
}

func (o observedObjects) WriteUnlock(ctx context.Context, name string, data []byte, lease ceph.Lease) error {
	defer o.changed(name)
	return o.Objects.WriteUnlock(ctx, name, data, lease)
}

func (o observedObjects) RemoveLocked(ctx context.Context, name string, lease ceph.Lease) error {
	defer o.changed(name)
	return o.Objects.RemoveLocked(ctx, name, lease)
}

// Count counts the volumes that ListVolumes would list, and the encrypted volumes and snapshots. If ctx is done first, the records that
// were read stay cached, so that repeated calls finish on a slow cluster too.
func (ad *Admin) Count(ctx context.Context) (volumeapi.Counts, error) {
	driver := ad.Backend.Driver()
	counts := volumeapi.Counts{Volumes: map[storage.Driver]int{driver: 0}, Encrypted: map[string]int{}}
	ad.tally.counting.Lock()
	defer ad.tally.counting.Unlock()
	ad.tally.expire(ad.Now())
	problems, err := ad.eachSite(ctx, func(site clustermap.Site) error {
		err := ad.countKind(ctx, site, record.KindVolume, counts)
		if driver == storage.RBD { // CephFS snapshots are never encrypted
			err = errors.Join(err, ad.countKind(ctx, site, record.KindSnapshot, counts))
		}
		return err
	})
	if err == nil && len(problems) > 0 {
		err = fault.New(fault.Unavailable, "count volumes: %s", strings.Join(problems, "; "))
	}
	return counts, err
}

func (ad *Admin) countKind(ctx context.Context, site clustermap.Site, kind string, into volumeapi.Counts) error {
	add := func(e tallyEntry, listed bool) {
		if e.counted && listed && kind == record.KindVolume {
			into.Volumes[ad.Backend.Driver()]++
		}
		if e.counted && e.kms != "" {
			into.Encrypted[e.kms]++
		}
	}
	store, id, now := ad.storeFor(site, kind), site.Entry.ID, ad.Now()
	keys, err := store.Keys(ctx)
	if err != nil {
		return err
	}
	keys = slices.DeleteFunc(keys, func(key string) bool {
		e, cached := ad.tally.get(id, key, now)
		if cached {
			add(e, true)
		}
		return cached
	})
	for some := range slices.Chunk(keys, batch) {
		ad.tally.reserve(some)
		records, err := store.ReadAll(ctx, some, ad.logDamaged)
		if err != nil {
			return err
		}
		for i, r := range records {
			if r == nil {
				continue
			}
			e := tallyEntry{counted: ofCluster(r, id), read: now}
			if r.Encryption != nil {
				e.kms = r.Encryption.KMS
			}
			add(e, r.State != record.Creating)
			if r.State == record.Ready {
				ad.tally.put(id, some[i], e)
			}
		}
	}
	return nil
}
