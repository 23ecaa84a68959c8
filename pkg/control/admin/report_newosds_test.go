package admin

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

func TestADegradedClusterWithAReplacementHostProposesToRaise(t *testing.T) {
	var e Evidence
	e.Snapshot.OSDMap.OSDs = []commands.OSD{{ID: 0, Up: 1, In: 1, UpFrom: 1}, {ID: 1, Up: 1, In: 1}, {ID: 2, Up: 1, In: 1}}
	e.Snapshot.Copies = Copies{Raises: []placement.Raise{{Pool: "rbd"}}, Weightless: []int{2}}
	if got := e.action(codes.DataDegraded); got != health.RaiseCommand {
		t.Errorf("the next step is %q", got)
	}
	e.Snapshot.OSDMap.OSDs[0].Up = 0
	if got := e.action(codes.DataDegraded); got == health.RaiseCommand {
		t.Errorf("while an OSD is down and in, the next step is %q", got)
	}
}
