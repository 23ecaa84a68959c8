package verdict

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/machine/mounts"
)

func TestOpenVolumeIsReportedWithItsCommand(t *testing.T) {
	safe := csiclient.MountCheck{Volume: csiclient.Volume{Name: "data"}, Targets: []string{"/mnt/data"}, State: csiclient.MountWorks}
	old := safe
	old.IsOpenToAll, old.HasUnrequestedSetuid = true, true
	got := Facts{Mounts: []mounts.Status{{MountCheck: safe}, {MountCheck: old}}}.VolumeChecks()
	if len(got) != 2 || !strings.Contains(got[0].Action, "`chmod o-w /mnt/data`") ||
		!strings.Contains(got[1].Action, "volume mount data /mnt/data --allow-setuid`") {
		t.Errorf("got %+v", got)
	}
}
