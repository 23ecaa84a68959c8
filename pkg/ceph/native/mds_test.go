package native

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

func TestOnlyAFilesystemThatExistsCanBeOffline(t *testing.T) {
	all := make([]commands.Filesystem, 2)
	all[0].MDSMap.Name, all[1].MDSMap.Name = "offline", "online"
	all[1].MDSMap.Info = map[string]commands.MDS{"gid_1": {State: "up:active"}}
	for name, want := range map[string]bool{"offline": true, "online": false, "unknown": false} {
		if got := isOffline(all, name); got != want {
			t.Errorf("isOffline(%q) = %t", name, got)
		}
	}
}
