package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// storedRecord pairs a record with the location from which it was read.
type storedRecord struct {
	site   clustermap.Site
	store  *record.Store
	key    string
	record *record.Record
}

// recordSet holds all records of a cluster.
type recordSet struct {
	list        []storedRecord
	damaged     []string // records that cannot be read
	damagedKeys []string
	involved    map[string]bool // incarnations that some record refers to
}

// lost reports whether a snapshot belongs to a group that has no record. It returns false if any record is unreadable, because that record
// may be the group's. A group that is being created is never reported: its record is created before its snapshots' records, and is read
// after them.
func (all recordSet) lost(r *record.Record) bool {
	if r.GroupSnapshot == "" || len(all.damaged) > 0 {
		return false
	}
	h, err := volumeid.Parse(r.GroupSnapshot)
	return err == nil && !all.involved[h.Incarnation]
}

// read reads the records of all kinds on a site.
func (cat *catalog) read(ctx context.Context, site clustermap.Site) (recordSet, error) {
	all := recordSet{involved: map[string]bool{}}
	for _, store := range []*record.Store{cat.store(site), cat.snapshots(site), cat.groups(site)} {
		keys, err := store.Keys(ctx)
		if err != nil {
			return all, err
		}
		records, err := store.ReadAll(ctx, keys, func(key string, err error) {
			cat.logDamaged(key, err)
			all.damaged, all.damagedKeys = append(all.damaged, err.Error()), append(all.damagedKeys, key)
		})
		if err != nil {
			return all, err
		}
		for i, r := range records {
			if r != nil {
				all.list = append(all.list, storedRecord{site, store, keys[i], r})
				all.involved[r.Incarnation] = true
				for _, old := range r.Abandoned { // not orphans: the call that resumes the creation removes their leftovers
					all.involved[old] = true
				}
			}
		}
	}
	return all, nil
}

// eachSite calls fn for each cluster in the cluster map, with the service's own credentials. It returns a message for each cluster that
// failed.
func (cat *catalog) eachSite(ctx context.Context, fn func(clustermap.Site) error) (problems []string, err error) {
	clusters, err := cat.Clusters.Clusters()
	if err != nil {
		return nil, err
	}
	for _, c := range clusters {
		site, err := cat.connect(ctx, c.ID, nil)
		if err == nil {
			err = fn(site)
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if err != nil {
			problems = append(problems, fmt.Sprintf("%s: cluster %s: %v", cat.Backend.Driver(), c.ID, err))
		}
	}
	return problems, nil
}

// Inventory returns every record of the driver, on every cluster in the cluster map.
func (ad *Admin) Inventory(ctx context.Context) (volumeapi.Inventory, error) {
	return ad.inventory(ctx, false, "")
}

func (ad *Admin) inventory(ctx context.Context, checked bool, volume string) (volumeapi.Inventory, error) {
	var found volumeapi.Inventory
	problems, err := ad.eachSite(ctx, func(site clustermap.Site) error {
		all, err := ad.read(ctx, site)
		if err != nil {
			return err
		}
		found.Problems = append(found.Problems, all.damaged...)
		names := map[string]string{}
		for _, k := range all.list {
			addNames(names, k.record, site.Entry.ID)
		}
		if name := names[volume]; volume != "" {
			all.list = slices.DeleteFunc(all.list, func(k storedRecord) bool {
				r := k.record
				isSnapshot := r.Kind == record.KindSnapshot && r.Origin != nil && (r.Origin.Handle == volume || name != "" &&
					names[r.Origin.Handle] == name)
				return !isSnapshot && (r.Kind != record.KindVolume || r.Name != name)
			})
		}
		described := make([]volumeapi.Record, len(all.list))
		group, describing := errgroup.WithContext(ctx)
		group.SetLimit(batch)
		for i, k := range all.list {
			if ofCluster(k.record, site.Entry.ID) {
				group.Go(func() (err error) {
					described[i], err = ad.describe(describing, k, names)
					return err
				})
			}
		}
		if err := group.Wait(); err != nil {
			return err
		}
		if checked {
			ad.addSnapshotConditions(ctx, all.list, described)
		}
		found.Records = append(found.Records, slices.DeleteFunc(described, func(r volumeapi.Record) bool { return r.ID == "" })...)
		return nil
	})
	found.Problems = append(found.Problems, problems...)
	return found, err
}

// addNames maps a record's present and earlier handles to its name.
func addNames(names map[string]string, r *record.Record, cluster storage.ClusterID) {
	for _, handle := range append(earlierHandles(r, cluster), r.Handle(cluster).String()) {
		names[handle] = r.Name
	}
}

// describe converts a record to the API's type. The names parameter maps the handles of all records to their names.
func (ad *Admin) describe(ctx context.Context, k storedRecord, names map[string]string) (volumeapi.Record, error) {
	r := k.record
	d := volumeapi.Record{
		Kind: r.Kind, Driver: r.Driver, Cluster: k.site.Entry.ID, Name: r.Name, ID: r.Handle(k.site.Entry.ID).String(),
		State: string(r.State), Bytes: r.Size, Block: r.Block, Claim: claimOf(r), Created: r.Created, Backend: r.BackendName(),
		Adopted: r.Foreign != nil, Context: r.Context, Parameters: r.Requested(), Earlier: earlierHandles(r, k.site.Entry.ID),
	}
	if r.Origin != nil {
		d.Origin = &volumeapi.Origin{Kind: r.Origin.Kind, ID: r.Origin.Handle, Name: names[r.Origin.Handle]}
		if d.Origin.Name == "" {
			d.Origin.FormerName = r.Origin.Name
		}
	}
	if r.Rollback != nil {
		d.RollbackTo = r.Rollback.Source()
	}
	if t := r.CurrentTenure(); t != nil {
		d.Tenure = &volumeapi.Tenure{Node: string(t.Node), Since: t.Since, Latest: t.Latest}
	}
	if r.Encryption != nil {
		d.Encryption = r.Encryption.KMS
	}
	for _, n := range slices.Sorted(maps.Keys(r.Published)) {
		p := r.Published[n]
		d.Nodes = append(d.Nodes, volumeapi.Node{ID: string(n), Mode: p.Mode, ReadOnly: p.ReadOnly, Since: p.Since})
	}
	for _, n := range slices.Sorted(maps.Keys(r.Fences)) {
		f := r.Fences[n]
		shown := volumeapi.Fence{Node: string(n), Since: f.Since, By: f.By}
		for _, c := range f.Clients {
			shown.Clients = append(shown.Clients, string(c))
		}
		d.Fences = append(d.Fences, shown)
	}
	work, err := ad.work(ctx, k)
	d.Work = work
	return d, err
}

// work returns the operation in progress for a record, or nil.
func (ad *Admin) work(ctx context.Context, k storedRecord) (*volumeapi.Work, error) {
	w := volumeapi.Work{}
	switch r := k.record; {
	case r.State == record.Deleting:
		w.What = "being deleted"
	case r.State == record.Creating:
		w.What = "being created"
		if r.Kind == record.KindVolume && r.Origin != nil {
			if c, err := ad.Backend.Condition(ctx, k.site, r); err == nil {
				w.What, w.Copy = c.Message, c.Copy
			}
		}
	case r.Flatten:
		w.What = "waiting to be flattened"
		if done, total := ad.cleaner.flattener.progress(k.key); total > 0 {
			w.What = fmt.Sprintf("being flattened: %d %% done", done*100/total)
		}
		return &w, nil // a flatten operation holds no lease
	default:
		return nil, nil //nolint:nilnil // no operation is in progress
	}
	lease, err := k.store.Lease(ctx, k.key)
	if errors.Is(err, fault.NotFound) { // finished meanwhile
		return &w, nil
	}
	w.Holder, w.Touched = lease.Holder, lease.Changed.UTC()
	return &w, err
}

// claimOf returns the metadata that the provisioner or the snapshotter added to the request (--extra-create-metadata), or nil.
func claimOf(r *record.Record) *volumeapi.Claim {
	first := func(keys ...string) string {
		for _, key := range keys {
			if value := r.Owner[key]; value != "" {
				return value
			}
		}
		return ""
	}
	c := volumeapi.Claim{
		Namespace: first("pvc/namespace", "volumesnapshot/namespace"),
		Name:      first("pvc/name", "volumesnapshot/name"),
		Volume:    first("pv/name", "volumesnapshotcontent/name"),
	}
	if c == (volumeapi.Claim{}) {
		return nil
	}
	return &c
}
