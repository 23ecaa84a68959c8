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

	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/durable"
	"github.com/holdfast-storage/holdfast/pkg/executor"
	"github.com/holdfast-storage/holdfast/pkg/ledger"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/osd"
	"github.com/holdfast-storage/holdfast/pkg/plan"
	"github.com/holdfast-storage/holdfast/pkg/rpc/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// Settled is for how long a disk that comes to a running node must be free before it is taken, if nobody says otherwise: somebody who has attached it for
// another use has begun by then.
const Settled = 5 * time.Minute

// sightings are since when disks are free; nil before the first look.
type sightings map[storage.DiskID]time.Time

// look returns the sightings after one more look. What was free before the agent came is free
// for long.
func (s sightings) look(disks []storage.Disk, now time.Time) sightings {
	next := sightings{}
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

// remembered are the sightings of an agent that ran before since the node's boot; nil without any.
func remembered(file string) sightings {
	var s sightings
	if data, err := os.ReadFile(file); err != nil || json.Unmarshal(data, &s) != nil {
		return nil
	}
	return s
}

func (s sightings) save(file string) error {
	data, err := json.Marshal(s)
	if err != nil {
		return fmt.Errorf("encode since when disks are free: %w", err)
	}
	return durable.WriteFile(file, data, 0o600)
}

// Selection is which free disks become OSDs without a question.
type Selection struct {
	disk.Wanted
	// After is for how long a disk that comes to a running node must be free first.
	After time.Duration
	// Memory is a file that lasts until the next boot: by it, the next agent knows which disks have come to a running node. "": it knows of none.
	Memory string
	// Failing says whether a disk fails; known is false before the disk was asked.
	Failing func(storage.DiskID) (failing, known bool)
}

// whyNot says why a free disk is not taken; "" if it is. unselected: nothing is wrong with it, but nobody has selected it.
func (s *Selection) whyNot(d storage.Disk, named bool) (why string, unselected bool) {
	failing, known := s.Failing(d.ID)
	switch {
	case !known:
		return "its health is not known yet", false
	case failing:
		return "it is blank, and fails: `holdfast disks list --health` says how", false
	case !named && !s.Fits(d):
		return "it is blank, and nothing selects it", true
	default:
		return "", false
	}
}

// takeSelected makes OSDs of the free disks that were selected beforehand: whoever selects
// blank disks by what they are has approved what is done to them. A disk that a plan has had
// already is left alone: its OSD was removed, or could not be made, and a person knows why.
func (a *Agent) takeSelected(ctx context.Context, s *looked) error {
	inventory, now := a.Inventory(), a.Now()
	s.early = a.Selected != nil && (inventory.Generation == 0 || slices.ContainsFunc(inventory.Disks, func(d storage.Disk) bool {
		_, known := a.Selected.Failing(d.ID)
		return d.Free() && !known
	}))
	if a.Selected == nil || inventory.Generation == 0 {
		return nil
	}
	if s.free == nil {
		s.free = remembered(a.Selected.Memory)
	}
	before := s.free
	s.free = s.free.look(inventory.Disks, now)
	if a.Selected.Memory != "" && !maps.Equal(before, s.free) {
		if err := s.free.save(a.Selected.Memory); err != nil {
			return err
		}
	}
	var plans []ledger.Entry
	read := sync.OnceValue(func() (err error) { // nearly never: all disks that fit have their OSDs
		plans, err = a.Ledger.List()
		return err
	})
	left := []osd.Left{}
	named, err := a.Selected.Named(inventory.Disks)
	errs := []error{err, a.goOn(&s.tries, inventory, named, now)}
	for _, d := range inventory.Disks {
		one := osd.Left{Disk: d.Name, Size: d.Size.Decimal(), Serial: d.Serial, Mounted: d.Because(storage.ReasonMounted)}
		if one.Why, one.Unselected = s.whyNot(d, a.Selected, named[d.ID], now); one.Unselected {
			one.ID = d.ID
		}
		if one.Why == "" {
			if err := read(); err != nil {
				return err
			}
			errs = append(errs, a.takeOrLeave(ctx, d.ID, plans, &one))
		}
		if one.Why != "" && !d.Because(storage.ReasonKind) && !d.HasOSDOf(a.FSID) {
			left = append(left, one)
		}
	}
	left = append(left, a.disksUnplanned()...)
	if a.TellLeft != nil && (now.Sub(s.toldAt) >= tellEvery || !slices.Equal(s.told, left)) {
		if err := a.TellLeft(ctx, left); err != nil {
			return errors.Join(append(errs, fmt.Errorf("tell the cluster which disks become no OSDs: %w", err))...)
		}
		s.told, s.toldAt = left, now
	}
	return errors.Join(errs...)
}

// takeOrLeave makes an OSD of a disk, or says why not. The disk's last plan decides: the inventory may be older.
func (a *Agent) takeOrLeave(ctx context.Context, id storage.DiskID, plans []ledger.Entry, one *osd.Left) error {
	const becomes = "it becomes an OSD"
	last := lastOf(plans, plan.DiskID(id))
	switch {
	case last == nil:
		if err := a.takeDisk(ctx, id); err != nil {
			one.Why = err.Error()
			return fmt.Errorf("make an OSD of the selected disk %s: %w", id, err)
		}
		one.Why, one.Pending = becomes, true
	case last.Status.Phase.Moves():
		one.Why, one.Pending = becomes, true
	case last.Status.Phase == executor.Succeeded && osd.Makes(last.Plan):
	default:
		one.Why = "a plan has had it already, so a person decides: `holdfast osd prepare` makes an OSD of it"
	}
	return nil
}

// tellEvery is how often the cluster hears of the same disks again: monitors that were made anew have forgotten them.
const tellEvery = time.Minute

// looked is what is remembered of the disks from one look to the next.
type looked struct {
	free   sightings
	told   []osd.Left
	toldAt time.Time
	tries  tries
	early  bool // the disks, or the health of a free one, were not known yet
	soons  int
}

// An agent that begins knows its disks and their health within seconds.
const (
	soon      = 500 * time.Millisecond
	mostSoons = 60
)

// soon tells when to look again if the last look was too early; nil: not before long.
func (s *looked) soon() <-chan time.Time {
	if !s.early || s.soons == mostSoons {
		return nil
	}
	s.soons++
	return time.After(soon)
}

// whyNot says why a disk is not taken; "" if it may be.
func (s *looked) whyNot(d storage.Disk, selected *Selection, named bool, now time.Time) (why string, unselected bool) {
	if !d.Free() {
		return d.Why(), false
	}
	if why, unselected = selected.whyNot(d, named); why != "" {
		return why, unselected
	}
	if since := s.free[d.ID]; now.Sub(since) < selected.After && !named {
		return "it came a short time ago, and is taken at " + since.Add(selected.After).UTC().Format("15:04 MST"), false
	}
	return "", false
}

// lastOf returns the last plan that was about a disk, whatever became of it; nil for none.
func lastOf(plans []ledger.Entry, id plan.DiskID) *ledger.Entry {
	for i, e := range slices.Backward(plans) {
		if slices.ContainsFunc(e.Plan.Disks, func(d plan.Disk) bool { return d.ID == id }) {
			return &plans[i]
		}
	}
	return nil
}

// takeDisk approves the OSD of a disk, also where coordinators give the orders: whoever selected the disk has decided. It is never a proposal, which would be
// handed over to them.
func (a *Agent) takeDisk(ctx context.Context, id storage.DiskID) error {
	p, err := a.OSDs.Plan(ctx, agentapi.OSDRequest{Do: "prepare", Disk: string(id), Encrypt: a.Encrypt})
	if err != nil {
		return err
	}
	a.orders.Lock()
	defer a.orders.Unlock()
	if err := a.Ledger.Approve(p, p.Token()); err != nil {
		return err
	}
	a.set(func() {})
	a.Log.Info("a selected disk becomes an OSD", obs.KeyDisk, id, obs.KeyPlan, p.ID)
	return nil
}
