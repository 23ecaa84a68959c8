package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// failingCheckInterval is how often the agent checks for OSDs to remove. It also checks whenever the disks change.
const failingCheckInterval = time.Minute

// firstInventoryPoll is short, because the first check records the OSDs' disks, which a dead disk can no longer tell.
const firstInventoryPoll = 100 * time.Millisecond

// maxRepairedReads is the number of repaired reads at which an OSD's disk counts as failing. A repaired read is one that Ceph had to
// restore from another copy. Ceph warns at the same number (mon_osd_warn_num_repaired).
const maxRepairedReads = 10

// trouble identifies a kind of problem with an OSD's disk.
type trouble string

// The kinds of disk problems. The agent proposes one plan for each kind.
const (
	fails trouble = "fails"
	gone  trouble = "gone"
	// replaceable means that the disk is gone, and another disk was attached before Ceph marked the OSD out.
	replaceable trouble = "replaceable"
	dbGone      trouble = "db-gone"
)

// osdDisk is the last known disk of an OSD. It is stored because a disk cannot be identified after it has disappeared.
type osdDisk struct {
	Disk    storage.DiskID `json:"disk"`
	Serial  string         `json:"serial,omitempty"`
	Size    storage.Bytes  `json:"size_bytes"`
	Encrypt bool           `json:"encrypted,omitempty"`
	// ID is nil until the cluster has confirmed the OSD. Moved is set while it is down, and has last run on another node.
	ID    *int   `json:"id,omitempty"`
	Moved bool   `json:"moved,omitempty"`
	Bay   string `json:"bay,omitempty"`
	// Retired is set if the cluster has removed the OSD, while its dead or failing disk is still connected.
	Retired bool `json:"retired,omitempty"`
	// Asked holds the plan that was proposed for each problem. A plan is not proposed again, because the administrator may have declined
	// it.
	Asked map[trouble]plan.ID `json:"asked,omitempty"`
}

// describe describes the disk by its ID, serial number and size.
func (p osdDisk) describe() string {
	name := string(p.Disk)
	if p.Serial != "" && !strings.Contains(name, p.Serial) {
		name += ", serial number " + p.Serial
	}
	return fmt.Sprintf("%s (%s)", name, p.Size.Decimal())
}

// osdDisks maps the UUID of each OSD that has run on this node to its disk.
type osdDisks map[string]osdDisk

func readOSDDisks(file string) (osdDisks, error) {
	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return osdDisks{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the OSD-to-disk mapping: %w", err)
	}
	p := osdDisks{}
	if err := json.Unmarshal(data, &p); err != nil {
		return nil, fault.New(fault.Invalid, "%s: %w", file, err)
	}
	return p, nil
}

func (p osdDisks) save(file string) error {
	data, err := json.Marshal(p)
	if err != nil {
		return fmt.Errorf("encode the OSD-to-disk mapping: %w", err)
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return fmt.Errorf("store the OSD-to-disk mapping: %w", err)
	}
	return durable.WriteFile(file, append(data, '\n'), 0o600)
}

// recordCurrent records the disks of the current OSDs.
func (p osdDisks) recordCurrent(list []agentapi.OSD, disks []storage.Disk) (present map[string]bool) {
	present = map[string]bool{}
	for _, o := range list {
		if o.Keeper == "" || o.UUID == "" || o.Disk.OfVolume() { // the OSD belongs to another cluster, or is on a stack
			continue
		}
		now := p[o.UUID]
		now.Disk, now.Size, now.Encrypt = o.Disk, o.Size, o.Encrypted
		if i := slices.IndexFunc(disks, func(d storage.Disk) bool { return d.ID == o.Disk }); i >= 0 {
			now.Serial = disks[i].Serial
		}
		p[o.UUID], present[o.UUID] = now, true
	}
	return present
}

// addFromLabels adds the OSDs whose disks have died since the last inventory, and so are missing from the list.
func (p osdDisks) addFromLabels(disks []storage.Disk, list []agentapi.OSD) {
	for _, d := range disks {
		label := disk.OSDLabel(d)
		if label == nil || d.ID.OfVolume() {
			continue
		}
		_, known := p[label.UUID]
		if !known && label.UUID != "" && !label.OnClaim && !slices.ContainsFunc(list, func(o agentapi.OSD) bool { return o.UUID == label.UUID }) {
			p[label.UUID] = osdDisk{Disk: d.ID, Serial: d.Serial, Size: d.Size, Encrypt: label.Encrypted}
		}
	}
}

// addFromPlans adds the OSDs that this node's plans created. If a disk dies before its OSD is first seen, the plan is the only record of
// that disk.
func (p osdDisks) addFromPlans(plans []ledger.Entry) {
	for _, e := range plans {
		for uuid, created := range osd.Prepared(e.Plan) {
			i := slices.IndexFunc(e.Plan.Disks, func(d plan.Disk) bool { return d.ID == plan.DiskID(created.Disk) })
			if _, known := p[uuid]; !known && i >= 0 && !created.Disk.OfVolume() {
				p[uuid] = osdDisk{Disk: created.Disk, Size: e.Plan.Disks[i].Size, Encrypt: created.Encrypt}
			}
		}
	}
}

// troubleOf returns the problem with an OSD's disk and the evidence for it, or empty strings. The reason parameter holds the symptoms that
// the disk itself reports, if any. troubleOf is a pure function.
func troubleOf(s osd.Standing, present bool, reason string) (trouble, string) {
	switch {
	case !present && !s.Up && !s.In && s.Here: // Ceph has marked the OSD out, so noout is not set
		return gone, "is not in the node any more"
	case !present:
		return "", ""
	case reason != "":
		return fails, "fails (" + reason + ")"
	case s.Repaired >= maxRepairedReads:
		return fails, fmt.Sprintf("fails (%d reads had to be answered from other copies)", s.Repaired)
	default:
		return "", ""
	}
}

// proposeRemovals proposes a plan for each OSD whose disk fails or is gone. A declined proposal is not repeated. It returns the disks that
// cannot get a plan yet, with the reason.
func (a *Agent) proposeRemovals(ctx context.Context) (unplanned []osd.Left, err error) {
	disks := a.Inventory().Disks
	list, err := a.OSDs.List(ctx)
	if err != nil {
		return nil, err
	}
	file := a.Ledger.OSDsFile()
	known, err := readOSDDisks(file)
	if err != nil {
		return nil, err
	}
	plans, err := a.Ledger.List()
	if err != nil {
		return nil, err
	}
	before := maps.Clone(known)
	known.addFromPlans(plans)
	known.addFromLabels(disks, list)
	present := known.recordCurrent(list, disks)
	standings, err := a.OSDs.Standings(ctx, slices.Sorted(maps.Keys(known)))
	if err != nil {
		return nil, err
	}
	errs := []error{a.forgetRemoved(known, standings, disks)}
	for _, s := range standings {
		p := known[s.UUID]
		p.ID, p.Moved, p.Retired = &s.ID, !s.Up && !s.Here, false
		if present[s.UUID] {
			p.Bay = a.hardware.bays().Slot(nameOf(p.Disk, disks))
		}
		what, how := troubleOf(s, present[s.UUID], a.Failing(p.Disk))
		switch down := !s.Up && s.Here; {
		case down && s.In && !present[s.UUID] && a.successor(p.Size, replaceable).ID != "":
			what, how = replaceable, "is not in the node any more"
		case down && !s.In && slices.ContainsFunc(list, func(o agentapi.OSD) bool { return o.UUID == s.UUID && o.DBMissing }):
			what, how = dbGone, "has lost its DB device"
		}
		asked, err := a.proposeRemoval(ctx, s.ID, p, what, how)
		p.Asked = asked
		known[s.UUID] = p
		if err != nil {
			unplanned = append(unplanned, osd.Left{
				Disk: nameOf(p.Disk, disks), Size: p.Size.Decimal(), Serial: p.Serial, Why: fmt.Sprintf("the disk of osd.%d %s: %v", s.ID, how, err),
			})
			errs = append(errs, fmt.Errorf("plan the removal of osd.%d, whose disk %s %s: %w", s.ID, p.describe(), how, err))
		}
	}
	if !reflect.DeepEqual(before, known) {
		errs = append(errs, known.save(file))
	}
	return unplanned, errors.Join(errs...)
}

// forgetRemoved forgets the OSDs that the cluster has removed, once their bad disks are gone too. It withdraws the proposals for them.
func (a *Agent) forgetRemoved(known map[string]osdDisk, standings []osd.Standing, disks []storage.Disk) (err error) {
	for uuid, d := range known {
		if slices.ContainsFunc(standings, func(s osd.Standing) bool { return s.UUID == uuid }) {
			continue
		}
		for _, id := range d.Asked {
			err = errors.Join(err, a.withdrawObsolete(id))
		}
		isBad := func(now storage.Disk) bool {
			return now.ID == d.Disk && (d.isDead(now) || !now.Free() && a.Failing(now.ID) != "")
		}
		if d.Retired, d.Asked = d.ID != nil && slices.ContainsFunc(disks, isBad), nil; d.Retired {
			known[uuid] = d
		} else {
			delete(known, uuid)
		}
	}
	return err
}

// nameOf returns a disk's kernel name, or its ID if it is gone.
func nameOf(id storage.DiskID, disks []storage.Disk) string {
	if i := slices.IndexFunc(disks, func(d storage.Disk) bool { return d.ID == id }); i >= 0 {
		return disks[i].Name
	}
	return string(id)
}

// proposeRemoval proposes a plan to remove one OSD, unless that plan was proposed before. It withdraws an earlier proposal if a missing
// disk has returned. It also does so if a failing disk has disappeared, because the earlier plan can no longer be approved. It returns the
// new value for the Asked field.
func (a *Agent) proposeRemoval(ctx context.Context, id int, p osdDisk, what trouble, how string) (asked map[trouble]plan.ID, err error) {
	asked = maps.Clone(p.Asked)
	for other, created := range p.Asked {
		if other == what || other == fails && what == "" { // a disk that failed once stays suspect even without symptoms
			continue
		}
		if err := a.withdrawObsolete(created); err != nil {
			return asked, err
		}
		delete(asked, other)
	}
	if earlier, done := asked[what]; done && !a.isPostponed(earlier) || what == "" {
		return asked, nil
	}
	subject := fmt.Sprintf("%s %d", osd.Subject, id)
	plans, err := a.Ledger.List()
	if err != nil {
		return asked, err
	}
	if slices.ContainsFunc(plans, func(e ledger.Entry) bool {
		return e.Plan.Subject == subject && !e.Status.Phase.Final() && e.Status.Phase != plan.Proposed
	}) {
		return asked, nil // an approved plan already handles it
	}
	request := agentapi.OSDRequest{Do: "remove", ID: id, Why: "its disk " + p.describe() + " " + how}
	if next := a.successor(p.Size, what); next.ID != "" {
		request.Do, request.Disk, request.Encrypt = "replace", string(next.ID), p.Encrypt
		if a.Selected != nil {
			request.Class = a.Selected.Classes.Of(next)
		}
	} else if what == dbGone { // one plan covers all OSDs that used the lost DB device
		request = agentapi.OSDRequest{Do: agentapi.RemoveWithoutDB}
	}
	planned, err := a.OSDs.Plan(ctx, request)
	if err != nil {
		return asked, err
	}
	a.set(func() {
		a.outdated = slices.DeleteFunc(a.outdated, func(id plan.ID) bool { return id == planned.ID })
	})
	if err := a.forgetPostponed(asked[what]); err != nil { // before the offer, which may be postponed at once
		return asked, err
	}
	delete(asked, what)
	if err := a.offer(planned); err != nil {
		return asked, err
	}
	if asked == nil {
		asked = map[trouble]plan.ID{}
	}
	asked[what] = planned.ID
	return asked, nil
}

// successor returns the smallest free disk that can replace a disk of the given size, or the zero value. An OSD that is out needs no
// replacement, because its data has already moved. If blank disks become OSDs automatically, successor only replaces a dead disk, and only
// with a selected disk that has no OSD yet.
func (a *Agent) successor(size storage.Bytes, what trouble) (best storage.Disk) {
	if what != replaceable && (what != fails || a.Selected != nil) {
		return best
	}
	for _, d := range a.Inventory().Disks {
		if (isProposable(d) || a.Selected != nil && d.Free()) && d.Size >= size && (best.ID == "" || d.Size < best.Size) &&
			a.Failing(d.ID) == "" && (a.Selected == nil || a.Selected.Fits(d) && !a.Selected.isForDBs(d)) {
			best = d
		}
	}
	return best
}

// withdrawObsolete withdraws an obsolete proposal locally, and lists it for the uplink to withdraw from the coordinators.
func (a *Agent) withdrawObsolete(id plan.ID) error {
	if err := errors.Join(journal.Withdraw(a.Ledger.Dir, id), a.forgetPostponed(id)); err != nil {
		return err
	}
	a.set(func() {
		delete(a.proposed, id)
		if !slices.Contains(a.outdated, id) {
			a.outdated = append(a.outdated, id)
		}
	})
	return nil
}

// WatchOSDs periodically checks for OSDs whose disks fail or are gone, until ctx is done. It is separate from KeepOSDs: Ceph's manager may
// not respond for minutes, for example after a power failure, and OSDs must start meanwhile.
func (a *Agent) WatchOSDs(ctx context.Context) error {
	if !a.awaitRun(ctx) {
		return nil
	}
	ticker := time.NewTicker(firstInventoryPoll)
	defer ticker.Stop()
	var disks uint64
	var last time.Time
	for {
		if inventory, now := a.Inventory(), a.Now(); inventory.Generation > 0 &&
			(inventory.Generation != disks || now.Sub(last) >= failingCheckInterval) {
			disks, last = inventory.Generation, now
			ticker.Reset(osdCheckInterval)
			err := a.CheckOSDs(ctx)
			if ctx.Err() != nil || errors.Is(err, agentapi.ErrNoCluster) {
				err = nil
			}
			if a.isNewError("osds whose disks fail", err) {
				a.Log.Warn("cannot handle some of the OSDs on failing disks", logging.KeyError, err)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// checkTimeout is the timeout of one check.
const checkTimeout = time.Minute

// CheckOSDs checks once for OSDs whose disks fail or are gone, and proposes plans for them.
func (a *Agent) CheckOSDs(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	unplanned, err := a.proposeRemovals(ctx)
	if ctx.Err() == nil {
		a.mu.Lock()
		a.unplanned = unplanned
		a.mu.Unlock()
	}
	return err
}

// disksUnplanned returns the failing or missing disks whose OSDs cannot get a removal plan yet.
func (a *Agent) disksUnplanned() []osd.Left {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.unplanned
}
