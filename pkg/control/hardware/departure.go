package hardware

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// KindDrainHost is the kind of the step that moves all data off a machine. It needs cluster version 6.
const KindDrainHost plan.Kind = "host-drain"

// DrainsHost reports whether a plan has that step.
func DrainsHost(p plan.Plan) bool {
	return slices.ContainsFunc(p.Steps, func(s plan.Step) bool { return s.Kind == KindDrainHost })
}

// Departure holds the arguments of the step. Layouts are those of admin.Departure that the user has confirmed.
type Departure struct {
	Host    string `json:"host"`
	Layouts string `json:"layouts"`
}

// ErrStays means that a user has cancelled the plan of a departure.
var ErrStays = errors.New("the departure was cancelled")

func findDeparture(ctx context.Context, api Coordinators, host string) (*v1.Plan, error) {
	list, err := api.Plans(ctx, false)
	if i := slices.IndexFunc(list, func(m *v1.Plan) bool { return m.GetSubject() == departureSubject(host) }); i >= 0 {
		return list[i], nil
	}
	return nil, err
}

func departureSubject(host string) string { return "machine " + host }

// Advance starts the plan of a confirmed departure. It returns what the departure waits for, or "" once no data needs the machine.
func (d Departure) Advance(ctx context.Context, c ceph.Cluster, api Coordinators) (waits string, _ error) {
	m, err := findDeparture(ctx, api, d.Host)
	if err != nil {
		return "", err
	}
	known, err := readOffers(ctx, api)
	if err != nil {
		return "", err
	}
	switch grows, err := hasAnyOSD(ctx, c, d.Host, known.included); {
	case err != nil:
		return "", err
	case grows: // the two plans would undo each other, and an OSD that is empty now would not stay so
		if err = Stay(ctx, api, d.Host); errors.Is(err, fault.Busy) {
			err = nil
		}
		return "another plan is adding one of its OSDs: wait for it, or abandon it; see `holdfast plan list`", err
	}
	if m == nil {
		bytes, isEmpty, err := admin.BytesToEvacuate(ctx, c, d.Host, d.Layouts)
		if err != nil || isEmpty {
			return "", err
		}
		if known.movesData {
			return "another plan is still moving data: see `holdfast plan list`", nil
		}
		if m, err = d.propose(ctx, api, bytes); err != nil {
			return "", err
		}
	}
	if coordinatorapi.PhaseOf(m) == plan.Cancelled {
		return "", ErrStays
	}
	if err := api.Approve(ctx, m); err != nil {
		return "", err
	}
	at, err := coordinatorapi.StatusOf(m)
	if waits = m.GetPausedWhy() + at.Error + at.Progress.Held; waits == "" {
		const steps = 10 // each text is a line of the command's output
		waits = fmt.Sprintf("%d %% of its data has moved", steps*at.Done/max(1, at.Total)*(100/steps))
	}
	return fmt.Sprintf("plan %s: %s", m.GetId(), waits), err
}

func hasAnyOSD(ctx context.Context, c ceph.Cluster, host string, uuids []string) (bool, error) {
	if len(uuids) == 0 {
		return false, nil
	}
	hosts, err := admin.OSDHosts(ctx, c)
	if err != nil {
		return false, err
	}
	dump, err := commands.OSDDump(ctx, c)
	return slices.ContainsFunc(dump.OSDs, func(o commands.OSD) bool { return hosts[o.ID] == host && slices.Contains(uuids, o.UUID) }), err
}

// propose excludes no other plans, because the drain may need the space of a disk that is added meanwhile.
func (d Departure) propose(ctx context.Context, api Coordinators, bytes storage.Bytes) (*v1.Plan, error) {
	args, err := json.Marshal(d)
	if err != nil {
		return nil, fmt.Errorf("encode step: %w", err)
	}
	p := plan.Plan{
		Subject: departureSubject(d.Host), What: "machine " + d.Host + " leaves",
		Steps: []plan.Step{{
			Kind: KindDrainHost, What: "move the data to the other machines", Executor: "coordinator", Redundancy: -1, Args: args,
			Sync: bytes, Forecast: int64(bytes / placement.CopyRate),
		}},
	}
	return propose(ctx, api, p, func(p plan.Plan) (plan.Plan, error) { return p.Seal(-1) })
}

// Stay ends the plan of a host that no longer leaves. It returns fault.Busy until the plan's step has stopped.
func Stay(ctx context.Context, api Coordinators, host string) error {
	m, err := findDeparture(ctx, api, host)
	if m == nil {
		return err
	}
	return api.Drop(ctx, m.GetId())
}

// NewDrainStep returns the implementation of KindDrainHost.
func NewDrainStep(c ceph.Cluster) executor.Make {
	return func(s plan.Step, report func(executor.Progress)) (executor.Step, error) {
		step := &drainStep{cluster: c, bytes: s.Sync, report: report}
		if err := json.Unmarshal(s.Args, &step.Departure); err != nil {
			return nil, fault.New(fault.Invalid, "decode the step that empties a machine: %w", err)
		}
		return step, nil
	}
}

type drainStep struct {
	Departure

	cluster ceph.Cluster
	bytes   storage.Bytes
	report  func(executor.Progress)
}

// Check implements executor.Step. Do returns quickly if nothing is left.
func (*drainStep) Check(context.Context) (executor.State, error) { return executor.Begun, nil }

// Verify implements executor.Step. Do returns only when Ceph has confirmed the result.
func (*drainStep) Verify(context.Context) error { return nil }

// Do implements executor.Step.
func (s *drainStep) Do(ctx context.Context) error {
	var peak int64 // the most objects that were not in their place
	progress := executor.Progress{Total: s.bytes, Stage: plan.MovesCopies, OnlyWaits: true}
	return wait.Until(ctx, time.Second, func() (bool, error) {
		s.report(progress)
		waits, isMoving, err := admin.Evacuate(ctx, s.cluster, s.Host, s.Layouts)
		if err == nil && waits == "" || err != nil && !ceph.Passing(err) {
			return true, err
		}
		progress.Held = waits
		if !isMoving {
			return false, nil
		}
		progress.Held = ""
		if status, err := commands.GetStatus(ctx, s.cluster); err == nil { // otherwise the last figures stay
			left := status.PGMap.Misplaced + status.PGMap.Degraded
			peak, progress.Rate = max(peak, left), storage.Bytes(status.PGMap.RecoveringBytes)
			progress.Done = storage.Bytes(0.99 * float64(s.bytes) * float64(peak-left) / float64(max(1, peak)))
		}
		return false, nil
	})
}
