package holdfast

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

func TestAKeyExportOfTheReleasedVersionRescuesAnEncryptedVolume(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, released.Third)
	secret := kinds()[slices.IndexFunc(kinds(), func(v volume) bool { return v.name == "secret" })]
	export := filepath.Join(t.TempDir(), "holdfast.keys")
	c.up(c.released, "--osds", "1", "--osd-size", "2GiB")
	c.create(c.released, []volume{secret})
	c.holdfast(c.released, "keys", "export", export)
	c.holdfast(c.released, "down")

	c.up(c.today)
	c.check(c.today, secret)
	checks := read[statusapi.Status](c, c.today, "status").Checks
	if slices.ContainsFunc(checks, func(c health.Check) bool { return c.Code == string(codes.KeysNotExported) }) {
		t.Errorf("the record of the export is lost: %+v", checks)
	}
	c.holdfast(c.today, "down")

	c.loseAllButOSDs()
	found := read[supervisorapi.Rescue](c, c.today, "rescue", "--keys", export, "--dry-run")
	c.holdfast(c.today, "rescue", "--keys", export, "--token", found.Token)
	c.check(c.today, secret)
}

// loseAllButOSDs deletes the monitors and all keys. It keeps what the rescue of a cluster with OSDs in files needs.
func (c *cluster) loseAllButOSDs() {
	c.t.Helper()
	entries, err := os.ReadDir(c.dir)
	if err != nil {
		c.t.Fatal(err)
	}
	for _, entry := range entries {
		if path := filepath.Join(c.dir, entry.Name()); path != config.StateFile(c.dir) && !strings.HasPrefix(entry.Name(), "osd.") {
			if err := os.RemoveAll(path); err != nil {
				c.t.Fatal(err)
			}
		}
	}
}
