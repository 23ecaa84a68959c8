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
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/durable"
	"github.com/holdfast-storage/holdfast/pkg/executor"
	"github.com/holdfast-storage/holdfast/pkg/executor/journal"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/ledger"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/osd"
	"github.com/holdfast-storage/holdfast/pkg/plan"
	"github.com/holdfast-storage/holdfast/pkg/rpc/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// failingEvery is how often it is looked for OSDs that are to go, beside each change of the disks.
const failingEvery = time.Minute

// mostRepaired is how many reads of one OSD Ceph may answer from other copies before the disk counts as failing. Ceph warns at the same number
// (mon_osd_warn_num_repaired).
const mostRepaired = 10

// trouble is what is wrong with an OSD's disk.
type trouble string

// The troubles, each of which a person is asked about once.
const (
	fails trouble = "fails"
	gone  trouble = "gone"
)

// osdDisk is an OSD as this node knew it last: the disk may be gone, and then nothing else says which one it was.
type osdDisk struct {
	Disk    storage.DiskID `json:"disk"`
	Serial  string         `json:"serial,omitempty"`
	Size    storage.Bytes  `json:"size_bytes"`
	Encrypt bool           `json:"encrypted,omitempty"`
	// Asked are the plans that were proposed, by what was wrong. A person may have refused them, so they do not come again.
	Asked map[trouble]plan.ID `json:"asked,omitempty"`
}

// called is what a person knows the disk by.
func (p osdDisk) called() string {
	name := string(p.Disk)
	if p.Serial != "" && !strings.Contains(name, p.Serial) {
		name += ", serial number " + p.Serial
	}
	return fmt.Sprintf("%s (%s)", name, p.Size.Decimal())
}

// osdDisks are the OSDs that have run here, by their UUIDs.
type osdDisks map[string]osdDisk

func readOSDDisks(file string) (osdDisks, error) {
	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return osdDisks{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read which disks OSDs were on: %w", err)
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
		return fmt.Errorf("encode which disks OSDs are on: %w", err)
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return fmt.Errorf("keep which disks OSDs are on: %w", err)
	}
	return durable.WriteFile(file, append(data, '\n'), 0o600)
}

// note keeps the OSDs that are on disks now.
func (p osdDisks) note(list []agentapi.OSD, disks []storage.Disk) (present map[string]bool) {
	present = map[string]bool{}
	for _, o := range list {
		if o.Keeper == "" || o.UUID == "" || o.Disk.OfVolume() { // foreign, or the stack's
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

// recall adds the OSDs that this node's plans have made. A disk can die before the first look at its OSD, and then only the plan knows the disk.
func (p osdDisks) recall(plans []ledger.Entry) {
	for _, e := range plans {
		for uuid, made := range osd.Prepared(e.Plan) {
			i := slices.IndexFunc(e.Plan.Disks, func(d plan.Disk) bool { return d.ID == plan.DiskID(made.Disk) })
			if _, known := p[uuid]; !known && i >= 0 && !made.Disk.OfVolume() {
				p[uuid] = osdDisk{Disk: made.Disk, Size: e.Plan.Disks[i].Size, Encrypt: made.Encrypt}
			}
		}
	}
}

// troubleOf says what is wrong with an OSD's disk, and how that is known; "" for nothing. why is what the disk itself says against it, "" for nothing. It is pure.
func troubleOf(s osd.Standing, present bool, why string) (trouble, string) {
	switch {
	case !present && !s.Up && !s.In && s.Here: // Ceph has waited for it, and nobody has asked Ceph to wait longer
		return gone, "is not in the node any more"
	case !present:
		return "", ""
	case why != "":
		return fails, "fails (" + why + ")"
	case s.Repaired >= mostRepaired:
		return fails, fmt.Sprintf("fails (%d reads had to be answered from other copies)", s.Repaired)
	default:
		return "", ""
	}
}

// proposeRemovals keeps a plan for each OSD whose disk fails or is gone. A person approves it, or refuses it once and for all. It returns the disks for which no
// plan can be made yet, with the reason.
func (a *Agent) proposeRemovals(ctx context.Context) (unplanned []osd.Left, err error) {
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
	known.recall(plans)
	disks := a.Inventory().Disks
	present := known.note(list, disks)
	standings, err := a.OSDs.Standings(ctx, slices.Sorted(maps.Keys(known)))
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(known, func(uuid string, _ osdDisk) bool { // the cluster has removed it
		return !slices.ContainsFunc(standings, func(s osd.Standing) bool { return s.UUID == uuid })
	})
	var errs []error
	for _, s := range standings {
		p := known[s.UUID]
		what, how := troubleOf(s, present[s.UUID], a.Failing(p.Disk))
		asked, err := a.proposeRemoval(ctx, s.ID, p, what, how)
		p.Asked = asked
		known[s.UUID] = p
		if err != nil {
			unplanned = append(unplanned, osd.Left{Disk: nameOf(p.Disk, disks), Size: p.Size.Decimal(), Serial: p.Serial, Why: fmt.Sprintf("the disk of osd.%d %s: %v", s.ID, how, err)})
			errs = append(errs, fmt.Errorf("plan the end of osd.%d, whose disk %s %s: %w", s.ID, p.called(), how, err))
		}
	}
	if !maps.EqualFunc(before, known, func(a, b osdDisk) bool {
		return a.Disk == b.Disk && a.Serial == b.Serial && a.Size == b.Size && a.Encrypt == b.Encrypt && maps.Equal(a.Asked, b.Asked)
	}) {
		errs = append(errs, known.save(file))
	}
	return unplanned, errors.Join(errs...)
}

// nameOf is what the kernel calls a disk; its identity if it is gone.
func nameOf(id storage.DiskID, disks []storage.Disk) string {
	if i := slices.IndexFunc(disks, func(d storage.Disk) bool { return d.ID == id }); i >= 0 {
		return disks[i].Name
	}
	return string(id)
}

// proposeRemoval proposes the plan for one OSD, unless it was proposed before. It takes back a plan for a disk that was gone and is there again, and a plan for a disk
// that failed and is gone now: that plan could not be approved. It returns what was asked then.
func (a *Agent) proposeRemoval(ctx context.Context, id int, p osdDisk, what trouble, how string) (asked map[trouble]plan.ID, err error) {
	asked = maps.Clone(p.Asked)
	for other, made := range p.Asked {
		if other == what || other == fails && what == "" { // a disk that has failed once is not trusted because it says nothing now
			continue
		}
		if err := a.takeBack(made); err != nil {
			return asked, err
		}
		delete(asked, other)
	}
	if _, done := asked[what]; done || what == "" {
		return asked, nil
	}
	subject := fmt.Sprintf("%s %d", osd.Subject, id)
	plans, err := a.Ledger.List()
	if err != nil {
		return asked, err
	}
	if slices.ContainsFunc(plans, func(e ledger.Entry) bool {
		return e.Plan.Subject == subject && !e.Status.Phase.Final() && e.Status.Phase != executor.Proposed
	}) {
		return asked, nil // somebody is at it
	}
	request := agentapi.OSDRequest{Do: "remove", ID: id, Why: "its disk " + p.called() + " " + how}
	if next := a.successor(p.Size); what == fails && next != "" { // a disk that is gone has no data to move: a new OSD is made first
		request.Do, request.Disk, request.Encrypt = "replace", string(next), p.Encrypt
	}
	made, err := a.OSDs.Plan(ctx, request)
	if err != nil {
		return asked, err
	}
	a.set(func() {
		a.outdated = slices.DeleteFunc(a.outdated, func(id plan.ID) bool { return id == made.ID })
	})
	if err := a.offer(made); err != nil {
		return asked, err
	}
	if asked == nil {
		asked = map[trouble]plan.ID{}
	}
	asked[what] = made.ID
	return asked, nil
}

// successor is the smallest free disk that can take the place of one of a size; "" for none. Where blank disks become OSDs by themselves, none has to.
func (a *Agent) successor(size storage.Bytes) storage.DiskID {
	if a.Selected != nil {
		return ""
	}
	var best storage.Disk
	for _, d := range a.Inventory().Disks {
		if d.Free() && d.Size >= size && (best.ID == "" || d.Size < best.Size) && a.Failing(d.ID) == "" {
			best = d
		}
	}
	return best.ID
}

// takeBack withdraws a proposal whose reason is over: here, and by the uplink where the coordinators have it.
func (a *Agent) takeBack(id plan.ID) error {
	if err := journal.Withdraw(a.Ledger.Dir, id); err != nil {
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

// WatchOSDs looks again and again for OSDs whose disks fail or are gone, until ctx ends. It does so beside KeepOSDs, because Ceph's manager may not answer for minutes,
// after a power cut say, and OSDs must start meanwhile.
func (a *Agent) WatchOSDs(ctx context.Context) error {
	if !a.awaitRun(ctx) {
		return nil
	}
	ticker := time.NewTicker(keepEvery)
	defer ticker.Stop()
	var disks uint64
	var last time.Time
	for {
		if inventory, now := a.Inventory(), a.Now(); inventory.Generation > 0 && (inventory.Generation != disks || now.Sub(last) >= failingEvery) {
			disks, last = inventory.Generation, now
			err := a.CheckOSDs(ctx)
			if ctx.Err() != nil || errors.Is(err, agentapi.ErrNoCluster) {
				err = nil
			}
			if a.isNews("osds whose disks fail", err) {
				a.Log.Warn("osds whose disks fail cannot all be seen to", obs.KeyError, err)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// checkWithin is how long one look may take.
const checkWithin = time.Minute

// CheckOSDs looks once for OSDs whose disks fail or are gone, and proposes what is to be done about them.
func (a *Agent) CheckOSDs(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkWithin)
	defer cancel()
	unplanned, err := a.proposeRemovals(ctx)
	if ctx.Err() == nil {
		a.mu.Lock()
		a.unplanned = unplanned
		a.mu.Unlock()
	}
	return err
}

// disksUnplanned are disks that fail or are gone, and for whose OSDs no plan can be made yet.
func (a *Agent) disksUnplanned() []osd.Left {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.unplanned
}
