package osd

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Args are the arguments of every step of an OSD plan. They hold the request from which the list of steps is built, and the step's kind
// selects one step from that list.
type Args struct {
	Prepare *Request  `json:"prepare,omitempty"`
	Adopt   *Adoption `json:"adopt,omitempty"`
	Grow    *Growth   `json:"grow,omitempty"`
	Remove  *Removal  `json:"remove,omitempty"`
}

// steps builds the list of steps for a request.
func (n *Node) steps(a Args) ([]Step, error) {
	switch {
	case a.Prepare != nil:
		return n.Prepare(*a.Prepare)
	case a.Adopt != nil:
		return n.Adopt(*a.Adopt), nil
	case a.Grow != nil:
		return n.Grow(*a.Grow), nil
	case a.Remove != nil:
		return n.Remove(*a.Remove), nil
	default:
		return nil, fault.New(fault.Invalid, "the plan's OSD step does not specify an OSD operation")
	}
}

// Connect creates a Node for one step. It connects late, because the cluster may have been unreachable at boot.
type Connect func(ctx context.Context) (*Node, error)

// reportingTo lets the step's Node report its progress.
func (connect Connect) reportingTo(report func(executor.Progress), expected storage.Bytes) Connect {
	return func(ctx context.Context) (*Node, error) {
		n, err := connect(ctx)
		if err == nil {
			n.Report, n.Expected = report, expected
		}
		return n, err
	}
}

// Registry returns the implementations of the steps of OSD plans.
func Registry(connect Connect) executor.Registry {
	registry := executor.Registry{}
	for _, kind := range []plan.Kind{
		"osd-claim", "osd-register", "osd-encrypt", kindMkfs, "osd-activate", "osd-in", "osd-class", "osd-expand", kindWeight, "osd-out",
		kindDrain, "osd-stop", kindPurge,
		"osd-forget", "osd-wipe", kindDB, kindReleaseDB, kindRefill, kindPlace,
	} {
		registry[kind] = func(s plan.Step, report func(executor.Progress)) (executor.Step, error) {
			var a Args
			if err := json.Unmarshal(s.Args, &a); err != nil {
				return nil, fault.New(fault.Invalid, "decode the arguments of step %s: %w", s.Kind, err)
			}
			return &plannedStep{connect: connect.reportingTo(report, s.Sync), kind: s.Kind, args: a}, nil
		}
	}
	return registry
}

// plannedStep is a step as the executor runs it.
type plannedStep struct {
	connect Connect
	kind    plan.Kind
	args    Args
	found   *Step
}

var _ executor.Step = (*plannedStep)(nil)

// step rebuilds the list of steps and finds this one.
func (s *plannedStep) step(ctx context.Context) (*Step, error) {
	if s.found != nil {
		return s.found, nil
	}
	n, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	list, err := n.steps(s.args)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(list, func(x Step) bool { return x.Kind == string(s.kind) })
	if i < 0 {
		return nil, fault.New(fault.Invalid, "the OSD operation has no step named %s", s.kind)
	}
	s.found = &list[i]
	return s.found, nil
}

// Check implements executor.Step.
func (s *plannedStep) Check(ctx context.Context) (executor.State, error) {
	step, err := s.step(ctx)
	if err != nil {
		return executor.Todo, err
	}
	return step.Check(ctx)
}

// Do implements executor.Step.
func (s *plannedStep) Do(ctx context.Context) error { return s.with(ctx, Step.Do) }

// Verify implements executor.Step.
func (s *plannedStep) Verify(ctx context.Context) error { return s.with(ctx, Step.Verify) }

func (s *plannedStep) with(ctx context.Context, do func(Step, context.Context) error) error {
	step, err := s.step(ctx)
	if err != nil {
		return err
	}
	return do(*step, ctx)
}

// The step kinds that identify the type of a plan.
const (
	kindMkfs  = "osd-mkfs"
	kindDrain = "osd-drain"
	kindPurge = "osd-purge"

	kindWeight    = "osd-weight"
	kindPlace     = "osd-place"
	kindRefill    = "osd-refill"
	kindDB        = "osd-db"
	kindReleaseDB = "osd-release-db"
)

// Makes reports whether a plan creates an OSD.
func Makes(p plan.Plan) bool {
	return slices.ContainsFunc(p.Steps, func(s plan.Step) bool { return s.Kind == kindMkfs })
}

// Replaces reports whether a plan replaces an OSD with a new one.
func Replaces(p plan.Plan) bool {
	return Makes(p) && Purges(p)
}

// Purges reports whether a plan deletes an OSD from the cluster, with or without a replacement.
func Purges(p plan.Plan) bool {
	return slices.ContainsFunc(p.Steps, func(s plan.Step) bool { return s.Kind == kindPurge })
}

// Prepared returns the OSDs that a plan creates, keyed by UUID.
func Prepared(p plan.Plan) map[string]Request {
	requests := map[string]Request{}
	for _, s := range p.Steps {
		var a Args
		if json.Unmarshal(s.Args, &a) == nil && a.Prepare != nil {
			requests[a.Prepare.UUID] = *a.Prepare
		}
	}
	return requests
}

// Removes returns the OSD that a plan removes. It returns false if the plan removes no OSD, replaces the OSD with a new one, or
// removes it without a drain.
func Removes(p plan.Plan) (id int, only bool) {
	i := slices.IndexFunc(p.Steps, func(s plan.Step) bool { return s.Kind == kindPurge })
	if i < 0 || Makes(p) {
		return 0, false
	}
	var a Args
	if err := json.Unmarshal(p.Steps[i].Args, &a); err != nil || a.Remove == nil || a.Remove.Lost {
		return 0, false
	}
	return a.Remove.ID, true
}

// LeavesRunning reports whether the OSD on a disk must run at a step of a plan: until it is drained, while data is copied, and once
// the plan has created it.
func LeavesRunning(p plan.Plan, step int, id plan.DiskID) bool {
	if step >= len(p.Steps) {
		return false
	}
	uses := func(s plan.Step) bool { return slices.Contains(s.Disks, id) }
	drains := func(s plan.Step) bool { return s.Kind == kindDrain && uses(s) }
	if slices.ContainsFunc(p.Steps[:step], func(s plan.Step) bool { return s.Kind == kindMkfs && uses(s) }) &&
		!slices.ContainsFunc(p.Steps[step:], uses) {
		return true
	}
	return slices.Contains([]plan.Kind{"osd-out", kindDrain, kindRefill}, p.Steps[step].Kind) || slices.ContainsFunc(p.Steps[step:], drains)
}
