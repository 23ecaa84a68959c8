package backups

import (
	"context"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

func TestOnlyDamageRequiresAFullRead(t *testing.T) {
	var s targetState
	end := noon.Add(maintenanceTimeout)
	for i, step := range []struct {
		err     error
		damaged bool
	}{{context.DeadlineExceeded, false}, {restic.ErrDamaged, true}, {context.DeadlineExceeded, true}, {nil, false}} {
		s.recordTest(step.err, 100, noon, end)
		if s.Damaged != step.damaged || (s.TestError == "") != (step.err == nil) || s.TestTried.Equal(end) != (step.err != nil) {
			t.Errorf("after test %d (%v): %+v", i, step.err, s)
		}
	}
}

func TestDamageThatARestoreFoundIsReportedAfterAPartialTest(t *testing.T) {
	var s targetState
	s.recordTest(restic.ErrDamaged, 0, noon, noon)
	s.recordTest(nil, 5, noon, noon)
	v := daily(history{})
	v.volumes, v.states["usb"] = nil, s // a new cluster has no volume yet
	if got := codesOf(v, noon); len(got) != 1 || got[0] != string(codes.BackupTestFailed) {
		t.Errorf("the codes are %q for %+v", got, s)
	}
}
