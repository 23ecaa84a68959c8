package installation

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// Step is one part of startup. The check function reports whether the step is done. The do function performs the step, and must cope with a
// step that is half done. The optional verify function waits until the next step can start, and runs even if there was nothing to do.
type Step struct {
	Name   string
	Check  func(context.Context) (bool, error)
	Do     func(context.Context) error
	Verify func(context.Context) error
	// Independent means that later steps do not depend on this step. Its error is returned after they have run.
	Independent bool
}

// NeverDone is the check of a step whose do function is itself cheap and idempotent.
func NeverDone(context.Context) (bool, error) { return false, nil }

// RunSteps runs steps in order, and reports the start and end of each.
func RunSteps(ctx context.Context, steps []Step, report func(supervisorapi.Event)) error {
	var apart []error
	for _, s := range steps {
		started := time.Now()
		report(supervisorapi.Event{Step: s.Name, State: supervisorapi.EventStart})
		did, err := s.run(ctx)
		if err != nil {
			apart = append(apart, fmt.Errorf("%s: %w", s.Name, err))
			if s.Independent && ctx.Err() == nil {
				continue
			}
			return errors.Join(apart...)
		}
		state := supervisorapi.EventSkip
		if did {
			state = supervisorapi.EventDone
		}
		report(supervisorapi.Event{Step: s.Name, State: state, Took: time.Since(started).Seconds()})
	}
	return errors.Join(apart...)
}

func (s Step) run(ctx context.Context) (did bool, err error) {
	done, err := s.Check(ctx)
	if err != nil {
		return false, err
	}
	if !done {
		if err := s.Do(ctx); err != nil {
			return false, err
		}
	}
	if s.Verify != nil {
		return !done, s.Verify(ctx)
	}
	return !done, nil
}
