package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// Settled is the default time for which a hot-plugged disk must stay free before it becomes an OSD. An administrator who attached the
// disk for another purpose will have started using it by then.
const Settled = 5 * time.Minute

// freeSinceTimes records the time at which each disk was first seen free. It is nil before the first check.
type freeSinceTimes map[storage.DiskID]time.Time

// updated returns the times, updated for the current disks. A disk that was free before the agent started is treated as having been free
// for a long time.
func (s freeSinceTimes) updated(disks []storage.Disk, now time.Time) freeSinceTimes {
	next := freeSinceTimes{}
	for _, d := range disks {
		if !d.Free() {
			continue
		}
		since, known := s[d.ID]
		if !known && s != nil {
			since = now
		}
		next[d.ID] = since
	}
	return next
}

// loadFreeSince returns the times that an earlier agent recorded since the last boot, or nil.
func loadFreeSince(file string) freeSinceTimes {
	var s freeSinceTimes
	if data, err := os.ReadFile(file); err != nil || json.Unmarshal(data, &s) != nil {
		return nil
	}
	return s
}

func (s freeSinceTimes) save(file string) error {
	data, err := json.Marshal(s)
	if err != nil {
		return fmt.Errorf("encode the times at which disks became free: %w", err)
	}
	return durable.WriteFile(file, data, 0o600)
}

// Selection defines which free disks become OSDs automatically.
type Selection struct {
	disk.Wanted
	// Classes are the device classes of the new OSDs.
	Classes osd.Classes
	// DB names the device for the DBs of the new OSDs, or is "". That device never becomes an OSD itself. See osd.DB for DBSize.
	DB     string
	DBSize storage.Bytes
	// After sets how long a hot-plugged disk must stay free before it becomes an OSD.
	After time.Duration
	// Memory is the path of a file that is deleted at the next boot. It tells a restarted agent which disks were hot-plugged. If Memory is "",
	// no disk counts as hot-plugged.
	Memory string
	// Volumes is the path of agentapi.VolumesFile, or "". Root is the directory of the node's files.
	Volumes, Root string
	// Failing reports whether a disk is failing. Its second result is false if the disk's health has not been queried yet.
	Failing func(storage.DiskID) (failing, known bool)
}

// isForDBs reports whether a disk is the device for DBs.
func (s *Selection) isForDBs(d storage.Disk) bool {
	_, err := disk.Named([]storage.Disk{d}, s.DB)
	return err == nil
}

// whyReserved returns "" unless an OSD on a free disk would overwrite a PersistentVolume.
func (s *Selection) whyReserved(d storage.Disk, all []storage.Disk, owners map[string]string) string {
	db, _ := disk.Named(all, s.DB)
	switch {
	case !d.Free():
		return ""
	case owners[d.Name] != "":
		return "the disk belongs to the PersistentVolume " + owners[d.Name]
	case owners[db.Name] != "" && db.Free():
		return "the device for the DBs belongs to the PersistentVolume " + owners[db.Name]
	}
	return ""
}

// whyNot returns the reason why a free disk does not become an OSD, or "" if it does. Its second result is true if the disk is healthy and
// only lacks a selection or an approval.
func (s *Selection) whyNot(d storage.Disk, named bool) (reason string, unselected bool) {
	failing, known := s.Failing(d.ID)
	switch {
	case !known:
		return "the disk's health has not been checked yet", false
	case failing:
		return "the disk is blank but failing: see `holdfast disks list --health`", false
	case !named && s.NeedsApproval(d) && disk.IsByBay(d.ID):
		return "the disk is blank and selected, but shares its serial number with another USB disk, so it is not used automatically. " +
			"Approve it, or select it by its ID", true
	case !named && s.NeedsApproval(d) && disk.IsByPlace(d.ID):
		return "the disk is blank and selected, but has no WWN or serial number, so it is not used automatically. Approve it, select it by its " +
			"name in /dev/disk/by-path, or give it a serial number in the virtual machine's settings", true
	case !named && s.NeedsApproval(d) && d.ID.OfPart():
		return "the device is blank and selected, but is not a whole disk: approve it, " +
			"or specify it as /dev/disk/by-partuuid/UUID or /dev/VG/LV", true
	case !named && s.NeedsApproval(d):
		return "the disk is blank and selected, but is on a storage network and may belong to another system: approve it if it is safe to use",
			true
	case !named && !s.Fits(d):
		return "the disk is blank, but no selection matches it", true
	default:
		return "", false
	}
}

// takeSelected creates OSDs on the selected free disks. No further approval is needed, because selecting a disk counts as approval. A disk
// that an earlier plan used is skipped: its OSD was either removed or could not be created, so an administrator must decide whether to use
// it again.
func (a *Agent) takeSelected(ctx context.Context, s *selectionState) error {
	inventory, now := a.Inventory(), a.Now()
	s.early = a.Selected != nil && (inventory.Generation == 0 || slices.ContainsFunc(inventory.Disks, func(d storage.Disk) bool {
		_, known := a.Selected.Failing(d.ID)
		return d.Free() && !known
	}))
	if a.Selected == nil || inventory.Generation == 0 {
		return nil
	}
	if s.free == nil {
		s.free = loadFreeSince(a.Selected.Memory)
	}
	owners, unmatched, err := volumeOwners(a.Selected.Volumes, a.Selected.Root, inventory.Disks)
	if err != nil {
		return err
	}
	before := s.free
	// A volume leaves the list before it is detached, so its disk must settle again.
	unowned := slices.DeleteFunc(slices.Clone(inventory.Disks), func(d storage.Disk) bool { return owners[d.Name] != "" })
	s.free = s.free.updated(unowned, now)
	if a.Selected.Memory != "" && !maps.Equal(before, s.free) {
		if err := s.free.save(a.Selected.Memory); err != nil {
			return err
		}
	}
	var plans []ledger.Entry
	read := sync.OnceValue(func() (err error) { // rarely needed: usually all selected disks have OSDs
		plans, err = a.Ledger.List()
		return err
	})
	left := []osd.Left{}
	named, err := a.Selected.Named(inventory.Disks)
	errs := []error{err, a.retryFailedPlans(&s.tries, inventory, named, now)}
	for _, d := range inventory.Disks {
		if a.Selected.isForDBs(d) || a.hasOSDPartition(d, inventory.Disks) {
			continue
		}
		one := osd.Left{Disk: d.Name, Size: d.Size.Decimal(), Serial: d.Serial, Mounted: d.Because(storage.ReasonMounted)}
		if one.Why = a.Selected.whyReserved(d, inventory.Disks, owners); one.Why == "" {
			s.judge(&one, d, a.Selected, named[d.ID], unmatched, now)
		}
		if one.Why == "" {
			if err := read(); err != nil {
				return err
			}
			errs = append(errs, a.takeOrLeave(ctx, d, plans, &one))
		}
		if one.Why != "" && !d.Because(storage.ReasonKind) && !d.HasOSDOf(a.FSID) {
			left = append(left, one)
		}
	}
	left = append(left, a.disksUnplanned()...)
	if a.TellLeft != nil && (now.Sub(s.reportedAt) >= reportInterval || !slices.Equal(s.reported, left)) {
		if err := a.TellLeft(ctx, left); err != nil {
			return errors.Join(append(errs, fmt.Errorf("report the unused disks to the cluster: %w", err))...)
		}
		s.reported, s.reportedAt = left, now
	}
	return errors.Join(errs...)
}

// hasOSDPartition reports whether a partition of a disk has an OSD or a DB of this cluster.
func (a *Agent) hasOSDPartition(d storage.Disk, all []storage.Disk) bool {
	return slices.ContainsFunc(all, func(part storage.Disk) bool { return part.Parent == d.Name && part.HasOSDOf(a.FSID) })
}

// takeOrLeave creates an OSD on a disk, or records why it does not. The decision is based on the disk's last plan, because the inventory
// may be outdated.
func (a *Agent) takeOrLeave(ctx context.Context, d storage.Disk, plans []ledger.Entry, one *osd.Left) error {
	const becomes = "an OSD is being created on it"
	last := lastOf(plans, plan.DiskID(d.ID))
	switch {
	case last == nil:
		if err := a.takeDisk(ctx, d); err != nil {
			one.Why = err.Error()
			return fmt.Errorf("create an OSD on the selected disk %s: %w", d.ID, err)
		}
		one.Why, one.Pending = becomes, true
	case last.Status.Phase.Moves():
		one.Why, one.Pending = becomes, true
	case last.Status.Phase == plan.Completed && osd.Makes(last.Plan):
	default:
		one.Why = "an earlier plan used this disk, so it is not used automatically: run `holdfast osd prepare` to create an OSD on it"
	}
	return nil
}

// reportInterval is how often an unchanged report is sent again, because monitors lose the report when they are rebuilt.
const reportInterval = time.Minute

// selectionState is the state that takeSelected carries from one call to the next.
type selectionState struct {
	free       freeSinceTimes
	reported   []osd.Left
	reportedAt time.Time
	tries      retrySchedule
	early      bool // the inventory, or the health of a free disk, was not known yet
	rechecks   int
}

// A starting agent learns its disks and their health within seconds, so it checks more often at first.
const (
	recheckDelay = 500 * time.Millisecond
	maxRechecks  = 60
)

// recheckTimer returns a timer for an early recheck if the last check ran before the disks and their health were known. Otherwise it
// returns nil.
func (s *selectionState) recheckTimer() <-chan time.Time {
	if !s.early || s.rechecks == maxRechecks {
		return nil
	}
	s.rechecks++
	return time.After(recheckDelay)
}

// judge records why a disk does not become an OSD. unmatched is the result of volumeOwners.
func (s *selectionState) judge(one *osd.Left, d storage.Disk, selected *Selection, named bool, unmatched string, now time.Time) {
	one.Why, one.Unselected = s.whyNot(d, selected, named, now)
	switch {
	case one.Unselected:
		one.ID, one.NeedsApproval = d.ID, selected.NeedsApproval(d)
	case one.Why == "" && !named && unmatched != "":
		one.ID, one.Unselected, one.NeedsApproval = d.ID, true, true
		one.Why = "the disk is blank and selected, but may be the PersistentVolume " + unmatched +
			", which is attached to this node and matches no disk: approve the disk if it is not that volume"
	}
}

// whyNot returns why a disk does not become an OSD, or "".
func (s *selectionState) whyNot(d storage.Disk, selected *Selection, named bool, now time.Time) (reason string, unselected bool) {
	if !d.Free() {
		return d.Why(), false
	}
	if reason, unselected = selected.whyNot(d, named); reason != "" {
		return reason, unselected
	}
	if since := s.free[d.ID]; now.Sub(since) < selected.After && !named {
		return "it was attached recently and will not be used until " + since.Add(selected.After).UTC().Format("15:04 MST"), false
	}
	return "", false
}

// lastOf returns the last plan that involved a disk, whatever its outcome, or nil. It ignores an unapproved plan to replace an OSD, because
// waiting for that approval would delay the recovery.
func lastOf(plans []ledger.Entry, id plan.DiskID) *ledger.Entry {
	for i, e := range slices.Backward(plans) {
		if osd.Replaces(e.Plan) && !e.Touched && !e.Status.Phase.Moves() {
			continue
		}
		if slices.ContainsFunc(e.Plan.Disks, func(d plan.Disk) bool { return d.ID == id }) {
			return &plans[i]
		}
	}
	return nil
}

// takeDisk approves the plan that creates an OSD on a selected disk, because selecting the disk already counts as approval. It does so even
// on a coordinated node. It does not propose the plan first, because a proposal would be forwarded to the coordinators.
func (a *Agent) takeDisk(ctx context.Context, d storage.Disk) error {
	p, err := a.OSDs.Plan(ctx, agentapi.OSDRequest{
		Do: "prepare", Disk: string(d.ID), Class: a.Selected.Classes.Of(d), Encrypt: a.Encrypt, DB: a.Selected.DB, DBSize: a.Selected.DBSize,
		Plain: a.Selected.DB != "", // a selection with a DB device asks for unencrypted OSDs
	})
	if err != nil {
		return err
	}
	a.orders.Lock()
	defer a.orders.Unlock()
	if err := a.Ledger.Approve(p, p.Token()); err != nil {
		return err
	}
	a.set(func() {})
	a.Log.Info("creating an OSD on an automatically selected disk", logging.KeyDisk, d.ID, logging.KeyPlan, p.ID)
	return nil
}
