package controller

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// The record of a group snapshot lists the handles of its members, and each member has its own snapshot record. The group's record is
// created before the members' records and removed after them. An interrupted group snapshot is removed and taken again, because its
// snapshots may be from different times.
//
// Leases are taken first on the group, then on the snapshots, and then on the volumes in the order of their record keys. This prevents a
// deadlock between two groups that share volumes.

// takeGroup leases the record and brings the group to Ready.
func (g *GroupSnapshots) takeGroup(ctx context.Context, site clustermap.Site, key string, fresh *record.Record) (groupRecords, error) {
	work, held, existing, err := createRecord(ctx, g.groups(site), key, fresh, func() error { return g.describeGroup(ctx, site, fresh) })
	if err != nil {
		return groupRecords{}, finalIfExhausted(err)
	}
	if existing == nil {
		defer held.Release(ctx)
		existing = held.Record
	}
	if err := sameVolumes(existing, fresh); err != nil {
		return groupRecords{}, err
	}
	if existing.State == record.Ready {
		members, err := g.members(ctx, site, existing)
		return groupRecords{existing, members}, err
	}
	if existing.Resumed {
		if err := g.cleaner.dropGroup(work, site, held); err != nil {
			return groupRecords{}, held.Outcome(err)
		}
		fresh.Incarnation = newIncarnation() // see the same step in Server.create
		return g.takeGroup(ctx, site, key, fresh)
	}
	members, err := g.finishGroup(work, site, held)
	if err != nil {
		g.recheckGroup(ctx, site, key, held, members)
		return groupRecords{}, held.Outcome(err)
	}
	g.log(held.Record).Info("group snapshot taken", "snapshots", len(members))
	return groupRecords{held.Record, members}, nil
}

// sameVolumes returns fault.Exists if the existing group and the requested group have different volumes.
func sameVolumes(have, want *record.Record) error {
	if !slices.EqualFunc(have.Members, want.Members, func(a, b record.Member) bool { return a.Volume == b.Volume }) {
		return fault.New(fault.Exists, "group snapshot %q already exists with %d volumes, but the request lists a different set of %d volumes",
			want.Name, len(have.Members), len(want.Members))
	}
	return nil
}

// describeGroup completes a group's record from its volumes' records. It assigns the snapshots' handles in advance, so that the snapshots
// can always be found from the group's record.
func (g *GroupSnapshots) describeGroup(ctx context.Context, site clustermap.Site, fresh *record.Record) error {
	if err := g.Backend.CanSnapshotTogether(ctx, site); err != nil {
		return err
	}
	for i := range fresh.Members {
		m, err := g.freshMember(ctx, site, fresh, i)
		if err != nil {
			return err
		}
		m.Incarnation = newIncarnation()
		fresh.Members[i].Snapshot = m.Handle(site.Entry.ID).String()
		if i == 0 {
			fresh.Context = maps.Clone(m.Context)
		}
	}
	return nil
}

// freshMember builds the record for one of the group's snapshots before that snapshot is taken. The snapshot's name includes the group's
// incarnation, so that a controller that lost the group's lease cannot occupy a name that the next incarnation needs.
func (g *GroupSnapshots) freshMember(ctx context.Context, site clustermap.Site, group *record.Record, i int) (*record.Record, error) {
	volume := group.Members[i].Volume
	source, err := g.handle(volume)
	if err != nil {
		return nil, err
	}
	named, err := g.readRecord(ctx, site, record.KindVolume, source)
	if err != nil {
		return nil, err
	}
	m := &record.Record{
		Version: 1, Kind: record.KindSnapshot, Driver: group.Driver, Name: group.Name + "/" + named.Name + "@" + group.Incarnation[:8],
		State:  record.Creating,
		PoolID: source.Pool, Parameters: group.Parameters, Owner: group.Owner, Created: group.Created,
		Origin: &record.Origin{Kind: record.KindVolume, Handle: volume, Volume: volume}, GroupSnapshot: group.Handle(site.Entry.ID).String(),
	}
	return m, g.describeSnapshot(ctx, site, m, source)
}

// finishGroup takes the group's snapshots, and removes them again after an error. It returns the snapshots that were started.
func (g *GroupSnapshots) finishGroup(ctx context.Context, site clustermap.Site, held *record.Held) ([]*record.Record, error) {
	members, err := g.takeMembers(ctx, site, held.Record)
	if err == nil {
		held.Record.State = record.Ready
		return members, held.Finish(ctx)
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return members, err // librados may still be working, so leave the cleanup to the next call
	}
	if undo := g.cleaner.dropGroup(ctx, site, held); undo != nil {
		return members, fault.New(fault.Unavailable, "%v; rollback: %v", err, undo)
	}
	return members, finalIfExhausted(err)
}

// recheckGroup is like recheckCreation, but for a group and its snapshots. A delayed Ceph call (see latecalls.go) may have taken the
// snapshots after their records were removed.
func (g *GroupSnapshots) recheckGroup(ctx context.Context, site clustermap.Site, key string, held *record.Held, members []*record.Record) {
	if held.Ended() {
		return
	}
	g.cleaner.recheckCreation(ctx, site, key, held)
	for _, m := range members {
		g.janitor.addLateCreate(site, creation{key: m.Handle(site.Entry.ID).NameHash, record: *m, entry: site.Entry})
	}
}

// takeMembers creates the snapshots' records, and takes the snapshots while holding the volumes' leases. On error, it returns the snapshots
// that it had started.
func (g *GroupSnapshots) takeMembers(
	ctx context.Context, site clustermap.Site, group *record.Record,
) (members []*record.Record, err error) {
	work := ctx
	var all []*record.Held
	defer func() {
		for _, m := range all {
			m.Release(ctx)
		}
	}()
	for i, m := range group.Members {
		h, err := volumeid.Parse(m.Snapshot)
		if err != nil {
			return members, err
		}
		fresh, err := g.freshMember(work, site, group, i)
		if err != nil {
			return members, err
		}
		fresh.Incarnation = h.Incarnation
		var held *record.Held
		if work, held, err = g.snapshots(site).Create(work, h.NameHash, fresh); err != nil {
			return members, err
		}
		all, members = append(all, held), append(members, held.Record)
	}
	err = g.withVolumeLeases(work, site, group.Members, func(ctx context.Context) error {
		return g.Backend.SnapshotTogether(ctx, site, group, members)
	})
	for _, m := range all {
		if err != nil {
			return members, m.Outcome(err)
		}
		m.Record.State = record.Ready
		err = m.Finish(work)
	}
	return members, err
}

// withVolumeLeases runs work under the leases of all the members' volumes.
func (g *GroupSnapshots) withVolumeLeases(
	ctx context.Context, site clustermap.Site, members []record.Member, work func(context.Context) error,
) error {
	if len(members) == 0 {
		return work(ctx)
	}
	h, err := g.handle(members[0].Volume)
	if err != nil {
		return err
	}
	inner, volume, err := g.leaseRecord(ctx, site, record.KindVolume, h, false)
	if err != nil {
		return err
	}
	defer volume.Release(ctx)
	if err := checkNotMovingToTrash(volume.Record); err != nil {
		return err
	}
	return volume.Outcome(g.withVolumeLeases(inner, site, members[1:], work))
}

// members reads the records of a group's snapshots.
func (g *GroupSnapshots) members(ctx context.Context, site clustermap.Site, group *record.Record) ([]*record.Record, error) {
	var list []*record.Record
	for _, m := range group.Members {
		h, err := g.handle(m.Snapshot)
		if err != nil {
			return nil, err
		}
		r, err := g.readRecord(ctx, site, record.KindSnapshot, h)
		if err != nil {
			return nil, err
		}
		list = append(list, r)
	}
	return list, nil
}

// dropGroup removes a group, whatever its state, and then removes its record.
func (cl *Cleaner) dropGroup(ctx context.Context, site clustermap.Site, held *record.Held) error {
	if err := cl.dropMembers(ctx, site, held.Record, held); err != nil {
		return err
	}
	return held.Remove(ctx)
}

// dropMembers removes a group's snapshots and their records. The last argument is the group's leased record. The caller omits it if that
// record is gone.
func (cl *Cleaner) dropMembers(ctx context.Context, site clustermap.Site, group *record.Record, own ...*record.Held) error {
	members, release, err := cl.leaseMembers(ctx, site, group)
	defer release()
	if err != nil {
		return err
	}
	var records []*record.Record
	for _, m := range members {
		if err := checkUnused(ctx, cl.catalog, site, m.Record); err != nil {
			return err
		}
		records = append(records, m.Record)
	}
	for _, r := range slices.Concat(members, own) { // mark the snapshots as being deleted first, so that no new clone starts
		if r.Record.State == record.Deleting {
			continue
		}
		r.Record.State = record.Deleting
		if err := r.Save(ctx); err != nil {
			return err
		}
	}
	if err := cl.Backend.DeleteTogether(ctx, site, group, records); err != nil {
		return err
	}
	for _, m := range members {
		if err := m.Remove(ctx); err != nil {
			return err
		}
	}
	cl.janitor.wake(site)
	return nil
}

// dropLost removes a snapshot whose group has no record, and the remains of that group. Such a snapshot comes from a controller that lost
// the group's lease and then died.
func (cl *Cleaner) dropLost(ctx context.Context, site clustermap.Site, held *record.Held) error {
	r := held.Record
	h, err := volumeid.Parse(r.GroupSnapshot)
	if err != nil {
		return err
	}
	if r.State != record.Deleting {
		r.State = record.Deleting
		if err := held.Save(ctx); err != nil {
			return err
		}
	}
	group := &record.Record{
		Version: 1, Kind: record.KindGroup, Driver: r.Driver, Incarnation: h.Incarnation, PoolID: h.Pool, Context: r.Context,
	}
	if err := cl.Backend.DeleteTogether(ctx, site, group, []*record.Record{r}); err != nil {
		return err
	}
	cl.janitor.wake(site)
	return held.Remove(ctx)
}

// leaseMembers leases the group's existing snapshots, until release is called.
func (cl *Cleaner) leaseMembers(
	ctx context.Context, site clustermap.Site, group *record.Record,
) (members []*record.Held, release func(), err error) {
	release = func() {
		for _, m := range members {
			m.Release(ctx)
		}
	}
	for _, m := range group.Members {
		h, err := volumeid.Parse(m.Snapshot)
		if err != nil {
			return members, release, err
		}
		_, held, err := cl.snapshots(site).Hold(ctx, h.NameHash)
		if errors.Is(err, fault.NotFound) {
			continue
		}
		if err != nil {
			return members, release, err
		}
		if checkHandle(held.Record, h) != nil { // the name belongs to a different snapshot
			held.Release(ctx)
			continue
		}
		members = append(members, held)
	}
	return members, release, nil
}
