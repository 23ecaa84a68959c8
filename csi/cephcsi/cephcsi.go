// Package cephcsi reads ceph-csi's journal of volumes and snapshots. Its only writes are removals: the entry of a deleted volume or
// snapshot, and a deleted snapshot's reference count (tracker.go).
//
// An entry has two parts (ceph-csi: internal/journal/voljournal.go): a key in the directory, which is an omap of the requested names, and
// an object with the attributes. ceph-csi creates the object before the key, and also removes it before the key.
package cephcsi

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// DefaultInstance is the name of the journal directory that ceph-csi uses when it runs without --instanceid.
const DefaultInstance = "default"

// DefaultNamespace is the RADOS namespace of CephFS's journal in the metadata pool.
const DefaultNamespace = "csi"

// Kind distinguishes the entries of volumes from those of snapshots.
type Kind struct{ directory, object, name, image string }

// Kinds of entries.
var (
	Volumes   = Kind{directory: "csi.volumes.", object: "csi.volume.", name: "csi.volname", image: "csi-vol-"}
	Snapshots = Kind{directory: "csi.snaps.", object: "csi.snap.", name: "csi.snapname", image: "csi-snap-"}
)

// Keys of an entry's attributes.
const (
	keyImage   = "csi.imagename" // older entries lack it
	keyImageID = "csi.imageid"
	keyPool    = "csi.journalpool"
	keySource  = "csi.source"
	keyKMS     = "csi.volume.encryptKMS"
	keyBacking = "csi.volume.backingsnapshotid"
)

// Entry is the journal's entry of a volume or snapshot.
type Entry struct {
	Handle  string `json:"handle"` // the CSI ID of the volume or snapshot
	UUID    string `json:"uuid"`
	Name    string `json:"name"`              // the requested name
	Image   string `json:"image"`             // the image or subvolume; for a CephFS snapshot, the snapshot
	ImageID string `json:"imageID,omitempty"` // Ceph's ID of an RBD image
	Source  string `json:"source,omitempty"`  // the source image or subvolume of a snapshot
	// Directory is the ID of the pool that holds the entry's directory key. Objects lists the pools that may hold one of the entry's
	// objects.
	Directory int64   `json:"directory"`
	Objects   []int64 `json:"objects"`

	KMS     string `json:"-"` // the KMS of an encrypted volume
	Backing string `json:"-"` // UUID of the snapshot behind a snapshot-backed CephFS volume
}

// SourceHandle returns the handle of the volume that snapshot f was taken from. It takes the volume's UUID from the end of the source's
// image name. If the name has a different format, it returns f itself.
func (e *Entry) SourceHandle(f volumeid.Foreign) string {
	const length = 36
	if n := len(e.Source) - length; n >= 0 && volumeid.ValidUUID(e.Source[n:]) {
		f.UUID = e.Source[n:]
	}
	return f.String()
}

// ErrDiffers reports that the journal no longer matches an entry that was read earlier. The entry's image may belong to another volume by
// now, so it is not touched.
var ErrDiffers = fault.New(fault.Precondition, "mismatch with ceph-csi's journal")

// ErrUntouched marks an error that stopped a deletion before it removed anything.
var ErrUntouched = errors.New("nothing was removed")

// Journal is ceph-csi's journal for one driver in one cluster.
type Journal struct {
	cluster   ceph.Cluster
	pools     map[int64]string
	namespace string
	instance  string
}

// Open returns the journal that is stored in the given pools. The list must include every pool that may contain part of the journal,
// because any other pool is treated as deleted, along with its content.
func Open(cluster ceph.Cluster, pools []ceph.PoolInfo, namespace, instance string) *Journal {
	j := &Journal{cluster: cluster, pools: map[int64]string{}, namespace: namespace, instance: instance}
	for _, p := range pools {
		j.pools[p.ID] = p.Name
	}
	return j
}

func (j *Journal) pairs(ctx context.Context, pool int64, object, prefix string) (map[string]string, error) {
	name, ok := j.pools[pool]
	if !ok {
		return nil, fault.New(fault.NotFound, "pool %d no longer exists", pool)
	}
	pairs, err := j.cluster.Omaps(name, j.namespace).Pairs(ctx, object, prefix)
	if errors.Is(err, fault.Denied) {
		err = fmt.Errorf("%w: to see ceph-csi's volumes, the Ceph user needs caps for its journal (docs/reference/ceph-users.md)", err)
	}
	return pairs, err
}

// Read returns the entry of a UUID whose image is in a pool, or fault.NotFound.
func (j *Journal) Read(ctx context.Context, kind Kind, pool int64, uuid string) (*Entry, error) {
	object := kind.object + uuid
	pairs, err := j.pairs(ctx, pool, object, "csi.")
	if err != nil {
		return nil, err
	}
	e := &Entry{UUID: uuid, Directory: pool, Objects: []int64{pool}}
	if len(pairs) == 0 {
		// With a separate journal pool, ceph-csi reserves the UUID in the image's pool and writes the attributes to the journal pool.
		for _, other := range slices.Sorted(maps.Keys(j.pools)) {
			existing, err := j.pairs(ctx, other, object, "csi.")
			if errors.Is(err, fault.NotFound) || errors.Is(err, fault.Denied) || err == nil && existing[keyPool] != poolText(other) {
				continue
			}
			if err != nil {
				return nil, err
			}
			pairs, e.Objects = existing, append(e.Objects, other)
		}
	}
	e.Name = pairs[kind.name]
	if e.Name == "" {
		return nil, fault.New(fault.Precondition, "ceph-csi's journal entry %s in pool %s has no name. Either its creation was interrupted, or "+
			"the name is stored in a journal pool that this Ceph user is not allowed to read (docs/reference/ceph-users.md)", object, j.pools[pool])
	}
	e.Image, e.ImageID, e.Source = pairs[keyImage], pairs[keyImageID], pairs[keySource]
	if e.Image == "" {
		e.Image = kind.image + uuid
	}
	e.KMS, e.Backing = pairs[keyKMS], pairs[keyBacking]
	if text := pairs[keyPool]; text != "" {
		if e.Directory, err = parsePool(text); err != nil {
			return nil, err
		}
	}
	return e, nil
}

func poolText(id int64) string { return fmt.Sprintf("%016x", id) }

func parsePool(text string) (int64, error) {
	data, err := hex.DecodeString(text)
	id, numberErr := strconv.ParseInt(text, 16, 64)
	if err != nil || len(data) != 8 || numberErr != nil {
		return 0, fault.New(fault.Precondition, "ceph-csi's journal has the invalid pool id %q", text)
	}
	return id, nil
}

// Place is the location of an entry.
type Place struct {
	Pool int64 // the image's pool; for CephFS, the metadata pool
	UUID string
}

// List returns the locations of all entries in the journal, sorted. It reads the directory in each of the journal's pools, and skips other
// kinds of keys, such as ceph-csi's mappings of mirrored volumes.
func (j *Journal) List(ctx context.Context, kind Kind) ([]Place, error) {
	var places []Place
	for _, pool := range slices.Sorted(maps.Keys(j.pools)) {
		keys, err := j.pairs(ctx, pool, kind.directory+j.instance, kind.object)
		if errors.Is(err, fault.NotFound) || errors.Is(err, fault.Denied) && len(j.pools) > 1 {
			continue // this user may lack caps for some of the pools
		}
		if err != nil {
			return nil, err
		}
		for _, value := range keys {
			if p, ok := placeOf(pool, value); ok {
				places = append(places, p)
			}
		}
	}
	slices.SortFunc(places, func(a, b Place) int {
		return strings.Compare(poolText(a.Pool)+a.UUID, poolText(b.Pool)+b.UUID)
	})
	return slices.Compact(places), nil
}

// placeOf parses the value of a directory's key: a UUID, preceded by a pool ID and a slash if the image is in another pool.
func placeOf(directory int64, value string) (Place, bool) {
	p := Place{Pool: directory, UUID: value}
	if pool, uuid, found := strings.Cut(value, "/"); found {
		id, err := parsePool(pool)
		if err != nil {
			return p, false
		}
		p = Place{Pool: id, UUID: uuid}
	}
	return p, volumeid.ValidUUID(p.UUID)
}

// Confirm reads an entry again. It returns false if the entry's attributes are gone, and ErrDiffers if the attributes or the directory have
// changed.
func (j *Journal) Confirm(ctx context.Context, kind Kind, e *Entry) (bool, error) {
	now, err := j.Read(ctx, kind, e.Objects[0], e.UUID)
	if errors.Is(err, fault.NotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if now.Name != e.Name || now.Image != e.Image || now.Source != e.Source || e.ImageID != "" && now.ImageID != e.ImageID {
		return false, fmt.Errorf("%w: ceph-csi's journal entry for %s now has name %q and image %s, but had name %q and image %s",
			ErrDiffers, e.Handle, now.Name, now.Image, e.Name, e.Image)
	}
	value, err := j.directoryValue(ctx, kind, e)
	if err != nil {
		return false, err
	}
	if p, ok := placeOf(e.Directory, value); !ok || p.UUID != e.UUID || p.Pool != e.Objects[0] {
		return false,
			fmt.Errorf(
				"%w: journal directory %s%s contains %q for the name %q, expected %s (check that the cluster map specifies ceph-csi's --instanceid)",
				ErrDiffers, kind.directory, j.instance, value, e.Name, e.UUID)
	}
	return true, nil
}

// directoryValue returns the directory's value for the entry's name, or "".
func (j *Journal) directoryValue(ctx context.Context, kind Kind, e *Entry) (string, error) {
	key := kind.object + e.Name
	keys, err := j.pairs(ctx, e.Directory, kind.directory+j.instance, key)
	if errors.Is(err, fault.NotFound) {
		return "", nil
	}
	return keys[key], err
}

// Remove deletes an entry in the same order as ceph-csi. After an interruption, call it again with the same entry. If the name now belongs
// to a different UUID, its directory key is kept.
func (j *Journal) Remove(ctx context.Context, kind Kind, e *Entry) error {
	// Confirm stops finding the entry as soon as the object in the image's pool is gone, even if other parts of the entry remain.
	for _, pool := range e.Objects {
		name, ok := j.pools[pool]
		if !ok {
			continue
		}
		err := j.cluster.Omaps(name, j.namespace).Remove(ctx, kind.object+e.UUID)
		if err != nil && !errors.Is(err, fault.NotFound) {
			return fmt.Errorf("remove ceph-csi's journal entry for %q: %w", e.Name, err)
		}
	}
	value, err := j.directoryValue(ctx, kind, e)
	if err != nil {
		return err
	}
	if p, ok := placeOf(e.Directory, value); !ok || p.UUID != e.UUID {
		return nil
	}
	return j.cluster.Omaps(j.pools[e.Directory], j.namespace).RemoveKey(ctx, kind.directory+j.instance, kind.object+e.Name)
}
