package agent

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk/lvm"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// OSDs manages the node's OSDs; runner.OSDs implements it.
type OSDs interface {
	List(ctx context.Context) ([]agentapi.OSD, error)
	// Plan computes a plan, and changes nothing.
	Plan(ctx context.Context, r agentapi.OSDRequest) (plan.Plan, error)
	// Activate starts the OSDs that should be running but are not, and returns their IDs. It skips disks that the callback reports as busy.
	// It calls the callback just before each start, because plans run concurrently. It returns agentapi.ErrNoCluster if the node has no
	// cluster.
	Activate(ctx context.Context, busy func(storage.DiskID) bool) ([]int, error)
	// Standings returns the state that the cluster reports for the OSDs with the given UUIDs. It omits removed and destroyed OSDs.
	Standings(ctx context.Context, uuids []string) ([]osd.Standing, error)
}

// osdCheckInterval is how often the agent checks that the node's OSDs run.
const osdCheckInterval = 10 * time.Second

// KeepOSDs waits until this process may run plans, and then starts the node's OSDs. Until ctx is done, it restarts any OSD that dies.
func (a *Agent) KeepOSDs(ctx context.Context) error {
	if !a.awaitRun(ctx) {
		return nil
	}
	ticker := time.NewTicker(osdCheckInterval)
	defer ticker.Stop()
	var seen selectionState
	disks, begun := uint64(0), a.stacksStarted // OSDs on stacks must wait for the stacks to start
	for {
		started, err := a.activate(ctx)
		for _, id := range started {
			a.Log.Info("started OSD", logging.KeyOSD, id)
		}
		if ctx.Err() != nil || errors.Is(err, agentapi.ErrNoCluster) {
			err = nil
		}
		if a.isNewError("start of osds", err) {
			a.Log.Warn("cannot start some of the OSDs", logging.KeyError, err)
		}
		a.setStuck(err)
		if now := a.Inventory().Generation; now != disks {
			err := a.proposeOSDs(ctx)
			if err == nil {
				disks = now
			}
			if ctx.Err() != nil || errors.Is(err, agentapi.ErrNoCluster) {
				err = nil
			}
			if a.isNewError("growth of disks of osds", err) {
				a.Log.Warn("cannot expand OSDs to use the added space on their disks", logging.KeyError, err)
			}
		}
		err = a.takeSelected(ctx, &seen)
		if ctx.Err() != nil || errors.Is(err, agentapi.ErrNoCluster) {
			err = nil
		}
		if a.isNewError("osds of selected disks", err) {
			a.Log.Warn("cannot create OSDs on some of the automatically selected disks", logging.KeyError, err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-begun:
			begun = nil
		case <-seen.recheckTimer():
		case <-ticker.C:
		}
	}
}

// setStuck records the error that keeps OSDs from running. A nil error clears the record.
func (a *Agent) setStuck(err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	a.mu.Lock()
	same := a.stuck == text
	a.mu.Unlock()
	if !same {
		a.set(func() { a.stuck = text })
	}
}

// awaitRun waits until the agent may run plans. It returns false if ctx is done first.
func (a *Agent) awaitRun(ctx context.Context) bool {
	for {
		changed := a.Changed()
		if a.mayRun() {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-changed:
		}
	}
}

// activate starts the OSDs on disks that no plan is using.
func (a *Agent) activate(ctx context.Context) ([]int, error) {
	if !a.mayRun() {
		return nil, nil
	}
	var unread error
	started, err := a.OSDs.Activate(ctx, func(id storage.DiskID) bool {
		busy, err := a.busy(plan.DiskID(id))
		unsure, down := a.isUnstartedVolume(id)
		unread = errors.Join(unread, err, down)
		return busy || unsure || err != nil || down != nil
	})
	return started, errors.Join(err, unread)
}

// isUnstartedVolume reports whether a disk is the volume of a stack that the agent has not started. udev may have assembled the volume from
// outdated members, and an OSD would write to those members.
func (a *Agent) isUnstartedVolume(id storage.DiskID) (bool, error) {
	if !id.OfVolume() {
		return false, nil
	}
	stacks, err := a.Ledger.LastOfAll()
	if err != nil {
		return false, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for name, last := range stacks {
		s, err := stack.Parse(last.State)
		if err != nil {
			return false, err
		}
		if storage.VolumeDisk(lvm.Mapped(s.Volume.Group, s.Volume.Name)) == id {
			return !closed(a.stacksStarted) || a.down[name] != nil, nil
		}
	}
	return false, nil
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// busy reports whether a disk is used by the running plan, or by a plan that has started and is not finished. It ignores plans that have
// not started. It also ignores a stopped plan that grows an OSD, so that the OSD can still run.
func (a *Agent) busy(id plan.DiskID) (bool, error) {
	list, err := a.Ledger.List()
	if err != nil {
		return false, err
	}
	a.mu.Lock()
	running := a.running
	a.mu.Unlock()
	for _, e := range list {
		if e.Plan.ID != running && (!e.Touched || e.Status.Phase.Final() || growsOSD(e) && (!e.Status.Phase.Moves() || a.isRefused(e.Plan.ID))) {
			continue
		}
		if osd.LeavesRunning(e.Plan, e.Status.Step, id) {
			continue
		}
		if slices.ContainsFunc(e.Plan.Disks, func(d plan.Disk) bool { return d.ID == id }) || slices.Contains(busyVolumes(e), id) {
			return true, nil
		}
	}
	return false, nil
}

// growsOSD reports whether a plan grows an OSD. A stack's plan counts only while it is at the step that grows the OSD on the stack's
// volume.
func growsOSD(e ledger.Entry) bool {
	steps := e.Plan.Steps
	return len(steps) > 0 && steps[0].Kind == "osd-expand" || e.Status.Step < len(steps) && steps[e.Status.Step].Kind == stack.KindGrowOSD
}

// busyVolumes returns a stack's volume if the plan is currently creating or growing the OSD on that volume. During all other steps, which
// may take days, the volume is not busy and the OSD keeps running.
func busyVolumes(e ledger.Entry) []plan.DiskID {
	if e.Status.Step >= len(e.Plan.Steps) {
		return nil
	}
	step := e.Plan.Steps[e.Status.Step]
	if step.Kind != stack.KindMakeOSD && step.Kind != stack.KindGrowOSD {
		return nil
	}
	var a stack.VolumeArgs
	if err := json.Unmarshal(step.Args, &a); err != nil {
		return nil
	}
	return []plan.DiskID{plan.DiskID(storage.VolumeDisk(lvm.Mapped(a.Volume.Group, a.Volume.Name)))}
}

// osdRoutes adds the API's routes for OSDs.
func (a *Agent) osdRoutes(mux *http.ServeMux) {
	mux.HandleFunc("GET "+agentapi.PathOSDs, jsonrpc.HandleRequest(a.Log, bodyLimit, func(r *http.Request) ([]agentapi.OSD,
		error) {
		return a.OSDs.List(r.Context())
	}))
	mux.HandleFunc("POST "+agentapi.PathActivate, jsonrpc.HandleRequest(a.Log, bodyLimit, func(r *http.Request) ([]int,
		error) {
		return a.activate(r.Context())
	}))
	mux.HandleFunc("POST "+agentapi.PathOSDPlan, jsonrpc.HandleRequest(a.Log, bodyLimit, a.planOSD))
}

func (a *Agent) planOSD(r *http.Request) (agentapi.Plan, error) {
	var want agentapi.OSDRequest
	if err := json.NewDecoder(r.Body).Decode(&want); err != nil {
		return agentapi.Plan{}, fault.New(fault.Invalid, "the request body is not a valid OSD request: %w", err)
	}
	p, err := a.OSDs.Plan(r.Context(), want)
	if err != nil {
		return agentapi.Plan{}, err
	}
	if want.DryRun {
		return agentapi.Plan{Plan: p, Status: executor.Status{Plan: p.ID, Phase: plan.Proposed, Steps: len(p.Steps)}}, nil
	}
	// A repeated command follows the plan of the first. A second plan would wait for that one, and then stop because it is stale.
	plans, err := a.Ledger.List()
	if err != nil {
		return agentapi.Plan{}, err
	}
	for _, e := range plans {
		willRun := (e.Status.Phase == plan.Running || e.Status.Phase == plan.Waiting) && !e.Cancelling
		if isStale := !e.Touched && e.Plan.Parent != p.Parent; willRun && !isStale && hasSameSteps(e.Plan, p) {
			return a.view(e), nil
		}
	}
	return a.Take(r.Context(), Order{Do: agentapi.Propose, Plan: &p})
}

// hasSameSteps reports whether two plans do the same. Their estimates, and with those their IDs, may differ.
func hasSameSteps(a, b plan.Plan) bool {
	return a.Subject == b.Subject && slices.EqualFunc(a.Steps, b.Steps, func(x, y plan.Step) bool {
		return x.Kind == y.Kind && sameOperation(x, y)
	})
}

// sameOperation compares the arguments of two steps, except for the UUID of a new OSD, which each request draws.
func sameOperation(x, y plan.Step) bool {
	var a, b osd.Args
	if json.Unmarshal(x.Args, &a) != nil || json.Unmarshal(y.Args, &b) != nil {
		return false
	}
	if a.Prepare != nil && b.Prepare != nil {
		b.Prepare.UUID = a.Prepare.UUID
	}
	return reflect.DeepEqual(a, b)
}
