package controller

import (
	"context"
	"errors"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Lookup returns the records that match the query. A record's key is computed from its name or ID, so no other record is read.
func (ad *Admin) Lookup(ctx context.Context, q volumeapi.Query) (volumeapi.Inventory, error) {
	var found volumeapi.Inventory
	if q.Driver != "" && q.Driver != ad.Backend.Driver() {
		return found, nil
	}
	problems, err := ad.eachSite(ctx, func(site clustermap.Site) error {
		list, err := ad.lookUp(ctx, site, q)
		found.Records = append(found.Records, list...)
		return err
	})
	found.Problems = problems
	return found, err
}

func (ad *Admin) lookUp(ctx context.Context, site clustermap.Site, q volumeapi.Query) ([]volumeapi.Record, error) {
	keys := []string{volumeid.Hash(ad.Backend.Driver(), q.Kind, q.Name)}
	if h, err := ad.handle(q.Name); err == nil {
		keys = slices.Insert(keys, 0, h.NameHash)
	}
	list, err := ad.matching(ctx, site, q, keys)
	if err != nil || len(list) > 0 || !q.Adopted {
		return list, err
	}
	// The key of an adopted record cannot be computed from its name. Such records can only exist if ceph-csi has used the cluster.
	handles, err := ad.Backend.Adoptable(ctx, site, q.Kind)
	if isTransient(err) {
		return nil, err
	}
	if len(handles) == 0 { // the list is also empty if the journal is missing or access is denied
		return nil, nil
	}
	if keys, err = ad.storeFor(site, q.Kind).Keys(ctx); err != nil {
		return nil, err
	}
	return ad.matching(ctx, site, q, keys)
}

// matching describes the records under keys that match the query.
func (ad *Admin) matching(ctx context.Context, site clustermap.Site, q volumeapi.Query, keys []string) ([]volumeapi.Record, error) {
	store := ad.storeFor(site, q.Kind)
	records, err := store.ReadAll(ctx, keys, ad.logDamaged)
	if err != nil {
		return nil, err
	}
	var list []volumeapi.Record
	for i, r := range records {
		if r == nil || !ofCluster(r, site.Entry.ID) || r.Name != q.Name && r.Handle(site.Entry.ID).String() != q.Name {
			continue
		}
		names, err := ad.originName(ctx, site, r.Origin)
		if err != nil {
			return nil, err
		}
		d, err := ad.describe(ctx, storedRecord{site, store, keys[i], r}, names)
		if err != nil {
			return nil, err
		}
		if q.Condition && r.Kind == record.KindVolume && r.State != record.Creating {
			presence := ad.Backend.Present(ctx, site, []*record.Record{r})[0]
			c := listedCondition(r, presence)
			d.Condition = &volumeapi.Condition{
				Abnormal: c.GetAbnormal(), Message: c.GetMessage(), Lost: r.State == record.Ready && errors.Is(presence, record.ErrMissing),
			}
		}
		list = append(list, d)
	}
	return list, nil
}

// originName maps the handle of a record's source to the source's name. The map is empty if there is no source, or it is gone.
func (ad *Admin) originName(ctx context.Context, site clustermap.Site, o *record.Origin) (map[string]string, error) {
	names := map[string]string{}
	if o == nil {
		return names, nil
	}
	h, notOurs := ad.handle(o.Handle)
	if notOurs != nil {
		return names, ctx.Err()
	}
	r, err := ad.storeFor(site, o.Kind).Read(ctx, h.NameHash)
	switch {
	case errors.Is(err, fault.NotFound), errors.Is(err, fault.Precondition): // Precondition: the record cannot be decoded
	case err != nil:
		return nil, err
	default:
		addNames(names, r, site.Entry.ID)
	}
	return names, nil
}
