package cephfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// A copy may take hours, so it is a job in the background, for which each call only waits a while. Any controller can read its state:
//
//   - It is complete if the subvolume has a quota, which the job sets last.
//   - It is running while the job renews a lease on the volume's record. The lease's description is the progress.
//   - Otherwise it was interrupted, and starts again under a new incarnation. Two jobs therefore never share a subvolume.

const (
	// copyWait is how long one call waits for a copy. It is shorter than the timeout of Kubernetes' provisioner, so that the claim's event
	// has the progress.
	copyWait = 20 * time.Second
	// copyPollInterval is the interval for polling another controller's copy.
	copyPollInterval = 500 * time.Millisecond
)

// copy creates the subvolume with the files of the origin's snapshot. If the origin is a volume, it uses a temporary snapshot.
func (b *Backend) copy(ctx context.Context, site clustermap.Site, r *record.Record) error {
	waiting, cancel := context.WithTimeout(ctx, copyWait)
	defer cancel()
	job := b.copies.find(r.BackendName())
	if job == nil && (r.Resumed || isRollback(r)) {
		if err := awaitOtherController(waiting, site, r); err != nil {
			return err
		}
		switch err := finishCopy(ctx, site, r); {
		case !errors.Is(err, fault.NotFound):
			return err
		case r.Resumed:
			return record.ErrUnsure
		}
	}
	if job == nil {
		var err error
		if job, err = b.startCopy(ctx, site, r); err != nil {
			return err
		}
	}
	select {
	case <-job.done:
		b.copies.forget(job)
	case <-waiting.Done():
		return errStillCopying(job.describe())
	}
	if job.err != nil {
		return explainCopyError(site, job.err)
	}
	return finishCopy(ctx, site, r)
}

// isRollback reports whether r is the successor of a rollback, which does not record whether its copy has begun.
func isRollback(r *record.Record) bool { return len(r.Earlier) > 0 }

func errStillCopying(progress string) error {
	return fault.As(record.ErrCopying, fault.New(fault.Unavailable, "the volume is being copied: %s; repeat the request later", progress))
}

// awaitOtherController returns nil when no controller is copying into the volume.
func awaitOtherController(ctx context.Context, site clustermap.Site, r *record.Record) error {
	var last ceph.LeaseState
	err := wait.Until(ctx, copyPollInterval, func() (bool, error) {
		now, err := beaconOf(site, r).read(ctx)
		if err == nil {
			last = now
		}
		return !now.Held, err
	})
	if last.Held && ctx.Err() != nil {
		return errStillCopying(last.Holder)
	}
	return err
}

// finishCopy completes the record if the copy is complete. It returns fault.NotFound if the subvolume does not exist.
func finishCopy(ctx context.Context, site clustermap.Site, r *record.Record) error {
	info, err := subvolumes(site, r).Info(ctx, r.BackendName())
	if err != nil {
		return err
	}
	if info.State == "pending" || info.State == "in-progress" {
		wait.For(ctx, time.Second) // callers may repeat the call at once
		return errStillCopying("Ceph's manager has not finished it")
	}
	if info.Quota == 0 {
		return record.ErrUnsure
	}
	r.Size, r.Context["subvolumePath"] = info.Quota, info.Path // the source may have grown before the snapshot
	return dropOwnSnapshot(ctx, site, r)
}

// startCopy takes a volume's snapshot at once, because the job may have to wait for others.
func (b *Backend) startCopy(ctx context.Context, site clustermap.Site, r *record.Record) (*copyJob, error) {
	group, name, err := source(ctx, site, r)
	if err == nil && r.Origin.Kind == record.KindVolume {
		err = group.EnsureSnapshot(ctx, name, r.SourceSnapshot())
	}
	if err != nil {
		return nil, err
	}
	spec := ceph.CopySpec{From: ceph.SubvolumeSnapshot{Subvolume: name, Snapshot: r.SourceSnapshot()}, Name: r.BackendName(), Quota: r.Size}
	empty := ceph.SubvolumeSpec{DataPool: r.Settings()["pool"], Mode: 0o700}
	mayExist := isRollback(r)
	return b.copies.start(ctx, spec.Name, r.Owner["pvc/namespace"], beaconOf(site, r), func(ctx context.Context, p *ceph.CopyProgress) error {
		if mayExist { // another controller may have begun it while this job was waiting
			if _, err := group.Info(ctx, spec.Name); !errors.Is(err, fault.NotFound) {
				return cmp.Or(err, errUnwanted)
			}
		}
		path, err := group.Create(ctx, spec.Name, empty)
		if err != nil {
			return err
		}
		spec.Path = path
		return group.Copy(ctx, spec, p)
	}), nil
}

func explainCopyError(site clustermap.Site, err error) error {
	switch {
	case errors.Is(err, fault.Exhausted):
		return fmt.Errorf("there is not enough free space for the copy: add OSDs, delete volumes, or raise the pool's quota: %w", err)
	case errors.Is(err, fault.Denied) && site.Entry.Isolated:
		return fmt.Errorf("the provisioner's Ceph user may not copy CephFS volumes: upgrade Holdfast on the cluster's machines: %w", err)
	case errors.Is(err, fault.Denied):
		return fmt.Errorf("the provisioner's Ceph user may not copy CephFS volumes: for an external Ceph, run `holdfast client external` "+
			"again; otherwise finish the upgrade of Holdfast: %w", err)
	}
	return err
}

// copyCondition returns the condition of a volume that is being created.
func (b *Backend) copyCondition(ctx context.Context, site clustermap.Site, r *record.Record) (storage.Condition, error) {
	if r.Origin == nil {
		return storage.Condition{Abnormal: true, Message: "the volume is being created"}, nil
	}
	lease, err := beaconOf(site, r).read(ctx)
	if job := b.copies.find(r.BackendName()); job != nil && job.isRunning() {
		lease, err = ceph.LeaseState{Held: true, Holder: job.describe()}, nil
	}
	if !lease.Held {
		message := "the volume is being created; its copy starts with the next request"
		if isCopied, _ := b.IsCopied(ctx, site, r); isCopied {
			message = "the volume is being created; its copy is complete, and the next request makes it ready"
		}
		return storage.Condition{Abnormal: true, Message: message}, err
	}
	state := storage.CopyRunning
	if lease.Holder == queued {
		state = storage.CopyPending
	}
	return storage.Condition{Abnormal: true, Message: "the volume is being copied: " + lease.Holder, Copy: state}, nil
}

// IsCopied reports whether the copy into a volume that is not ready has all its files.
func (b *Backend) IsCopied(ctx context.Context, site clustermap.Site, r *record.Record) (bool, error) {
	info, err := subvolumes(site, r).Info(ctx, volumeid.BackendName(r.CopyTarget()))
	if errors.Is(err, fault.NotFound) {
		return false, nil
	}
	return info.Quota > 0, err
}

// stopCopy stops the copy into a volume that never became ready, whichever controller runs it.
func (b *Backend) stopCopy(ctx context.Context, site clustermap.Site, r *record.Record) error {
	if job := b.copies.find(r.BackendName()); job != nil {
		job.cancel()
		select {
		case <-job.done:
			b.copies.forget(job)
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if !r.Unmade || r.Origin == nil && r.Rollback == nil {
		return nil
	}
	// A user without caps for the MDS cannot evict, but must be able to delete. The removal then waits for the MDS's own timeout.
	if err := subvolumes(site, r).EvictCopier(ctx, r.BackendName()); err != nil {
		b.Log.Debug("cannot evict the clients of an interrupted copy", "subvolume", r.BackendName(), "why", err)
	}
	return nil
}

// dropOwnSnapshot removes the temporary snapshot that was taken of a volume to clone it to r.
func dropOwnSnapshot(ctx context.Context, site clustermap.Site, r *record.Record) error {
	if r.Origin == nil || r.Origin.Kind != record.KindVolume {
		return nil
	}
	return removeSnapshot(ctx, site, r)
}
