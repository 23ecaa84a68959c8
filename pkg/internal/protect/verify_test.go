package protect

import (
	"context"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/internal/restic"
)

func TestOnlyDamageRequiresAFullRead(t *testing.T) {
	var s targetState
	end := noon.Add(maintenanceTimeout)
	for i, step := range []struct {
		err     error
		damaged bool
	}{{context.DeadlineExceeded, false}, {restic.ErrDamaged, true}, {context.DeadlineExceeded, true}, {nil, false}} {
		s.recordTest(step.err, noon, end)
		if s.Damaged != step.damaged || (s.TestError == "") != (step.err == nil) || s.TestTried.Equal(end) != (step.err != nil) {
			t.Errorf("after test %d (%v): %+v", i, step.err, s)
		}
	}
}
