package cephfs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// clonePollInterval is the interval for polling the progress of a clone.
const clonePollInterval = 250 * time.Millisecond

// Create creates the subvolume and records its path.
//
// If an earlier call has already started the creation, Create does not repeat it. The earlier request could still reach the manager after
// the volume is in use, and Ceph would then reset the subvolume's quota, mode and owner (mgr/volumes: "idempotent creation").
func (b *Backend) Create(ctx context.Context, site clustermap.Site, r *record.Record) error {
	switch {
	case r.ReadOnly:
		r.Context["subvolumePath"] = r.Origin.Path
		return nil
	case r.Origin != nil:
		if err := b.copy(ctx, site, r); err != nil {
			return err
		}
	case r.Resumed:
		return record.ErrUnsure
	default:
		return b.createEmpty(ctx, site, r)
	}
	return b.locate(ctx, site, r)
}

// locate records the path of the volume's files.
func (b *Backend) locate(ctx context.Context, site clustermap.Site, r *record.Record) error {
	path, err := b.Locate(ctx, site, r)
	if err != nil {
		return err
	}
	r.Context["subvolumePath"] = path
	return nil
}

// Locate queries the manager for the path of the volume's files. The path of a snapshot-backed volume never changes.
func (b *Backend) Locate(ctx context.Context, site clustermap.Site, r *record.Record) (string, error) {
	if r.ReadOnly {
		return r.Context["subvolumePath"], nil
	}
	info, err := subvolumes(site, r).Info(ctx, r.BackendName())
	return info.Path, err
}

// createEmpty creates an empty subvolume. It bypasses the manager if the cluster map requests that and the cluster allows it.
func (b *Backend) createEmpty(ctx context.Context, site clustermap.Site, r *record.Record) error {
	group, spec := subvolumes(site, r), ceph.SubvolumeSpec{Size: r.Size, DataPool: r.Settings()["pool"], Mode: rootMode(r)}
	if site.Entry.CreateDirectly {
		path, err := group.CreateDirectly(ctx, r.BackendName(), spec)
		b.logFallback(site, err)
		if err == nil {
			r.Context["subvolumePath"] = path
			return nil
		}
		if !errors.Is(err, fault.Unsupported) { // a fallback to the manager would reuse a partly created subvolume
			return fmt.Errorf("%w: subvolume %s: %s", record.ErrUnsure, r.BackendName(), err.Error()) // no %w: the cause's class must not leak
		}
	}
	if err := group.Create(ctx, r.BackendName(), spec); err != nil {
		return err
	}
	return b.locate(ctx, site, r)
}

// logFallback logs why direct creation falls back to the manager, each time the reason changes. A nil err means no fallback.
func (b *Backend) logFallback(site clustermap.Site, err error) {
	reason := ""
	if err != nil {
		reason = err.Error()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if reason == b.fallbackReason {
		return
	}
	b.fallbackReason = reason
	if reason != "" {
		b.Log.Info("creating volumes through the Ceph manager, because direct creation is not possible", "cluster", site.Entry.ID, "why", reason)
	}
}

// source returns the group and the name of the origin's subvolume.
func source(ctx context.Context, site clustermap.Site, r *record.Record) (ceph.Subvolumes, string, error) {
	h, name, err := r.Origin.Place(storage.CephFS)
	if err != nil {
		return nil, "", err
	}
	list, err := site.Cluster.Filesystems(ctx)
	if err != nil {
		return nil, "", err
	}
	for _, f := range list {
		if f.ID != h.Pool {
			continue
		}
		if fs := r.Context["fsName"]; fs != f.Name {
			return nil, "", fault.New(fault.Invalid,
				"the source is on file system %s, but the volume is requested on %s: Ceph only copies within one file system", f.Name, fs)
		}
		return site.Cluster.Subvolumes(f.Name, r.Group), name, nil
	}
	return nil, "", fault.New(fault.NotFound, "the source's file system (id %d) no longer exists", h.Pool)
}

// copy creates the subvolume as a clone of the origin's snapshot. If the origin is a volume, it uses a temporary snapshot.
func (b *Backend) copy(ctx context.Context, site clustermap.Site, r *record.Record) error {
	from, name, err := source(ctx, site, r)
	if err != nil {
		return err
	}
	begun, err := b.startClone(ctx, site, r, from, name)
	if err != nil {
		return err
	}
	if err := b.wait(ctx, site, r, begun); err != nil {
		return err
	}
	if err := waitSourceReleased(ctx, from, name, r); err != nil {
		return err
	}
	if err := dropOwnSnapshot(ctx, site, r); err != nil {
		return err
	}
	info, err := subvolumes(site, r).Info(ctx, r.BackendName())
	if err != nil {
		return err
	}
	if info.Quota >= r.Size { // a clone has its source's quota, which may have grown meanwhile
		r.Size = info.Quota
		return nil
	}
	return subvolumes(site, r).Resize(ctx, r.BackendName(), r.Size)
}

// waitSourceReleased waits until Ceph no longer lists r as a pending clone of its source. This happens shortly after the clone is complete.
// If the clone were deleted earlier, the source's snapshot could never be removed.
func waitSourceReleased(ctx context.Context, from ceph.Subvolumes, name string, r *record.Record) error {
	return wait.Until(ctx, clonePollInterval, func() (bool, error) {
		copies, err := from.Copies(ctx, name, r.SourceSnapshot())
		if errors.Is(err, fault.NotFound) {
			return true, nil
		}
		return !slices.Contains(copies, r.BackendName()), err
	})
}

// startClone starts the clone, unless an earlier call did.
func (b *Backend) startClone(
	ctx context.Context, site clustermap.Site, r *record.Record, from ceph.Subvolumes, name string,
) (ceph.CloneStatus, error) {
	status, err := subvolumes(site, r).CloneStatus(ctx, r.BackendName())
	if !errors.Is(err, fault.NotFound) {
		return status, err
	}
	if r.Origin.Kind == record.KindVolume {
		if err := from.CreateSnapshot(ctx, name, r.BackendName()); err != nil && !errors.Is(err, fault.Exists) {
			return status, err
		}
	}
	snapshot := ceph.SubvolumeSnapshot{Subvolume: name, Snapshot: r.SourceSnapshot()}
	err = from.Clone(ctx, r.BackendName(), snapshot, ceph.SubvolumeSpec{DataPool: r.Settings()["pool"]})
	if err != nil && !errors.Is(err, fault.Exists) {
		return status, err
	}
	return ceph.CloneStatus{State: ceph.ClonePending}, nil
}

// wait returns when the clone is complete. A failed clone is not restarted under the same name; its remains are removed with the volume.
func (b *Backend) wait(ctx context.Context, site clustermap.Site, r *record.Record, status ceph.CloneStatus) error {
	err := wait.Until(ctx, clonePollInterval, func() (done bool, err error) {
		switch status.State {
		case ceph.CloneComplete:
			return true, nil
		case ceph.CloneFailed, ceph.CloneCanceled:
			return false, fault.New(fault.Precondition, "the copy of %s did not complete (clone state: %s): %s",
				r.Origin.Handle, status.State, status.Reason)
		}
		status, err = subvolumes(site, r).CloneStatus(ctx, r.BackendName())
		return status.State == ceph.CloneComplete, err
	})
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("the copy of %s is %s; copying continues in the background, retry later: %w", r.Origin.Handle, progress(status), err)
	}
	return err
}

func running(status ceph.CloneStatus) bool {
	return status.State == ceph.ClonePending || status.State == ceph.CloneInProgress
}

// progress describes the state of a clone for messages.
func progress(status ceph.CloneStatus) string {
	if status.Percent > 0 {
		return fmt.Sprintf("%s, %d %% done", status.State, status.Percent)
	}
	return string(status.State)
}

// cloneCondition returns the condition of a volume that is being created.
func (b *Backend) cloneCondition(ctx context.Context, site clustermap.Site, r *record.Record) (storage.Condition, error) {
	if r.Origin == nil {
		return storage.Condition{Abnormal: true, Message: "the volume is being created"}, nil
	}
	status, err := subvolumes(site, r).CloneStatus(ctx, r.BackendName())
	if errors.Is(err, fault.NotFound) {
		return storage.Condition{Abnormal: true, Message: "the volume is being created; copying from its source has not started"}, nil
	}
	states := map[ceph.CloneState]storage.CopyState{ceph.ClonePending: storage.CopyPending, ceph.CloneInProgress: storage.CopyRunning}
	return storage.Condition{Abnormal: true, Message: "the volume is being copied: " + progress(status), Copy: states[status.State]}, err
}

// dropOwnSnapshot removes the temporary snapshot that was taken of a volume to clone it to r.
func dropOwnSnapshot(ctx context.Context, site clustermap.Site, r *record.Record) error {
	if r.Origin == nil || r.Origin.Kind != record.KindVolume {
		return nil
	}
	from, name, err := source(ctx, site, r)
	if err == nil {
		err = from.RemoveSnapshot(ctx, name, r.BackendName())
	}
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}
