package stack

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
)

// Look is a function that reports whether an interrupted step has taken effect on an array. It returns false if the array is still in
// its state from before the step, and fault.Busy while md is working on the array.
type Look func(ArrayArgs) (after bool, err error)

// Abandon computes the stack that an unfinished plan has left behind. Verified steps count as done, and the given Look function decides
// whether the interrupted step took effect. The first argument is the stack that the plan is based on. The second argument is false if the
// plan was going to create the stack.
//
// Abandon returns false if no usable stack is left. It returns fault.Precondition for a new stack whose volume already exists, because that
// plan can still be finished.
func Abandon(parent Stack, present bool, p plan.Plan, verified int, started bool, look Look) (left Stack, exists bool, err error) {
	if !present {
		if slices.ContainsFunc(p.Steps[:verified], func(s plan.Step) bool { return s.Kind == KindVolumeCreate }) {
			return left, false, fault.New(fault.Precondition,
				"the new stack's volume already exists, and the remaining steps need no more disks: fix the cause of the failure and resume the plan "+
					"instead")
		}
		return left, false, nil
	}
	after, err := Parse(p.State)
	if err != nil {
		return left, true, err
	}
	left = parent.clone()
	changed := false
	for i, s := range p.Steps[:min(verified+1, len(p.Steps))] {
		if i == verified && !started {
			break
		}
		did, err := left.apply(s, i < verified, look)
		if err != nil {
			return parent, true, fmt.Errorf("step %d, %s: %w", i+1, s.What, err)
		}
		changed = changed || did
	}
	if !changed {
		return parent, true, nil
	}
	left.Generation = after.Generation
	left.deriveLayout(p, after)
	return left, true, nil
}

// apply updates the stack with the effect of a step.
func (s *Stack) apply(step plan.Step, done bool, look Look) (changed bool, err error) {
	switch step.Kind {
	case KindCreate, KindRecover, KindReshape, KindReplace, KindWiden, KindProtect:
		var a ArrayArgs
		if err := json.Unmarshal(step.Args, &a); err != nil {
			return false, fault.New(fault.Invalid, "decode arguments of step %s: %w", step.Kind, err)
		}
		if !done {
			if done, err = look(a); err != nil || !done {
				return false, err
			}
		}
		s.put(a.After)
		return true, nil
	case KindDiskGrow:
		var a DiskArgs
		if err := json.Unmarshal(step.Args, &a); err != nil {
			return false, fault.New(fault.Invalid, "decode arguments of step %s: %w", step.Kind, err)
		}
		for i := range s.Disks {
			if s.Disks[i].ID == a.Disk.ID && done {
				s.Disks[i].Size = a.Disk.Size
				return true, nil
			}
		}
	}
	return false, nil
}

// put replaces the array of the same UUID, or adds it.
func (s *Stack) put(a Array) {
	if i := slices.IndexFunc(s.Arrays, func(x Array) bool { return x.UUID == a.UUID }); i >= 0 {
		s.Arrays[i] = a
		return
	}
	s.Arrays = append(s.Arrays, a)
}

// deriveLayout derives the stack's disks and layout from its arrays. Every disk in an array belongs to the stack. A disk that the plan
// releases is removed from the stack once it is no longer in any array.
func (s *Stack) deriveLayout(p plan.Plan, after Stack) {
	in := func(id plan.DiskID) bool {
		return slices.ContainsFunc(s.Arrays, func(a Array) bool {
			return slices.ContainsFunc(a.Members, func(m Partition) bool { return m.Disk == id })
		})
	}
	released := p.Of(plan.Release)
	s.Disks = slices.DeleteFunc(s.Disks, func(d Disk) bool { return slices.Contains(released, d.ID) && !in(d.ID) })
	for _, d := range after.Disks {
		exists := slices.ContainsFunc(s.Disks, func(x Disk) bool { return x.ID == d.ID })
		if !exists && in(d.ID) {
			s.Disks = append(s.Disks, d)
		}
	}
	s.Layout.Disks = nil
	for _, d := range s.Disks {
		s.Layout.Disks = append(s.Layout.Disks, layout.Disk{ID: string(d.ID), Size: d.Size})
	}
	s.Layout.Slices = nil
	for _, a := range s.Arrays {
		slice := layout.Slice{Size: a.Size, Level: a.Level}
		for _, m := range a.Members {
			slice.Members = append(slice.Members, string(m.Disk))
		}
		s.Layout.Slices = append(s.Layout.Slices, slice)
	}
}

// Close plans the cleanup after an abandoned plan. Space that the arrays have gained is passed on to the layers above them, and complete
// arrays get their bitmap. The receiver is the result of Abandon, and parent is the stack that the plan was based on.
// Close returns false if there is nothing to do.
func (s Stack) Close(parent Stack, whole func(Array) bool, rate storage.Bytes) (plan.Plan, bool, error) {
	b := &builder{Stack: s.clone(), rate: rate, survives: s.Layout.Survives(), reported: parent.Capacity(), inGroup: map[string]Array{}}
	b.Generation++
	for _, a := range parent.Arrays {
		b.inGroup[a.UUID] = a
	}
	for i, a := range s.Arrays {
		if whole(a) {
			b.addBitmap(i)
		}
	}
	if s.Capacity() != parent.Capacity() {
		b.extend()
	}
	if len(b.steps) == 0 {
		return plan.Plan{}, false, nil
	}
	_, p, err := b.seal(s, plan.Plan{What: "bring to an end what an abandoned plan has left"}, s.Layout.Survives())
	return p, err == nil, err
}
