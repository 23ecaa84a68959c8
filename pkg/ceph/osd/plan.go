package osd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// Subject is the first word of the subject of a plan for OSDs.
const Subject = "osd"

// draft is a plan under construction.
type draft struct {
	plan.Plan
	node  *Node
	disks []storage.DiskID
	osds  []int
	err   error
}

// add appends the steps of a request.
func (d *draft) add(a Args, disks ...storage.DiskID) {
	steps, err := d.node.steps(a)
	args, encoding := json.Marshal(a)
	d.err = errors.Join(d.err, err, encoding)
	for _, s := range steps {
		step := plan.Step{Kind: plan.Kind(s.Kind), What: s.What, Executor: "node", Args: args}
		for _, id := range disks {
			step.Disks = append(step.Disks, plan.DiskID(id))
		}
		d.Steps = append(d.Steps, step)
	}
}

// use records how the plan uses a disk.
func (d *draft) use(found storage.Disk, use plan.Use) {
	d.Disks = append(d.Disks, plan.Disk{ID: plan.DiskID(found.ID), Size: found.Size, Use: use})
	d.disks = append(d.disks, found.ID)
}

func (d *draft) seal(ctx context.Context) (plan.Plan, error) {
	if d.err != nil {
		return plan.Plan{}, d.err
	}
	s, err := d.node.readSituation(ctx, d.disks, d.osds)
	if err != nil {
		return plan.Plan{}, err
	}
	if d.Parent, err = plan.Hash(s); err != nil {
		return plan.Plan{}, err
	}
	if d.State, err = json.Marshal(s); err != nil {
		return plan.Plan{}, fmt.Errorf("encode the state of the disks and OSDs for the plan: %w", err)
	}
	return d.Seal(-1) // -1, because Ceph is responsible for redundancy
}

// NewPlan plans new OSDs on free disks. If a disk is not free, it returns fault.Precondition with the reason.
func (n *Node) NewPlan(ctx context.Context, requests ...Request) (plan.Plan, error) {
	p := &draft{node: n}
	var names []string
	for _, r := range requests {
		d, err := p.take(ctx, r.Disk)
		if err != nil {
			return plan.Plan{}, err
		}
		if r.DB != nil && len(requests) > 1 {
			return plan.Plan{}, fault.New(fault.Invalid, "OSDs with a separate DB need a plan each: name one disk")
		}
		names, p.After = append(names, string(d.ID)), p.After+d.Size
		p.What = "make an OSD of disk " + string(d.ID)
		if err := p.planDB(ctx, &r, d, nil); err != nil {
			return plan.Plan{}, err
		}
		if r.Replace != nil {
			p.osds = append(p.osds, *r.Replace)
			p.What += ", which takes the id of " + name(*r.Replace)
			if err := p.planWeight(ctx, &r, 0, d.Size); err != nil {
				return plan.Plan{}, err
			}
		}
		p.add(Args{Prepare: &r}, d.ID)
	}
	p.Subject = Subject + " on " + strings.Join(names, ",")
	if len(names) > 1 {
		p.What = "make OSDs of the disks " + strings.Join(names, ", ")
	}
	return p.seal(ctx)
}

// take records that the plan overwrites a free disk.
func (d *draft) take(ctx context.Context, id storage.DiskID) (storage.Disk, error) {
	found, err := d.node.Disks.Find(ctx, id)
	switch {
	case err != nil:
		return found, err
	case !found.Free():
		return found, fault.New(fault.Precondition, "disk %s (%s) is not free: %s", found.ID, found.Name, found.Why())
	case slices.Contains(d.disks, found.ID):
		return found, fault.New(fault.Invalid, "disk %s is named twice", found.ID)
	}
	d.use(found, plan.Take)
	return found, nil
}

// AdoptPlan plans to start an OSD that was found on a disk.
func (n *Node) AdoptPlan(ctx context.Context, id storage.DiskID) (plan.Plan, error) {
	a, err := n.PlanAdoption(ctx, id)
	if err == nil {
		err = n.checkNotElsewhere(ctx, a.UUID)
	}
	if err != nil {
		return plan.Plan{}, err
	}
	d, err := n.Disks.Find(ctx, id)
	if err != nil {
		return plan.Plan{}, err
	}
	p := &draft{
		node: n, osds: []int{a.ID}, Plan: plan.Plan{
			Subject: fmt.Sprintf("%s %d", Subject, a.ID), What: fmt.Sprintf("start %s, which is on disk %s", name(a.ID), id), Before: d.Size,
			After: d.Size,
		},
	}
	p.use(d, plan.Keep)
	p.add(Args{Adopt: &a}, id)
	if err := p.noteHostChange(ctx, a.ID); err != nil {
		return plan.Plan{}, err
	}
	return p.seal(ctx)
}

// GrowPlan plans to let an OSD use all of its device.
func (n *Node) GrowPlan(ctx context.Context, id int) (plan.Plan, error) {
	d, err := n.diskOf(ctx, id)
	if err != nil {
		return plan.Plan{}, err
	}
	g := Growth{ID: id, UUID: disk.OSDLabel(d).UUID, Disk: d.ID}
	p := &draft{
		node: n, osds: []int{id}, Plan: plan.Plan{
			Subject: fmt.Sprintf("%s %d", Subject, id), What: fmt.Sprintf("let %s use all of disk %s",
				name(id), d.ID), Before: usedBytes(*disk.OSDLabel(d)), After: d.Size,
		},
	}
	p.Notes = append(p.Notes, name(id)+" is stopped for some seconds, when all data is available without it")
	p.use(d, plan.Keep)
	p.add(Args{Grow: &g}, d.ID)
	return p.seal(ctx)
}

// RemovePlan plans the removal of an OSD. If successor is not nil, the plan also creates that replacement. If token is the disk's token,
// the plan also wipes the disk. The optional reason tells the approver what is wrong with the OSD.
//
// If token is wrong, RemovePlan returns a fault.Denied error that names the correct token. It returns fault.Precondition if too few OSDs
// would remain.
func (n *Node) RemovePlan(ctx context.Context, id int, token string, successor *Request, reason string) (plan.Plan, error) {
	r, want, err := n.PlanRemoval(ctx, id, successor != nil)
	if err != nil {
		return plan.Plan{}, err
	}
	if r.Lost, err = n.removal().isLost(ctx, r); err == nil && !r.Lost {
		err = n.checkRoomElsewhere(ctx, id)
	}
	if err != nil {
		return plan.Plan{}, err
	}
	p := &draft{node: n, osds: []int{id}, Plan: plan.Plan{Subject: fmt.Sprintf("%s %d", Subject, id), What: "remove " + name(id)}}
	if err := p.recordOldDisk(ctx, &r, token, want); err != nil {
		return plan.Plan{}, err
	}
	p.add(Args{Remove: &r}, slices.DeleteFunc([]storage.DiskID{r.Disk}, func(d storage.DiskID) bool { return d == "" })...)
	if r.DB != "" {
		p.Notes = append(p.Notes, fmt.Sprintf("its DB on %s is erased afterwards, so that another OSD can use the space", r.DB))
	}
	if r.Lost {
		p.Notes = append(p.Notes, lostNote)
	} else if err := p.forecast(ctx, id); err != nil {
		return plan.Plan{}, err
	}
	if successor != nil {
		if err := p.addSuccessor(ctx, r, successor); err != nil {
			return plan.Plan{}, err
		}
	}
	if reason != "" {
		p.What += ": " + reason
	}
	return p.seal(ctx)
}

// ReplacePlan is RemovePlan with a successor. If the data has no other place to go, it creates the new OSD first.
func (n *Node) ReplacePlan(ctx context.Context, id int, token string, successor Request, reason string) (plan.Plan, error) {
	p, err := n.RemovePlan(ctx, id, token, &successor, reason)
	if !errors.As(err, new(noRoomError)) {
		return p, err
	}
	m, unread := commands.OSDDump(ctx, n.Cluster)
	old, unknown := n.crush(ctx, id)
	m.OSDs = append(m.OSDs, entry{ID: -1, Up: 1, In: 1})
	if unread != nil || unknown != nil || checkRemovable(m, id) != nil || cmp.Or(successor.Class, old.Class) != old.Class {
		return p, errors.Join(err, unread, unknown) // the new OSD may not be enough
	}
	return n.AddFirstPlan(ctx, id, token, successor, reason)
}

// NewDiskPlan plans to give an OSD's data a new disk, whatever the state of the old one. A lost OSD keeps its ID. Otherwise the plan adds
// an OSD first, because the old one may be the last of its host or class, and removes the old one after the recovery.
func (n *Node) NewDiskPlan(ctx context.Context, id int, successor Request) (plan.Plan, error) {
	r, _, err := n.PlanRemoval(ctx, id, true)
	if err != nil {
		return plan.Plan{}, err
	}
	lost, err := n.removal().isLost(ctx, r)
	if err != nil {
		return plan.Plan{}, err
	}
	if lost || r.DB != "" && n.checkRoomElsewhere(ctx, id) == nil { // only then can the successor reuse the DB's space
		return n.RemovePlan(ctx, id, "", &successor, "")
	}
	return n.AddFirstPlan(ctx, id, "", successor, "")
}

// AddFirstPlan creates an OSD, and then removes the old one.
func (n *Node) AddFirstPlan(ctx context.Context, id int, token string, successor Request, reason string) (plan.Plan, error) {
	r, want, err := n.PlanRemoval(ctx, id, false)
	if err != nil {
		return plan.Plan{}, err
	}
	old, err := n.crush(ctx, id)
	if err != nil {
		return plan.Plan{}, err
	}
	successor.Class = cmp.Or(successor.Class, old.Class) // a pool may be bound to it
	p := &draft{node: n, osds: []int{id}, Plan: plan.Plan{Subject: fmt.Sprintf("%s %d", Subject, id)}}
	found, err := p.take(ctx, successor.Disk)
	if err != nil {
		return plan.Plan{}, err
	}
	p.What, p.After = fmt.Sprintf("replace %s by a new OSD on %s", name(id), found.ID), found.Size
	if err := p.planDB(ctx, &successor, found, nil); err != nil {
		return plan.Plan{}, err
	}
	if n.Host == "" && successor.WeightlessIn == "" { // on Kubernetes, the operator gives new OSDs their weights
		successor.OwnWeight = weightOf(found.Size)
	}
	p.add(Args{Prepare: &successor}, found.ID)
	if err := p.recordOldDisk(ctx, &r, token, want); err != nil {
		return plan.Plan{}, err
	}
	p.add(Args{Remove: &r}, slices.DeleteFunc([]storage.DiskID{r.Disk}, func(d storage.DiskID) bool { return d == "" })...)
	p.Notes = append(p.Notes, "the new OSD gets a new number; "+name(id)+" is removed only when all data has its copies on the other OSDs")
	if err := p.forecast(ctx, id); err != nil {
		return plan.Plan{}, err
	}
	if r.DB != "" && successor.DB == nil {
		p.Notes = append(p.Notes, fmt.Sprintf("the new OSD has no separate DB; the old one on %s is erased afterwards", r.DB))
	}
	if reason != "" {
		p.What += ": " + reason
	}
	return p.seal(ctx)
}

// noRoomError is the refusal of a drain that could never end.
type noRoomError struct{ error }

func (e noRoomError) Unwrap() error { return e.error }

// checkRoomElsewhere returns a noRoomError if too few OSDs or failure domains would remain for an OSD's data.
func (n *Node) checkRoomElsewhere(ctx context.Context, id int) error {
	m, err := commands.OSDDump(ctx, n.Cluster)
	if err != nil {
		return err
	}
	if err := checkRemovable(m, id); err != nil {
		return noRoomError{err}
	}
	now, err := survey.ReadMaps(ctx, n.Cluster)
	if err != nil {
		return err
	}
	short, err := now.ShortWithout(crush.ItemID(id))
	if len(short) > 0 {
		return noRoomError{fault.New(fault.Precondition, "%s cannot be removed, because its data has no other place (without it, %s). "+
			"To move it to another disk, run `holdfast osd replace %d DISK`", name(id), short[0], id)}
	}
	return err
}

// addSuccessor appends the steps that create a removed OSD's replacement. By default, its DB is where the old DB was.
func (d *draft) addSuccessor(ctx context.Context, old Removal, successor *Request) error {
	found, err := d.take(ctx, successor.Disk)
	if err != nil {
		return err
	}
	successor.Replace = &old.ID
	d.What, d.After = fmt.Sprintf("replace the disk of %s by %s", name(old.ID), found.ID), found.Size
	var freed *DB
	if old.DB != "" {
		if freed, err = d.node.dbDevices().dbRequestFor(ctx, old); err != nil {
			return err
		}
	}
	if err := d.planDB(ctx, successor, found, freed); err != nil {
		return err
	}
	if err := d.planWeight(ctx, successor, d.Before, found.Size); err != nil {
		return err
	}
	d.add(Args{Prepare: successor}, found.ID)
	return nil
}

// drainNote starts the note with the forecast.
const drainNote = "data moves off it first"

// WithoutDrain returns a plan without the figures of its drain, and the index of its first step that removes an OSD. A step that the
// caller inserts there moves the data.
func WithoutDrain(p plan.Plan) (_ plan.Plan, at int) {
	p.Steps = slices.Clone(p.Steps)
	p.Notes = slices.DeleteFunc(slices.Clone(p.Notes), func(note string) bool { return strings.HasPrefix(note, drainNote) })
	at = slices.IndexFunc(p.Steps, func(s plan.Step) bool { return s.Kind == kindDrain })
	p.Steps[at].Sync, p.Steps[at].Forecast = 0, 0
	return p, at - 1
}

// forecastTimeout is the timeout for asking the manager how much data an OSD has.
const forecastTimeout = 10 * time.Second

// forecast adds the amount of data that moves off an OSD and the estimated time, if the manager knows it.
func (d *draft) forecast(ctx context.Context, id int) error {
	limited, cancel := context.WithTimeout(ctx, forecastTimeout)
	defer cancel()
	stats, err := commands.OSDStats(limited, d.node.Cluster)
	// Every OSD stores at least its maps. So 0 means that it is down, or has not reported yet.
	data := storage.Bytes(statOf(stats, id).DataKB) * storage.KiB
	if err == nil && data == 0 || isTemporary(err) || limited.Err() != nil && ctx.Err() == nil {
		d.Notes = append(d.Notes, drainNote+"; it takes as long as its data takes to be copied")
		return nil
	}
	if err != nil {
		return err
	}
	took := int64((data + placement.CopyRate - 1) / placement.CopyRate)
	for i := range d.Steps {
		if d.Steps[i].Kind == kindDrain {
			d.Steps[i].Sync, d.Steps[i].Forecast = data, took+int64(2*d.node.settleTime().Seconds()) // the drain and the purge wait
		}
	}
	d.Notes = append(d.Notes, fmt.Sprintf("%s: %s, about %s", drainNote, data, plan.Duration(took)))
	return nil
}

// recordOldDisk records what happens to the disk of the removed OSD.
func (d *draft) recordOldDisk(ctx context.Context, r *Removal, token, want string) error {
	if r.Disk == "" {
		note := "the old disk is missing or does not respond, so the plan does not touch it"
		if d.node.IsInFile(r.ID) {
			note = "the file that it was in is removed in the end"
		}
		d.Notes = append(d.Notes, note)
		return nil
	}
	found, err := d.node.Disks.Find(ctx, r.Disk)
	if err != nil {
		return err
	}
	d.Before = found.Size
	switch token {
	case "":
		d.use(found, plan.Keep)
		d.Notes = append(d.Notes, fmt.Sprintf("disk %s keeps what is on it; with the token %s it is wiped in the end",
			found.ID, shell.Quote(want)))
	case want:
		r.Token = token
		d.use(found, plan.Release)
	default:
		return fault.New(fault.Denied, "disk %s contains %s; to wipe it afterwards, use the token %q", found.ID, found.Why(), want)
	}
	return nil
}
