package verdict

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/machine/mounts"
)

func TestAnOutdatedMountIsNamedWithItsCommands(t *testing.T) {
	current := csiclient.MountCheck{Volume: csiclient.Volume{Name: "new"}, Targets: []string{"/mnt/new"}, State: csiclient.MountWorks}
	old := current
	old.Volume.Name, old.Targets, old.Flags, old.IsOutdated = "old", []string{"/mnt/old"}, []string{"--read-only"}, true
	got := Facts{Mounts: []mounts.Status{{MountCheck: current}, {MountCheck: old}}}.VolumeChecks()
	const mount = "volume mount old /mnt/old --read-only"
	if len(got) != 1 || got[0].Code != string(codes.VolumeOutdated) || !strings.Contains(got[0].Action, mount) {
		t.Errorf("got %+v", got)
	}
}
