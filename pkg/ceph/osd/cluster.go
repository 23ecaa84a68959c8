package osd

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
)

// pollInterval is the polling interval for the cluster's state.
const pollInterval = 500 * time.Millisecond

// entry is an OSD in the cluster's map.
type entry = commands.OSD

// addressOf returns the address at which clients reach the OSD, or the zero value if the map has none.
func addressOf(e entry) netip.Addr {
	address, _ := netip.ParseAddr(e.Addresses.IP())
	return address
}

func (n *Env) entries(ctx context.Context) ([]entry, error) {
	m, err := commands.OSDDump(ctx, n.Cluster)
	return m.OSDs, err
}

// checkRemovable rejects a removal that could never finish, because too few OSDs would remain to hold all copies.
func checkRemovable(m commands.OSDMap, id int) error {
	left, idle := 0, ""
	for _, e := range m.OSDs {
		switch {
		case e.ID == id:
		case e.Up != 1:
			idle += ", " + name(e.ID) + " is down"
		case e.In != 1:
			idle += ", " + name(e.ID) + " is out"
		default:
			left++
		}
	}
	for _, p := range m.Pools {
		if p.Size > left {
			return fault.New(fault.Precondition, "%s cannot be removed yet: pool %s needs %d OSDs, but only %d others are up and in%s. "+
				"First create an OSD on another disk with `holdfast osd prepare DISK`, then run `holdfast osd remove %d`",
				name(id), p.Name, p.Size, left, idle, id)
		}
	}
	return nil
}

// byID returns an OSD's entry in the OSD map, or fault.NotFound if there is none.
func (n *Env) byID(ctx context.Context, id int) (entry, error) {
	return n.find(ctx, name(id), func(e entry) bool { return e.ID == id })
}

func (n *Env) byUUID(ctx context.Context, uuid string) (entry, error) {
	return n.find(ctx, "OSD "+uuid, func(e entry) bool { return e.UUID == uuid })
}

func (n *Env) find(ctx context.Context, what string, is func(entry) bool) (entry, error) {
	all, err := n.entries(ctx)
	if err != nil {
		return entry{}, err
	}
	if i := slices.IndexFunc(all, is); i >= 0 {
		return all[i], nil
	}
	return entry{}, fault.New(fault.NotFound, "%s was not found in the cluster", what)
}

// crushItem is an OSD in the CRUSH tree.
type crushItem = commands.TreeNode

func (n *Env) crush(ctx context.Context, id int) (crushItem, error) {
	tree, err := commands.OSDTree(ctx, n.Cluster)
	if err != nil {
		return crushItem{}, err
	}
	all := slices.Concat(tree.Nodes, tree.Stray)
	if i := slices.IndexFunc(all, func(c crushItem) bool { return c.ID == id }); i >= 0 {
		return all[i], nil
	}
	return crushItem{}, fault.New(fault.NotFound, "%s is not in the CRUSH map", name(id))
}

// weightOf returns the CRUSH weight of a device, which is its size in TiB.
func weightOf(size storage.Bytes) float64 { return float64(size) / float64(storage.TiB) }

// awaitUp waits until the OSD is up in the map.
func (n *Env) awaitUp(ctx context.Context, id int) error {
	return n.await(ctx, name(id)+" to come up; if it does not, check the OSD's log", func(ctx context.Context) (bool, error) {
		e, err := n.byID(ctx, id)
		return e.Up == 1, err
	})
}

// condition checks the state of the cluster once.
type condition func(context.Context) (bool, error)

func (n *Env) report(p executor.Progress) {
	if n.Report != nil {
		n.Report(p)
	}
}

func (n *Env) await(ctx context.Context, what string, done condition) error {
	bounded, cancel := context.WithTimeout(ctx, n.timeout())
	defer cancel()
	started, isReported := time.Now(), false
	err := wait.Until(bounded, pollInterval, func() (bool, error) {
		if !isReported && time.Since(started) > 2*n.settleTime() {
			isReported = true
			n.report(executor.Progress{Held: "waiting for " + what})
		}
		return done(bounded)
	})
	if isReported {
		n.report(executor.Progress{})
	}
	if err != nil && ctx.Err() == nil && bounded.Err() != nil {
		return fault.New(fault.Unavailable, "waited %s for %s", n.timeout(), what)
	}
	return err
}

// awaitThroughOutage is await for a condition that Ceph may be unable to check for a while, for example while the manager restarts. If the
// last check before the timeout has failed, the error includes the cause.
func (n *Env) awaitThroughOutage(ctx context.Context, what string, done condition) error {
	var lastFailure error
	first := true
	err := n.await(ctx, what, func(ctx context.Context) (bool, error) {
		ok, err := done(ctx)
		switch {
		case err != nil && ctx.Err() != nil: // the timeout has interrupted the call, which must not replace the result of the one before
			if first {
				lastFailure = err
			}
		case isTemporary(err):
			lastFailure, err = err, nil
		default:
			lastFailure = nil
		}
		first = false
		return ok && lastFailure == nil, err
	})
	if errors.Is(err, fault.Unavailable) && lastFailure != nil {
		return fmt.Errorf("%w. The last check failed, so see `holdfast status` for the state of Ceph's daemons: %s", err, lastFailure.Error())
	}
	return err
}

// safeToDestroy returns a condition that is true if every PG has its full number of copies without the OSD.
func (n *Env) safeToDestroy(id int) condition {
	return func(ctx context.Context) (bool, error) {
		consent, err := commands.OSDSafeToDestroy(ctx, n.Cluster, id)
		return consent.Given, err
	}
}

// awaitSafe waits until the OSD has been safe to destroy continuously for a while. A single check is not enough: the manager relies on the
// OSDs' last reports, so an OSD that has just started or was just marked out appears empty.
func (n *Env) awaitSafe(ctx context.Context, id int) error {
	return n.awaitThroughOutage(ctx, name(id)+" to become safe to destroy; not all its data has been copied elsewhere",
		n.continuously(n.safeToDestroy(id)))
}

// falseDuringOutage returns a condition that is false, instead of failing, while Ceph cannot check the given condition.
func falseDuringOutage(check condition) condition {
	return func(ctx context.Context) (bool, error) {
		ok, err := check(ctx)
		if isTemporary(err) {
			return false, nil
		}
		return ok, err
	}
}

// continuously returns a condition that is true once the given condition has been true at every poll for a while.
func (n *Env) continuously(isSafe condition) condition {
	var since time.Time
	return func(ctx context.Context) (bool, error) {
		safe, err := isSafe(ctx)
		if err != nil || !safe {
			since = time.Time{}
			return false, err
		}
		if since.IsZero() {
			since = time.Now()
		}
		return time.Since(since) >= n.settleTime(), nil
	}
}

// allPGsClean reports whether every PG has all its copies, so that waiting would not help.
func (n *Env) allPGsClean(ctx context.Context) (bool, error) {
	pgs, known, err := commands.CurrentPGs(ctx, n.Cluster)
	return known && pgs.Count(pgstate.State.Clean) == pgs.PGs, err
}

// isTemporary reports whether an error is temporary, such as the manager's EAGAIN while it has no statistics.
func isTemporary(err error) bool {
	return errors.Is(err, fault.Busy) || errors.Is(err, fault.Unavailable) || errors.Is(err, fault.Precondition)
}

// Placed describes an OSD on a disk of this node.
type Placed struct {
	Disk  storage.Disk
	Label storage.OSD
	ID    int // -1 if neither the label nor the cluster provides the ID
	Known bool
	Up    bool
	In    bool
	Class string
	// Address is the OSD's last address in the OSD map. It is zero if the OSD has never run.
	Address netip.Addr
	// DB is the partition or logical volume with the OSD's DB. It is "" if the DB is on the OSD's disk, or is missing.
	DB storage.DiskID
}

// LacksDB reports whether the OSD has a separate DB device that is not on this node.
func (p Placed) LacksDB() bool { return p.Label.SeparateDB && p.DB == "" }

// Own reports whether the OSD belongs to the cluster fsid. It is false if the disk does not show which OSD it is, as with one that another
// program has encrypted, and for an OSD on a PersistentVolumeClaim, which does not belong to the node.
func (p Placed) Own(fsid string) bool {
	return p.Label.FSID == fsid && (p.Known || p.Label.UUID != "") && !p.Label.OnClaim
}

// List returns the OSDs on the given disks. For OSDs of this cluster, it includes their state in the cluster.
func (n *Env) List(ctx context.Context, disks []storage.Disk) ([]Placed, error) {
	all, err := n.entries(ctx)
	if err != nil {
		return nil, err
	}
	var list []Placed
	for _, d := range disks {
		label := disk.OSDLabel(d)
		if tagged := taggedOSD(d); tagged != nil && tagged.FSID != n.FSID {
			label = tagged
		}
		if label == nil {
			continue
		}
		p := Placed{Disk: d, Label: *label, ID: -1}
		p.Label.Size = usedBytes(*label)
		if db, found := disk.FindDB(disks, label.UUID); found {
			p.DB = db.ID
		}
		if id, err := idOf(*label); err == nil {
			p.ID = id
		}
		i := slices.IndexFunc(all, func(e entry) bool { return e.UUID == label.UUID && !e.Destroyed() })
		if i >= 0 && label.FSID == n.FSID {
			p.ID, p.Known, p.Up, p.In = all[i].ID, true, all[i].Up == 1, all[i].In == 1
			p.Address = addressOf(all[i])
			item, err := n.crush(ctx, p.ID)
			if err != nil && !errors.Is(err, fault.NotFound) {
				return nil, err
			}
			p.Class = item.Class
		}
		list = append(list, p)
	}
	return list, nil
}

// taggedOSD returns the first OSD that ceph-volume's tags name in the volume group of a physical volume, or nil.
func taggedOSD(d storage.Disk) *storage.OSD {
	if i := slices.IndexFunc(d.Contents, func(c storage.Content) bool { return c.Kind == "lvm2" }); i >= 0 {
		return d.Contents[i].OSD
	}
	return nil
}
