// Package volumes reads and changes the records of mirrored volumes, and opens their content.
//
// Invariant: a standby copy has the mirror's mark. The CSI controller publishes no such volume, and Mark refuses one that is published.
package volumes

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/csi/cephfs"
	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/luks"
	"github.com/holdfast-storage/holdfast/csi/rbd"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/content"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/filecopy"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/rbdcopy"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/filetree"
)

// Cluster is the access to a cluster's volumes.
type Cluster struct {
	Ceph ceph.Cluster
	// Holder describes this process in the leases of records.
	Holder string
}

func (c Cluster) store(driver storage.Driver, kind string) *record.Store {
	namespace := record.Namespace(driver, "")
	if kind == record.KindSnapshot {
		namespace += record.SnapshotSuffix
	}
	return record.NewStore(c.Ceph.Objects(record.Pool, namespace), c.Holder)
}

// Record returns the record of a volume or snapshot in any state, or fault.NotFound.
func (c Cluster) Record(ctx context.Context, driver storage.Driver, kind, name string) (*record.Record, error) {
	return c.store(driver, kind).Read(ctx, volumeid.Hash(driver, kind, name))
}

// Volume is a volume as it was when its record was read.
type Volume struct {
	*record.Record

	cluster Cluster
	// One of these is set.
	images ceph.Images
	group  group
}

type group interface {
	filecopy.Group
	filetree.MountFinder
}

// Volume returns a volume in any state, or fault.NotFound.
func (c Cluster) Volume(ctx context.Context, driver storage.Driver, name string) (*Volume, error) {
	r, err := c.Record(ctx, driver, record.KindVolume, name)
	if err != nil {
		return nil, err
	}
	if driver == storage.CephFS {
		files, ok := c.Ceph.Subvolumes(r.Context["fsName"], r.Group).(group)
		if !ok {
			return nil, fault.New(fault.Unsupported, "the files of volume %s cannot be read", name)
		}
		return &Volume{Record: r, cluster: c, group: files}, nil
	}
	pools, err := c.Ceph.Pools(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(pools, func(p ceph.PoolInfo) bool { return p.ID == r.PoolID })
	if i < 0 {
		return nil, fault.New(fault.NotFound, "the pool of volume %s does not exist", name)
	}
	return &Volume{Record: r, cluster: c, images: c.Ceph.Images(pools[i].Name, r.Context["radosNamespace"])}, nil
}

// Content opens the volume's data, with the size and the mark that it has now.
func (v *Volume) Content() content.Volume {
	if v.group != nil {
		return filecopy.Volume{Group: v.group, Path: v.path(), Quota: v.Size, IsCopy: v.Mirror() != ""}
	}
	return &rbdcopy.Volume{Images: v.images, Image: v.BackendName(), IsCopy: v.Mirror() != ""}
}

func (v *Volume) path() string { return cmp.Or(v.MovedTo, v.Context["subvolumePath"]) }

// imageSize returns the size of a volume or snapshot with its LUKS header.
func imageSize(r *record.Record) storage.Bytes {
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
	work, held, err := v.cluster.store(v.Driver, record.KindVolume).Hold(ctx, volumeid.Hash(v.Driver, record.KindVolume, v.Name))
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
	return v.edit(ctx, func(ctx context.Context, r *record.Record) error {
		if len(r.Published) > 0 || r.Rollback != nil {
			return fault.New(fault.Busy, "volume %s is in use: unmount it first", r.Name)
		}
		if err := v.RequireClosed(ctx); err != nil {
			return err
		}
		r.Context[volumeid.StandbyCopy] = mirror
		delete(r.Context, volumeid.Replaced)
		return nil
	})
}

// RequireClosed finds the clients that bypass CSI, such as `rbd map` or `mount -t ceph`, whose later writes would be lost. It waits for a
// controller that has opened the image for a moment, and for a ceph-fuse that is exiting.
func (v *Volume) RequireClosed(ctx context.Context) error {
	deadline := time.Now().Add(5 * time.Second)
	return wait.Until(ctx, 200*time.Millisecond, func() (bool, error) {
		err := v.findClient(ctx)
		if errors.Is(err, fault.Busy) && time.Now().Before(deadline) {
			return false, nil
		}
		return true, err
	})
}

// findClient returns fault.Busy if a client has the volume open.
func (v *Volume) findClient(ctx context.Context) error {
	if v.group != nil {
		hosts, err := v.group.MountedBy(ctx, v.path())
		if len(hosts) > 0 {
			return fault.New(fault.Busy, "volume %s is in use by the client at %s: unmount it there first, or wait five minutes if that "+
				"client has crashed", v.Name, hosts[0])
		}
		return err
	}
	watchers, err := v.images.Watchers(ctx, v.BackendName())
	if len(watchers) > 0 {
		return fault.New(fault.Busy, "volume %s is in use by the client at %s: unmap it there first", v.Name, watchers[0].Address)
	}
	return err
}

// Unmark turns a standby copy into an ordinary volume.
func (v *Volume) Unmark(ctx context.Context) error {
	return v.edit(ctx, func(_ context.Context, r *record.Record) error {
		delete(r.Context, volumeid.StandbyCopy)
		delete(r.Context, volumeid.NewestCopy)
		return nil
	})
}

// SetReplaced makes the CSI controller refuse to publish the volume, unless peer is "".
func (v *Volume) SetReplaced(ctx context.Context, peer string) error {
	if v.Context[volumeid.Replaced] == peer {
		return nil
	}
	return v.edit(ctx, func(_ context.Context, r *record.Record) error {
		r.Context[volumeid.Replaced] = peer
		if peer == "" {
			delete(r.Context, volumeid.Replaced)
		}
		return nil
	})
}

// Pin makes the CSI controller refuse the deletion of one snapshot of a copy.
func (v *Volume) Pin(ctx context.Context, snapshot string) error {
	if v.Context[volumeid.NewestCopy] == snapshot {
		return nil
	}
	return v.edit(ctx, func(_ context.Context, r *record.Record) error {
		r.Context[volumeid.NewestCopy] = snapshot
		return nil
	})
}

// SetClaim records a claim as the provisioner does, so that `holdfast volume manifest` can recreate its PersistentVolume.
func (v *Volume) SetClaim(ctx context.Context, namespace, claim, persistentVolume string) error {
	return v.edit(ctx, func(_ context.Context, r *record.Record) error {
		if r.Owner == nil {
			r.Owner = map[string]string{}
		}
		for key, value := range map[string]string{"pvc/namespace": namespace, "pvc/name": claim, "pv/name": persistentVolume} {
			r.Owner[key], r.Context["csi.storage.k8s.io/"+key] = value, value
		}
		return nil
	})
}

// Grow enlarges a copy until it has this size with its LUKS header.
func (v *Volume) Grow(ctx context.Context, size storage.Bytes) error {
	if size <= imageSize(v.Record) {
		return nil
	}
	return v.edit(ctx, func(ctx context.Context, r *record.Record) error {
		if r.Context[volumeid.StandbyCopy] == "" {
			return content.ErrNotACopy
		}
		round, expand := new(rbd.Backend).Round, new(rbd.Backend).Expand
		if r.Driver == storage.CephFS {
			round, expand = new(cephfs.Backend).Round, new(cephfs.Backend).Expand
		}
		wanted := max(r.Size, round(size-(imageSize(r)-r.Size)))
		_, err := expand(ctx, clustermap.Site{Cluster: v.cluster.Ceph}, r, wanted)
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
			return content.ErrNotACopy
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
