package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/request/capability"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// backingSnapshot is the parameter that requests a snapshot-backed volume, which exposes the snapshot itself, read-only and without copying
// it. The backends validate its value.
const backingSnapshot = "backingSnapshot"

// originOf returns the source that a request names, or nil for an empty volume.
func (o *origins) originOf(source *csi.VolumeContentSource) (*record.Origin, error) {
	var kind, id string
	switch {
	case source == nil:
		return nil, nil //nolint:nilnil // no source is not an error
	case source.GetSnapshot() != nil:
		kind, id = record.KindSnapshot, source.GetSnapshot().GetSnapshotId()
	case source.GetVolume() != nil:
		kind, id = record.KindVolume, source.GetVolume().GetVolumeId()
	default:
		return nil, fault.New(fault.Invalid, "the volume content source is neither a snapshot nor a volume")
	}
	if _, err := o.handle(id); err != nil {
		return nil, err
	}
	return &record.Origin{Kind: kind, Handle: id}, nil
}

// contentSource converts an origin to CSI's type.
func contentSource(o *record.Origin) *csi.VolumeContentSource {
	switch {
	case o == nil:
		return nil
	case o.Kind == record.KindSnapshot:
		return &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Snapshot{
			Snapshot: &csi.VolumeContentSource_SnapshotSource{SnapshotId: o.Handle},
		}}
	default:
		return &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Volume{
			Volume: &csi.VolumeContentSource_VolumeSource{VolumeId: o.Handle},
		}}
	}
}

// checkReadOnly refuses a snapshot-backed volume that has no snapshot as its source, or has a writable access mode.
func checkReadOnly(parameters map[string]string, origin *record.Origin, capabilities []*csi.VolumeCapability) error {
	if parameters[backingSnapshot] != "true" {
		return nil
	}
	if origin == nil || origin.Kind != record.KindSnapshot {
		return fault.New(fault.Invalid, "parameter %q requires a snapshot as the volume's source", backingSnapshot)
	}
	for _, c := range capabilities {
		if mode := c.GetAccessMode().GetMode(); !capability.ReadOnly(mode) {
			return fault.New(fault.Invalid, "parameter %q: a snapshot-backed volume is read-only, so use ReadOnlyMany instead of access mode %s",
				backingSnapshot, capability.Name(mode))
		}
	}
	return nil
}

// resolve completes the new volume's record from the source's record. It fills in the volume from which the data originally came, the file
// system and the size. The new volume may be larger than its source.
func (o *origins) resolve(ctx context.Context, site clustermap.Site, fresh *record.Record, requested *csi.CapacityRange) error {
	h, err := o.handle(fresh.Origin.Handle)
	if err != nil {
		return err
	}
	if h.Cluster != site.Entry.ID {
		return fault.New(fault.Invalid, "source %s is in cluster %s, but the volume is requested in %s: copy it through a pod that mounts both",
			fresh.Origin.Handle, h.Cluster, site.Entry.ID)
	}
	source, err := o.readRecord(ctx, site, fresh.Origin.Kind, h)
	if err != nil {
		return err
	}
	if err := checkHandle(source, h); err != nil {
		return err
	}
	if source.State != record.Ready || source.ReadOnly {
		return fault.New(fault.NotFound, "source %s cannot be copied: it must be ready and not a read-only volume, "+
			"but its state is %s (read-only: %v)",
			fresh.Origin.Handle, source.State, source.ReadOnly)
	}
	if err := checkCopyOfStandby(source); err != nil {
		return err
	}
	fresh.Origin.Volume = fresh.Origin.Handle
	switch {
	case source.Kind == record.KindSnapshot && source.Foreign != nil && fresh.ReadOnly:
		return fault.New(fault.Precondition, "snapshot %q was taken by ceph-csi and cannot be used as a backing snapshot: restore it without %s",
			source.Name, backingSnapshot)
	case source.Kind == record.KindSnapshot:
		fresh.Origin.Volume, fresh.Origin.Path = source.Origin.Volume, source.Origin.Path
		fresh.Origin.Backend, fresh.Origin.Snapshot = source.Origin.Backend, source.Origin.Snapshot
	case source.Foreign != nil:
		fresh.Origin.Backend = source.BackendName()
	}
	return inherit(fresh, source, requested)
}

// explainMissingSource adds the cause to the error of a copy whose source has a record, but no data.
func (o *origins) explainMissingSource(ctx context.Context, site clustermap.Site, origin *record.Origin, failure error) error {
	if origin == nil || !errors.Is(failure, fault.NotFound) {
		return failure
	}
	h, err := o.handle(origin.Handle)
	if err != nil {
		return failure
	}
	source, err := o.readRecord(ctx, site, origin.Kind, h)
	if err != nil || checkHandle(source, h) != nil || source.State != record.Ready {
		return failure
	}
	stored := storedRecord{site: site, store: o.storeFor(site, origin.Kind), key: h.NameHash, record: source}
	if missing, err := o.missing(ctx, stored); err != nil || !missing {
		return failure
	}
	return fmt.Errorf("the data of %s %q is missing (`holdfast volume orphans` shows whether it can be recovered): %w",
		source.Kind, source.Name, failure)
}

// inherit completes a record with values from its source's record.
func inherit(fresh, source *record.Record, requested *csi.CapacityRange) error {
	required, limit := storage.Bytes(requested.GetRequiredBytes()), storage.Bytes(requested.GetLimitBytes())
	switch {
	case required == 0:
		fresh.Size = source.Size
	case required < source.Size:
		return fault.New(fault.Range, "the request is for %d bytes, but the source has %d: a copy cannot be smaller", required, source.Size)
	}
	if limit > 0 && fresh.Size > limit {
		return fault.New(fault.Range, "the source's size of %d bytes exceeds limit_bytes %d", source.Size, limit)
	}
	if fresh.Block != source.Block && !blockUnknown(source) {
		return fault.New(fault.Invalid,
			"a copy must have the same volume mode as its source (raw block: %v), but the request differs (raw block: %v)",
			source.Block, fresh.Block)
	}
	if fresh.FsType != "" && source.FsType != "" && fresh.FsType != source.FsType {
		return fault.New(fault.Invalid, "the source has the file system %s, but the request is for %s", source.FsType, fresh.FsType)
	}
	if source.FsType != "" {
		fresh.FsType = source.FsType
	}
	fresh.Encryption = source.Encryption // a copy of encrypted data has the same key
	fresh.Group, fresh.Depth = source.Group, source.Depth+1
	return nil
}

// blockUnknown reports whether a source's volume mode is unknown. ceph-csi does not record the mode, so it is unknown for ceph-csi volumes,
// for ceph-csi snapshots, and for Holdfast's snapshots of ceph-csi volumes.
func blockUnknown(source *record.Record) bool {
	if source.Kind == record.KindVolume || source.Foreign != nil {
		return source.Foreign != nil
	}
	_, err := volumeid.ParseForeign(source.Origin.Handle)
	return err == nil
}

// addSnapshotUser adds the snapshot-backed volume r to the users listed in its snapshot's record, and removeSnapshotUser removes it. The
// volume's lease is taken before the snapshot's.
func (o *origins) addSnapshotUser(ctx context.Context, site clustermap.Site, r *record.Record) error {
	return o.editOrigin(ctx, site, r, func(snapshot *record.Record) error {
		if snapshot.State != record.Ready {
			return fault.New(fault.NotFound, "snapshot %s is %s", r.Origin.Handle, snapshot.State)
		}
		if !slices.Contains(snapshot.Users, r.Incarnation) {
			snapshot.Users = append(snapshot.Users, r.Incarnation)
		}
		return nil
	})
}

func (o *origins) removeSnapshotUser(ctx context.Context, site clustermap.Site, r *record.Record) error {
	err := o.editOrigin(ctx, site, r, func(snapshot *record.Record) error {
		snapshot.Users = slices.DeleteFunc(snapshot.Users, func(user string) bool { return user == r.Incarnation })
		return nil
	})
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

// editOrigin changes the record of r's source, under its lease.
func (o *origins) editOrigin(ctx context.Context, site clustermap.Site, r *record.Record, change func(*record.Record) error) error {
	h, err := o.handle(r.Origin.Handle)
	if err != nil {
		return err
	}
	work, held, err := o.leaseRecord(ctx, site, r.Origin.Kind, h, false)
	if err != nil {
		return err
	}
	defer held.Release(ctx)
	if err := checkHandle(held.Record, h); err != nil {
		return err
	}
	if err := change(held.Record); err != nil {
		return err
	}
	return held.Outcome(held.Finish(work))
}
