package controller

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// An orphan is an image, subvolume or snapshot without a record. A record is an orphan too if its object is gone or its operation was
// abandoned.
//
// A creation in progress is never mistaken for an orphan. A record is created before its objects and removed after them, and object names
// are random and never reused. A search lists the objects first and reads the records afterwards, so an object that has no record at that
// point can never get one. A deletion does not rely on an earlier search, but repeats both steps in the same order. If a controller creates
// an object after losing its lease and its record, that object is a true orphan.
//
// An unreadable record could belong to any object. While such a record exists, objects without a record are not deleted.

// orphanMinAge is how long a record must be idle, or an image must be in the trash, to count as an orphan. Callers retry, and background
// work takes time.
const orphanMinAge = 10 * time.Minute

// orphan describes an orphan that a search found, with the information needed to delete it.
type orphan struct {
	volumeapi.Orphan
	site    clustermap.Site
	holding *record.Holding
	kept    *storedRecord
}

// Orphans searches every cluster in the cluster map for orphans.
func (search *OrphanSearch) Orphans(ctx context.Context) (volumeapi.Orphans, error) {
	var found volumeapi.Orphans
	list, problems, err := search.search(ctx)
	for _, o := range list {
		found.Orphans = append(found.Orphans, o.Orphan)
	}
	found.Problems = problems
	if err == nil {
		search.count(found.Orphans)
	}
	return found, err
}

// DeleteOrphans deletes each object in ids that is still an orphan of this driver.
func (search *OrphanSearch) DeleteOrphans(ctx context.Context, ids []string) ([]volumeapi.Deletion, error) {
	var done []volumeapi.Deletion
	mine := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !strings.HasPrefix(id, string(search.Backend.Driver())+"/") })
	if len(mine) == 0 {
		return nil, nil
	}
	list, _, err := search.search(ctx)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(list, func(a, b orphan) int { return order(a) - order(b) })
	for _, id := range mine {
		if !slices.ContainsFunc(list, func(o orphan) bool { return o.ID == id }) {
			done = append(done, volumeapi.Deletion{ID: id, Error: "it is no longer an orphan, or no longer exists"})
		}
	}
	for _, o := range list {
		if !slices.Contains(mine, o.ID) {
			continue
		}
		outcome := volumeapi.Deletion{ID: o.ID}
		if err := search.deleteOrphan(ctx, o); err != nil {
			outcome.Error = err.Error()
		} else {
			search.census.forgetLost(o.ID)
			search.Log.Info("orphan deleted", logging.KeyDriver, o.Driver, "kind", o.Kind, logging.KeyName, o.Name, "where", o.Where)
		}
		done = append(done, outcome)
	}
	search.recount(list, done)
	return done, nil
}

// recount subtracts the deleted orphans from the result of the last orphan search.
func (search *OrphanSearch) recount(list []orphan, done []volumeapi.Deletion) {
	var left []volumeapi.Orphan
	for _, o := range list {
		if !slices.ContainsFunc(done, func(d volumeapi.Deletion) bool { return d.ID == o.ID && d.Error == "" }) {
			left = append(left, o.Orphan)
		}
	}
	search.count(left)
}

// order returns the sort rank of an orphan, so that snapshots come before their volumes.
func order(o orphan) int {
	if o.Kind == volumeapi.OrphanSnapshot {
		return 0
	}
	return 1
}

// survey holds the result of searching one site for orphans.
type survey struct {
	site     clustermap.Site
	fsid     string
	holdings record.Holdings
	listed   bool // holdings is complete, apart from its Refused
	trash    trashIndex
	records  recordSet
	// undecided has the orphan IDs of records that may be lost, but are not listed: a controller may be working on them, or the check failed.
	undecided []string
	unchecked []string // a message for each record whose check failed
}

// search finds the orphans. The problems result lists the parts of the clusters that could not be read.
func (search *OrphanSearch) search(ctx context.Context) (list []orphan, problems []string, err error) {
	defer func() {
		if err != nil && ctx.Err() == nil {
			search.census.recordFailure()
			search.reportLost()
		}
	}()
	var surveys []*survey
	problems, err = search.eachSite(ctx, func(site clustermap.Site) (err error) {
		v := &survey{site: site}
		if v.fsid, err = site.Cluster.FSID(ctx); err != nil {
			return err
		}
		v.holdings, err = search.Backend.Holdings(ctx, site)
		v.listed, v.trash = err == nil, indexTrash(v.holdings)
		surveys = append(surveys, v)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	reachedAll := len(problems) == 0
	for _, v := range surveys { // read the records only after listing all objects; see the top of this file
		if v.records, err = search.read(ctx, v.site); err != nil {
			return nil, nil, err
		}
		earlier, err := search.readEarlier(ctx, v.site)
		if err != nil {
			return nil, nil, err
		}
		maps.Copy(v.records.involved, earlier.involved)
		problems = append(append(problems, v.records.damaged...), earlier.damaged...)
		for _, what := range v.holdings.Refused {
			problems = append(problems, fmt.Sprintf("%s: cluster %s: %s %s", search.Backend.Driver(), v.site.Entry.ID, volumeapi.NoPermission, what))
		}
	}
	for _, v := range surveys {
		unknown, err := search.unrecordedOrphans(ctx, v, surveys, problems)
		if err != nil {
			return nil, nil, err
		}
		stale, err := search.stale(ctx, v)
		if err != nil {
			return nil, nil, err
		}
		list = append(append(list, unknown...), stale...)
	}
	for _, v := range surveys { // these records were read, so they cast no doubt on the objects without a record
		problems = append(problems, v.unchecked...)
	}
	slices.SortFunc(list, func(a, b orphan) int { return strings.Compare(a.ID, b.ID) })
	// Two entries of the cluster map may refer to the same cluster.
	list = slices.CompactFunc(list, func(a, b orphan) bool { return a.ID == b.ID })
	search.census.recordLost(surveys, list, reachedAll, search.removedClusters())
	for _, v := range surveys {
		search.noteLost(ctx, v.site)
	}
	return list, problems, nil
}

// readEarlier reads the records that were written before the site's cluster map entry was given a RADOS namespace. RBD images moved to that
// namespace with their records, but CephFS subvolumes did not, and would all look like orphans.
func (search *OrphanSearch) readEarlier(ctx context.Context, site clustermap.Site) (recordSet, error) {
	if search.Backend.Driver() != storage.CephFS || site.Entry.RadosNamespace == "" || site.Entry.Isolated {
		return recordSet{}, nil
	}
	site.Entry.RadosNamespace = ""
	return search.read(ctx, site)
}

// unrecordedOrphans returns the objects in survey v that have no record in any survey. All surveys are checked because two cluster map
// entries for the same cluster may share a subvolume group but keep separate records.
func (search *OrphanSearch) unrecordedOrphans(ctx context.Context, v *survey, surveys []*survey, problems []string) ([]orphan, error) {
	known := func(incarnation string) bool {
		return slices.ContainsFunc(surveys, func(o *survey) bool { return o.fsid == v.fsid && o.records.involved[incarnation] })
	}
	var list []orphan
	var users map[string]string
	for i := range v.holdings.List {
		h := &v.holdings.List[i]
		if known(h.Incarnation) || h.Kind == record.HoldingVolume && h.Kept {
			continue // the janitor frees a tombstone together with its last snapshot
		}
		if h.Kind == record.HoldingTrash && search.Now().Sub(h.Since) < orphanMinAge {
			continue // the object is being freed
		}
		if err := search.Backend.Look(ctx, v.site, h); err != nil {
			return nil, err
		}
		if h.Gone || h.Kept {
			continue // deleted since it was listed
		}
		if users == nil {
			var err error
			if users, err = claimingNodes(ctx, v.site); err != nil {
				return nil, err
			}
		}
		o := search.orphanOf(v, h)
		switch node := users[h.Incarnation]; {
		case len(problems) > 0:
			o.Kept = "it may not be an orphan, because the search for its volume record was incomplete: " + problems[0]
		case len(h.Clients) > 0:
			o.Kept = "clients have it open: " + strings.Join(h.Clients, ", ")
		case node != "":
			o.Kept = "node " + node + " reports it as attached: unmount it there"
		}
		list = append(list, o)
	}
	return list, nil
}

// claimingNodes maps each volume's incarnation to a node whose note claims the volume.
func claimingNodes(ctx context.Context, site clustermap.Site) (map[string]string, error) {
	list, err := site.Entry.Notes(site.Cluster).List(ctx, "")
	if err != nil {
		return nil, err
	}
	users := map[string]string{}
	for _, note := range list {
		if h, err := volumeid.Parse(note.Value.Volume); err == nil && note.Value.Fenced == nil {
			users[h.Incarnation] = string(note.Value.Node)
		}
	}
	return users, nil
}

func (search *OrphanSearch) orphanOf(v *survey, h *record.Holding) orphan {
	o := volumeapi.Orphan{
		Driver: search.Backend.Driver(), Cluster: v.site.Entry.ID, Name: h.Name, Where: h.Location.String(), Bytes: h.Size,
		Why: "no volume record refers to it", Touched: h.Since,
	}
	switch h.Kind {
	case record.HoldingSnapshot:
		o.Kind, o.Name, o.Effect = volumeapi.OrphanSnapshot, h.Of+"@"+h.Name, "removes the snapshot; volumes created from it are not affected"
	case record.HoldingTrash:
		o.Kind, o.Why, o.Effect = volumeapi.OrphanTrash, "the image is in the RBD trash, and the background cleanup has not removed it yet",
			"frees its space"
	default:
		switch {
		case h.Broken:
			o.Kind, o.Why, o.Effect = volumeapi.OrphanName, "the image is listed but cannot be opened: its creation or removal was interrupted",
				"removes the image's stale entry from the RBD directory"
		case o.Driver == storage.CephFS:
			o.Kind, o.Effect = volumeapi.OrphanSubvolume, "deletes the subvolume and all files in it; its snapshots are kept"
		default:
			o.Kind, o.Effect = volumeapi.OrphanImage, "deletes the image and all data in it; its snapshots are kept"
		}
	}
	where := h.Location.String() + "/"
	if h.ID != "" {
		where += h.ID + "/"
	}
	o.ID = strings.Join([]string{string(o.Driver), o.Kind, v.fsid, where + o.Name}, "/")
	return orphan{Orphan: o, site: v.site, holding: h}
}

// deleteOrphan deletes an orphan that was just found.
func (search *OrphanSearch) deleteOrphan(ctx context.Context, o orphan) error {
	if o.Kept != "" {
		return fault.New(fault.Busy, "%s", o.Kept)
	}
	if o.kept != nil {
		return search.deleteStale(ctx, *o.kept)
	}
	// The object can never get a record. The backend checks again that no client has it open.
	if err := search.Backend.Discard(ctx, o.site, *o.holding); err != nil {
		return err
	}
	search.janitor.wake(o.site, o.holding.Incarnation)
	return nil
}
