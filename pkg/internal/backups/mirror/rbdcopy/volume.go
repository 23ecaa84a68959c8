// Package rbdcopy reads the differences between snapshots of an RBD volume, and writes them to its standby copy.
//
// Invariant: it writes only to a volume that has the mirror's mark. The CSI controller publishes no such volume, and Mark refuses one that
// is published. Encrypted volumes are copied as ciphertext, with their LUKS header.
package rbdcopy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/luks"
	"github.com/holdfast-storage/holdfast/csi/rbd"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// Cluster is the access to a cluster's volumes.
type Cluster struct {
	Ceph ceph.Cluster
	// Holder describes this process in the leases of records.
	Holder string
}

func (c Cluster) store(kind string) *record.Store {
	namespace := record.Namespace(storage.RBD, "")
	if kind == record.KindSnapshot {
		namespace += record.SnapshotSuffix
	}
	return record.NewStore(c.Ceph.Objects(record.Pool, namespace), c.Holder)
}

// Record returns the record of a volume or snapshot in any state, or fault.NotFound.
func (c Cluster) Record(ctx context.Context, kind, name string) (*record.Record, error) {
	return c.store(kind).Read(ctx, volumeid.Hash(storage.RBD, kind, name))
}

// Volume is a volume as it was when its record was read.
type Volume struct {
	*record.Record

	Pool    ceph.PoolInfo
	cluster Cluster
	images  ceph.Images
}

// Volume returns a volume in any state, or fault.NotFound.
func (c Cluster) Volume(ctx context.Context, name string) (*Volume, error) {
	r, err := c.Record(ctx, record.KindVolume, name)
	if err != nil {
		return nil, err
	}
	pools, err := c.Ceph.Pools(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(pools, func(p ceph.PoolInfo) bool { return p.ID == r.PoolID })
	if i < 0 {
		return nil, fault.New(fault.NotFound, "the pool of volume %s does not exist", name)
	}
	return &Volume{r, pools[i], c, c.Ceph.Images(pools[i].Name, r.Context["radosNamespace"])}, nil
}

// ImageSize returns the size of a volume or snapshot with its LUKS header.
func ImageSize(r *record.Record) storage.Bytes {
	if r.Encryption != nil {
		return r.Size + luks.HeaderSize
	}
	return r.Size
}

// Mirror returns the ID of the mirror whose standby copy the volume is, or "".
func (v *Volume) Mirror() string { return v.Context[volumeid.StandbyCopy] }

// IsLocked reports whether the volume needs the passphrase of another cluster.
func (v *Volume) IsLocked() bool { return v.Context[volumeid.SenderKey] != "" }

// edit changes the volume's record under its lease.
func (v *Volume) edit(ctx context.Context, change func(context.Context, *record.Record) error) error {
	work, held, err := v.cluster.store(record.KindVolume).Hold(ctx, volumeid.Hash(storage.RBD, record.KindVolume, v.Name))
	if err != nil {
		return err
	}
	defer held.Release(ctx)
	r := held.Record
	if r.Incarnation != v.Incarnation || r.State != record.Ready {
		return fault.New(fault.Aborted, "volume %s was deleted or rolled back", v.Name)
	}
	if err = change(work, r); err == nil {
		err = held.Finish(work)
	}
	if err == nil {
		v.Record = r
	}
	return held.Outcome(err)
}

// Mark turns the volume into a standby copy. It returns fault.Busy while the volume is in use.
func (v *Volume) Mark(ctx context.Context, mirror string) error {
	return v.edit(ctx, func(_ context.Context, r *record.Record) error {
		if len(r.Published) > 0 || r.Rollback != nil {
			return fault.New(fault.Busy, "volume %s is in use: unmount it first", r.Name)
		}
		r.Context[volumeid.StandbyCopy] = mirror
		return nil
	})
}

// Unmark turns a standby copy into an ordinary volume.
func (v *Volume) Unmark(ctx context.Context) error {
	return v.edit(ctx, func(_ context.Context, r *record.Record) error {
		delete(r.Context, volumeid.StandbyCopy)
		return nil
	})
}

var errNotACopy = errors.New("the volume is not a standby copy")

// Grow enlarges a copy until its image has this size.
func (v *Volume) Grow(ctx context.Context, size storage.Bytes) error {
	if size <= ImageSize(v.Record) {
		return nil
	}
	return v.edit(ctx, func(ctx context.Context, r *record.Record) error {
		if r.Context[volumeid.StandbyCopy] == "" {
			return errNotACopy
		}
		backend := &rbd.Backend{}
		wanted := max(r.Size, backend.Round(size-(ImageSize(r)-r.Size)))
		_, err := backend.Expand(ctx, clustermap.Site{Cluster: v.cluster.Ceph}, r, wanted)
		r.Size = wanted
		return err
	})
}

// SetKey stores the sender's wrapped key, unless the copy has been unlocked. The first call makes the volume an encrypted one.
func (v *Volume) SetKey(ctx context.Context, key *kms.Wrapped) error {
	if key == nil || v.Encryption != nil && (!v.IsLocked() || *v.Encryption == *key) {
		return nil
	}
	return v.edit(ctx, func(ctx context.Context, r *record.Record) error {
		switch {
		case r.Context[volumeid.StandbyCopy] == "":
			return errNotACopy
		case r.Encryption == nil:
			r.Size -= luks.HeaderSize
			r.Parameters["encrypted"], r.Context["encrypted"] = "true", "true"
		case r.Context[volumeid.SenderKey] == "":
			return nil
		}
		r.Encryption, r.Context[volumeid.SenderKey] = key, "true"
		text, _ := json.Marshal(key) // it has only strings
		if err := v.images.SetMetadata(ctx, r.BackendName(), map[string]string{kms.ImageMetadata: string(text)}); err != nil {
			return fmt.Errorf("store the key of volume %s: %w", r.Name, err)
		}
		return nil
	})
}
