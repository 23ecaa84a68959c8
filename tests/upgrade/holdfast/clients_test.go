package holdfast

import (
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// TestAClientFileOfTheReleasedVersionOpens imports one file with each version, and upgrades the first client.
func TestAClientFileOfTheReleasedVersionOpens(t *testing.T) {
	tier.Long(t)
	server, file := newCluster(t, released.Fourth), filepath.Join(t.TempDir(), "laptop.json")
	server.up(server.released, "--osds", "1", "--osd-size", "2GiB")
	server.holdfast(server.released, "client", "export", "laptop", "--file", file)
	stored := []volume{
		{name: "disk", make: []string{"create", "disk", "--size", "64MiB"}, holds: "disk"},
		{name: "files", make: []string{"create", "files", "--type", "cephfs", "--size", "64MiB"}, holds: "files"},
	}
	upgraded, imported := newCluster(t, released.Fourth), newCluster(t, released.Fourth)
	upgraded.holdfast(upgraded.released, "client", "import", file)
	upgraded.create(upgraded.released, stored)
	upgraded.holdfast(upgraded.released, "down")
	server.holdfast(server.released, "down", "--force")

	server.up(server.today)
	upgraded.up(upgraded.today)
	imported.holdfast(imported.today, "client", "import", file)
	for _, vol := range stored {
		upgraded.check(upgraded.today, vol)
		imported.check(imported.today, vol)
	}
}
