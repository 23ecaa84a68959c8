package supervisor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// step is one part of startup. The check function reports whether the step is done. The do function performs the step, and must cope with a
// step that is half done. The optional verify function waits until the next step can start, and runs even if there was nothing to do.
type step struct {
	name   string
	check  func(context.Context) (bool, error)
	do     func(context.Context) error
	verify func(context.Context) error
	// independent means that later steps do not depend on this step. Its error is returned after they have run.
	independent bool
}

// neverDone is the check of a step whose do function is itself cheap and idempotent.
func neverDone(context.Context) (bool, error) { return false, nil }

func runSteps(ctx context.Context, steps []step, report func(supervisorapi.Event)) error {
	var apart []error
	for _, s := range steps {
		started := time.Now()
		report(supervisorapi.Event{Step: s.name, State: supervisorapi.EventStart})
		did, err := s.run(ctx)
		if err != nil {
			apart = append(apart, fmt.Errorf("%s: %w", s.name, err))
			if s.independent && ctx.Err() == nil {
				continue
			}
			return errors.Join(apart...)
		}
		state := supervisorapi.EventSkip
		if did {
			state = supervisorapi.EventDone
		}
		report(supervisorapi.Event{Step: s.name, State: state, Took: time.Since(started).Seconds()})
	}
	return errors.Join(apart...)
}

func (s step) run(ctx context.Context) (did bool, err error) {
	done, err := s.check(ctx)
	if err != nil {
		return false, err
	}
	if !done {
		if err := s.do(ctx); err != nil {
			return false, err
		}
	}
	if s.verify != nil {
		return !done, s.verify(ctx)
	}
	return !done, nil
}
