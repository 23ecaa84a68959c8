package controller

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// foreign parses the ID of a volume that ceph-csi created. If the ID is not in ceph-csi's format, it returns the error that the caller
// passed in. For an unknown cluster it returns fault.Invalid, never NotFound, because the volume may still exist.
func (cat *catalog) foreign(id string, cause error) (volumeid.Handle, error) {
	f, err := volumeid.ParseForeign(id)
	if err != nil {
		return volumeid.Handle{}, cause
	}
	entry, err := cat.Clusters.Cluster(storage.ClusterID(f.Cluster))
	if err != nil {
		return volumeid.Handle{}, fault.New(fault.Invalid,
			`%v; if ceph-csi uses the clusterID %q for one of these clusters, add this to that cluster's entry in the cluster map: "cephCSI": `+
				`{"clusterIDs": [%q]}`, err, f.Cluster, f.Cluster)
	}
	return f.Handle(cat.Backend.Driver(), entry.ID), nil
}

// readRecord reads the record of a volume or snapshot without taking its lease. If ceph-csi created the object and it has no record yet,
// readRecord builds a record in memory.
func (cat *catalog) readRecord(ctx context.Context, site clustermap.Site, kind string, h volumeid.Handle) (*record.Record, error) {
	r, err := cat.storeFor(site, kind).Read(ctx, h.NameHash)
	if errors.Is(err, fault.NotFound) && !h.Foreign.IsZero() {
		return cat.adopt(ctx, site, kind, h)
	}
	return r, err
}

func (cat *catalog) storeFor(site clustermap.Site, kind string) *record.Store {
	if kind == record.KindSnapshot {
		return cat.snapshots(site)
	}
	return cat.store(site)
}

// leaseRecord takes the lease on the record of a volume or snapshot. For an object that ceph-csi created, it creates the record on first
// use. The record is needed to store publications and the start of a deletion, because Holdfast does not write to ceph-csi's journal. If
// toDelete is true, leaseRecord also accepts an object that ceph-csi has partly deleted.
func (cat *catalog) leaseRecord(
	ctx context.Context, site clustermap.Site, kind string, h volumeid.Handle, toDelete bool,
) (context.Context, *record.Held, error) {
	store := cat.storeFor(site, kind)
	work, held, err := store.Hold(ctx, h.NameHash)
	if !errors.Is(err, fault.NotFound) || h.Foreign.IsZero() {
		return work, held, err
	}
	fresh, err := cat.adopt(ctx, site, kind, h)
	if err == nil && fresh.State != record.Ready && !toDelete {
		err = fault.New(fault.NotFound, "ceph-csi has partly deleted %s %q", kind, fresh.Name)
	}
	if err != nil {
		return nil, nil, err
	}
	work, held, created, err := store.Acquire(ctx, h.NameHash, fresh)
	if err != nil || !created {
		return work, held, err
	}
	// Another controller may have deleted the volume and its record since the journal was read.
	if _, err := cat.Backend.Adopt(work, site, kind, h); errors.Is(err, fault.NotFound) {
		defer held.Release(ctx)
		return nil, nil, errors.Join(err, held.Remove(work))
	}
	cat.log(fresh).Info("adopted from ceph-csi", "kind", kind)
	return work, held, nil
}

func (cat *catalog) adopt(ctx context.Context, site clustermap.Site, kind string, h volumeid.Handle) (*record.Record, error) {
	r, err := cat.Backend.Adopt(ctx, site, kind, h)
	if err == nil {
		r.Created = cat.Now().UTC()
	}
	if errors.Is(err, fault.Denied) { // the user may have got the caps since the connection was opened, and the caller retries
		site.Cluster.Renew()
	}
	return r, err
}

// hasRecord reports whether the volume has a record. A ceph-csi volume without a record was never published by Holdfast, so there is no
// need to adopt it.
func (cat *catalog) hasRecord(ctx context.Context, h volumeid.Handle, secrets map[string]string) (bool, error) {
	if h.Foreign.IsZero() {
		return true, nil
	}
	site, err := cat.connect(ctx, h.Cluster, secrets)
	if err != nil {
		return false, err
	}
	_, err = cat.store(site).Read(ctx, h.NameHash)
	if errors.Is(err, fault.NotFound) {
		return false, nil
	}
	return err == nil, err
}

// Adoptable lists the volumes in ceph-csi's journals, on every cluster in the cluster map.
func (ad *Admin) Adoptable(ctx context.Context) (volumeapi.Adoptables, error) {
	var found volumeapi.Adoptables
	// An old connection lacks the caps for pools that were granted since, and such pools are left out without an error.
	if _, err := ad.eachSite(ctx, func(site clustermap.Site) error {
		site.Cluster.Renew()
		return nil
	}); err != nil {
		return found, err
	}
	problems, err := ad.eachSite(ctx, func(site clustermap.Site) error {
		handles, err := ad.Backend.Adoptable(ctx, site, record.KindVolume)
		if err != nil {
			return err
		}
		list := make([]volumeapi.Adoptable, len(handles))
		var group errgroup.Group // without a context: one unreadable volume must not cancel the others
		group.SetLimit(readers)
		for i, h := range handles {
			group.Go(func() error {
				list[i] = ad.adoptable(ctx, site, h)
				return nil
			})
		}
		_ = group.Wait()
		found.Volumes = append(found.Volumes, list...)
		return ctx.Err()
	})
	found.Problems = problems
	return found, err
}

// readers is a limit on how many ceph-csi volumes are read concurrently. Each read opens an image or sends a manager command.
const readers = 8

// adoptable describes a ceph-csi volume. If the volume cannot be read, the error is reported as the reason why it cannot be adopted now.
func (ad *Admin) adoptable(ctx context.Context, site clustermap.Site, h volumeid.Handle) volumeapi.Adoptable {
	a := volumeapi.Adoptable{Driver: h.Driver, Cluster: site.Entry.ID, ID: h.String()}
	r, err := ad.store(site).Read(ctx, h.NameHash)
	a.Adopted = err == nil
	if errors.Is(err, fault.NotFound) {
		r, err = ad.Backend.Adopt(ctx, site, record.KindVolume, h)
	}
	if err != nil {
		a.Refused = err.Error()
		return a
	}
	if r.State == record.Deleting {
		a.Refused = "deletion was started but not finished: delete the volume or snapshot again, with Holdfast or ceph-csi"
	}
	a.ID, a.Name, a.Bytes, a.Backend, a.Where = r.Handle(site.Entry.ID).String(), r.Name, r.Size, r.BackendName(), r.Context["pool"]
	if a.Driver == storage.CephFS {
		a.Where = r.Context["fsName"] + "/" + r.Group
	}
	return a
}
