package osd

import (
	"context"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
)

// State is the result of a check.
type State = executor.State

// The states.
const (
	Todo  = executor.Todo
	Begun = executor.Begun
	Done  = executor.Done
)

// Step is one operation on an OSD. Every function is idempotent: after a crash, the same steps are built from the same request and run
// again.
type Step struct {
	Kind string // the key in a step registry, such as "osd-register"
	What string // a description of the step

	check  func(ctx context.Context) (State, error)
	do     func(ctx context.Context) error
	verify func(ctx context.Context) error
}

var _ executor.Step = Step{}

// Check reads the current state and changes nothing. An error means that the step must not run.
func (s Step) Check(ctx context.Context) (State, error) { return s.check(ctx) }

// Do performs the step, continuing from wherever an earlier Do stopped.
func (s Step) Do(ctx context.Context) error { return s.do(ctx) }

// Verify confirms that the step has finished. By default, Check must return Done.
func (s Step) Verify(ctx context.Context) error {
	if s.verify != nil {
		return s.verify(ctx)
	}
	state, err := s.check(ctx)
	if err == nil && state != Done {
		err = fmt.Errorf("%s: the step ran, but did not have the expected effect", s.What)
	}
	return err
}

// Run runs the steps in order. If the note function is not nil, Run calls it for each step that is not done yet.
func Run(ctx context.Context, steps []Step, note func(what string)) error {
	for _, s := range steps {
		state, err := s.Check(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", s.What, err)
		}
		if state == Done {
			continue
		}
		if note != nil {
			note(s.What)
		}
		if err := s.Do(ctx); err != nil {
			return fmt.Errorf("%s: %w", s.What, err)
		}
		if err := s.Verify(ctx); err != nil {
			return fmt.Errorf("%s: %w", s.What, err)
		}
	}
	return nil
}
