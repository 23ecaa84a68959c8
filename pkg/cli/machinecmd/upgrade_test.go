package machinecmd

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
)

func TestDryRunOfAnUpgradeListsItsStepsInOrder(t *testing.T) {
	var out strings.Builder
	printUpgrade(&out, machineapi.UpgradeStep{
		Ceph: "20.2.4", Pending: []string{"mon.a on m1", "osd.0 on m1"}, Finalizes: true, NewKeys: []string{"osd.0 on m1"},
		Skipped: []string{"osd.1 on m2"}, Obstacle: "an OSD is down", Pause: "stopping mon.a would break the quorum",
	})
	const want = `~ restart mon.a on m1
~ restart osd.0 on m1
~ finalize the upgrade to Ceph 20.2.4, which cannot be undone
~ restart osd.0 on m1 with a new key
! osd.1 on m2 is down: if it returns after the upgrade, repeat the command
! the upgrade would wait: an OSD is down
! volumes would pause, which needs --allow-pause: stopping mon.a would break the quorum
`
	if out.String() != want {
		t.Errorf("got:\n%s", out.String())
	}
}
