package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/flight"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/rpc/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/storage"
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
func (s *Server) Orphans(ctx context.Context) (volumeapi.Orphans, error) {
	var found volumeapi.Orphans
	list, problems, err := s.search(ctx)
	for _, o := range list {
		found.Orphans = append(found.Orphans, o.Orphan)
	}
	found.Problems = problems
	if err == nil {
		s.count(found.Orphans)
	}
	return found, err
}

// DeleteOrphans deletes each object in ids that is still an orphan of this driver.
func (s *Server) DeleteOrphans(ctx context.Context, ids []string) ([]volumeapi.Deletion, error) {
	var done []volumeapi.Deletion
	mine := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !strings.HasPrefix(id, string(s.Backend.Driver())+"/") })
	if len(mine) == 0 {
		return nil, nil
	}
	list, _, err := s.search(ctx)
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
		if err := s.deleteOrphan(ctx, o); err != nil {
			outcome.Error = err.Error()
		} else {
			s.Log.Info("orphan deleted", obs.KeyDriver, o.Driver, "kind", o.Kind, obs.KeyName, o.Name, "where", o.Where)
		}
		done = append(done, outcome)
	}
	s.recount(list, done)
	return done, nil
}

// recount subtracts the deleted orphans from the result of the last orphan search.
func (s *Server) recount(list []orphan, done []volumeapi.Deletion) {
	var left []volumeapi.Orphan
	for _, o := range list {
		if !slices.ContainsFunc(done, func(d volumeapi.Deletion) bool { return d.ID == o.ID && d.Error == "" }) {
			left = append(left, o.Orphan)
		}
	}
	s.count(left)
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
	records  recordSet
}

// search finds the orphans. The problems result lists the parts of the clusters that could not be read.
func (s *Server) search(ctx context.Context) (list []orphan, problems []string, err error) {
	var surveys []*survey
	problems, err = s.eachSite(ctx, func(site clustermap.Site) (err error) {
		v := &survey{site: site}
		if v.fsid, err = site.Cluster.FSID(ctx); err != nil {
			return err
		}
		v.holdings, err = s.Backend.Holdings(ctx, site)
		surveys = append(surveys, v)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	for _, v := range surveys { // read the records only after listing all objects; see the top of this file
		if v.records, err = s.read(ctx, v.site); err != nil {
			return nil, nil, err
		}
		earlier, err := s.readEarlier(ctx, v.site)
		if err != nil {
			return nil, nil, err
		}
		maps.Copy(v.records.involved, earlier.involved)
		problems = append(append(problems, v.records.damaged...), earlier.damaged...)
		for _, what := range v.holdings.Refused {
			problems = append(problems, fmt.Sprintf("%s: cluster %s: no permission to read %s", s.Backend.Driver(), v.site.Entry.ID, what))
		}
	}
	for _, v := range surveys {
		unknown, err := s.unrecordedOrphans(ctx, v, surveys, problems)
		if err != nil {
			return nil, nil, err
		}
		stale, err := s.stale(ctx, v)
		if err != nil {
			return nil, nil, err
		}
		list = append(append(list, unknown...), stale...)
	}
	slices.SortFunc(list, func(a, b orphan) int { return strings.Compare(a.ID, b.ID) })
	// Two entries of the cluster map may refer to the same cluster.
	return slices.CompactFunc(list, func(a, b orphan) bool { return a.ID == b.ID }), problems, nil
}

// readEarlier reads the records that were written before the site's cluster map entry was given a RADOS namespace. RBD images moved to that
// namespace with their records, but CephFS subvolumes did not, and would all look like orphans.
func (s *Server) readEarlier(ctx context.Context, site clustermap.Site) (recordSet, error) {
	if s.Backend.Driver() != storage.CephFS || site.Entry.RadosNamespace == "" || site.Entry.Isolated {
		return recordSet{}, nil
	}
	site.Entry.RadosNamespace = ""
	return s.read(ctx, site)
}

// unrecordedOrphans returns the objects in survey v that have no record in any survey. All surveys are checked because two cluster map
// entries for the same cluster may share a subvolume group but keep separate records.
func (s *Server) unrecordedOrphans(ctx context.Context, v *survey, surveys []*survey, problems []string) ([]orphan, error) {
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
		if h.Kind == record.HoldingTrash && s.Now().Sub(h.Since) < orphanMinAge {
			continue // the object is being freed
		}
		if err := s.Backend.Look(ctx, v.site, h); err != nil {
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
		o := s.orphanOf(v, h)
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

func (s *Server) orphanOf(v *survey, h *record.Holding) orphan {
	o := volumeapi.Orphan{
		Driver: s.Backend.Driver(), Cluster: v.site.Entry.ID, Name: h.Name, Where: h.Location.String(), Bytes: h.Size,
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

// stale returns the records whose object is gone or whose operation was abandoned.
func (s *Server) stale(ctx context.Context, v *survey) ([]orphan, error) {
	site, existing := v.site, map[string]bool{}
	for _, h := range v.holdings.List {
		if h.Kind != record.HoldingTrash {
			existing[h.Name] = true
		}
	}
	var list []orphan
	for _, k := range v.records.list {
		if !ofCluster(k.record, site.Entry.ID) {
			continue
		}
		reason, effect, err := s.staleness(ctx, k, existing, v.records)
		if err != nil {
			return nil, err
		}
		if reason == "" {
			continue
		}
		lease, err := k.store.Lease(ctx, k.key)
		if errors.Is(err, fault.NotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		o := volumeapi.Orphan{
			Kind: volumeapi.OrphanRecord, Driver: k.record.Driver, Cluster: site.Entry.ID, Name: k.record.Name, Where: record.Pool,
			Why: reason, Effect: effect, Claim: claimOf(k.record), Touched: lease.Changed.UTC(), Bytes: k.record.Size,
		}
		o.ID = strings.Join([]string{string(o.Driver), o.Kind, string(o.Cluster), k.record.Kind, k.record.Incarnation}, "/")
		recent := s.Now().Sub(lease.Changed) < orphanMinAge
		if lease.Held || recent && !isStillReady(ctx, k) {
			continue // a controller is working on it, or its caller may retry
		}
		if o.Kept = whyNotDelete(k.record); recent && o.Kept == "" {
			o.Kept = "it was used within the last ten minutes: wait, or delete the volume"
		}
		list = append(list, orphan{Orphan: o, site: site, kept: &k})
	}
	return list, nil
}

// isStillReady reports whether a volume was ready with the same image or subvolume before and after that was found to be missing. Then
// no deletion or rollback explains the loss.
func isStillReady(ctx context.Context, k storedRecord) bool {
	ready := func(r *record.Record) bool {
		return r.Kind == record.KindVolume && r.State == record.Ready && r.Rollback == nil
	}
	if !ready(k.record) {
		return false
	}
	now, err := k.store.Read(ctx, k.key)
	return err == nil && ready(now) && now.BackendName() == k.record.BackendName()
}

// whyNotDelete returns why a record must not be deleted, or "".
func whyNotDelete(r *record.Record) string {
	switch {
	case len(r.Published) > 0:
		return "it is published to " + strings.Join(publishedNodes(r), ", ") + ": unpublish it first"
	case len(r.Users) > 0:
		return fmt.Sprintf("it is used by %d read-only volumes: delete them first", len(r.Users))
	}
	return ""
}

// staleness returns why a record is stale, or "" if it is not. The caller passes the object names that it listed before reading the record,
// and all records that it read together with this one. If the record's object is not among those names, staleness checks again whether it
// exists.
func (s *Server) staleness(
	ctx context.Context, k storedRecord, existing map[string]bool, all recordSet,
) (reason, effect string, err error) {
	switch r := k.record; {
	case all.lost(r):
		return "its group snapshot no longer exists", "removes the snapshot and its metadata record; volumes created from it are not affected",
			nil
	case r.GroupSnapshot != "" || r.Kind == record.KindGroup && r.State == record.Ready:
		return "", "", nil // a group's snapshot is deleted with the group's record
	case r.State == record.Creating:
		return "its creation was started and never finished",
			"removes the incomplete data and its metadata record; a new request creates the volume or snapshot again",
			nil
	case r.State == record.Deleting:
		return "its deletion was started and never finished", "finishes the deletion" + foreignLoss(r), nil
	case r.ReadOnly || existing[r.BackendName()]:
		return "", "", nil
	}
	missing, err := s.missing(ctx, k)
	if err != nil || !missing {
		return "", "", err
	}
	return k.record.BackendName() + " is missing: it was removed outside of Holdfast, and its data is lost",
		"removes the metadata record; also delete any PersistentVolume or VolumeSnapshotContent that refers to it", nil
}

// foreignLoss describes the data that would be destroyed by finishing the deletion of a ceph-csi volume or snapshot. The object may be
// intact, and ceph-csi may be using it again.
func foreignLoss(r *record.Record) string {
	switch {
	case r.Foreign == nil:
		return ""
	case r.Kind == record.KindSnapshot:
		return fmt.Sprintf(": deletes ceph-csi's snapshot %s of %s, if ceph-csi's journal still has it", r.Foreign.Image, r.Foreign.Source)
	}
	return fmt.Sprintf(": deletes %s, which ceph-csi created, and all data in it, if ceph-csi's journal still has it; "+
		"do not do this if the volume was moved back to ceph-csi", r.Foreign.Image)
}

// missing reports whether the object of a ready record is gone although the record has not changed.
func (s *Server) missing(ctx context.Context, k storedRecord) (bool, error) {
	if existing := s.Backend.Present(ctx, k.site, []*record.Record{k.record})[0]; !errors.Is(existing, record.ErrMissing) {
		return false, existing
	}
	now, err := k.store.Read(ctx, k.key)
	if errors.Is(err, fault.NotFound) {
		return false, nil
	}
	return err == nil && now.Incarnation == k.record.Incarnation && now.State == record.Ready, err
}

// deleteOrphan deletes an orphan that was just found.
func (s *Server) deleteOrphan(ctx context.Context, o orphan) error {
	if o.Kept != "" {
		return fault.New(fault.Busy, "%s", o.Kept)
	}
	if o.kept != nil {
		return s.deleteStale(ctx, *o.kept)
	}
	// The object can never get a record. The backend checks again that no client has it open.
	if err := s.Backend.Discard(ctx, o.site, *o.holding); err != nil {
		return err
	}
	s.janitor.wake(o.site, o.holding.Incarnation)
	return nil
}

// deleteStale deletes a record and its object under the lease, if the record has not changed.
func (s *Server) deleteStale(ctx context.Context, k storedRecord) error {
	lease, err := k.store.Lease(ctx, k.key)
	if err == nil && lease.Held {
		return fault.New(fault.Busy, "the controller %s is currently working on this volume or snapshot", lease.Holder)
	}
	if err == nil {
		_, err = flight.Do(ctx, s.flights, k.key, func(ctx context.Context) (struct{}, error) { return struct{}{}, s.undoStale(ctx, k) })
	}
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

func (s *Server) undoStale(ctx context.Context, k storedRecord) error {
	work, held, err := k.store.Hold(ctx, k.key)
	if err != nil {
		return err
	}
	defer held.Release(ctx)
	r := held.Record
	if r.Incarnation != k.record.Incarnation || r.State != k.record.State {
		return fault.New(fault.Aborted, "another request resumed the operation: the volume or snapshot is now in the state %s", r.State)
	}
	if reason := whyNotDelete(r); reason != "" {
		return fault.New(fault.Busy, "%s", reason)
	}
	if r.State == record.Ready && r.GroupSnapshot == "" {
		missing, err := s.missing(work, k)
		if err != nil {
			return err
		}
		if !missing {
			return fault.New(fault.Aborted, "%s exists again", r.BackendName())
		}
	}
	switch {
	case r.GroupSnapshot != "":
		err = s.dropLost(work, k.site, held)
	case r.Kind == record.KindSnapshot:
		err = s.dropSnapshot(work, k.site, held)
	case r.Kind == record.KindGroup:
		err = s.dropGroup(work, k.site, held)
	default:
		err = s.finishDelete(work, k.site, held)
	}
	return held.Outcome(err)
}
