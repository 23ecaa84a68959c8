package holdfast

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// TestWhatTheReleasedVersionStoredIsKept creates a cluster with the released programs and continues with the current ones. The order
// matters, so it is one test.
func TestWhatTheReleasedVersionStoredIsKept(t *testing.T) {
	eachRelease(t, testStored)
}

func testStored(t *testing.T, c *cluster) {
	old, now := c.released, c.today
	images, backup := t.TempDir(), filepath.Join(t.TempDir(), "backup")
	c.up(old, "--osds", "4", "--osd-size", "2GiB", "--agent")
	c.create(old, kinds())
	for _, name := range []string{"disk", "files"} {
		c.holdfast(old, "volume", "snapshot", "create", name, name+"-then")
	}
	c.create(old, copies("-old"))
	c.imagesAreWritten(old, images)
	p := c.plan(old)
	c.holdfast(old, "coordinator", "backup", backup)
	all := slices.Concat(kinds(), copies("-old"))
	// Only the last release may run beside today's programs. The changelog tells users of earlier ones to stop the cluster first.
	mayMix := c.commit == released.Latest
	exportKeys := func(v version) {
		c.holdfast(v, "keys", "export", filepath.Join(t.TempDir(), "holdfast.keys"))
		c.holdfast(v, "keys", "confirm")
	}
	warnsOfKeys := c.isAtLeast(released.Seventh)
	if warnsOfKeys {
		exportKeys(old)
	}
	said := c.said(old)

	if mayMix {
		mixed := maps.Clone(said)
		mixed["coordinator status"] = strings.Replace(said["coordinator status"], `"checks": []`, `"checks": [{"code": "HF-VERSIONS-MIXED"}]`, 1)
		c.saysStill(now, mixed, "while the released daemons serve")
		c.works(now)
	}
	c.holdfast(old, "down")
	c.up(now)
	if !warnsOfKeys {
		exportKeys(now) // a step of the changelog, for the encrypted volume
	}
	c.saysStill(now, said, "after the upgrade")
	c.requireOneDiskVerdict(now)
	if mayMix {
		c.saysStill(old, said, "while today's daemons serve")
		c.requireOneDiskVerdict(old)
		c.works(old)
	}

	for _, vol := range all {
		c.check(now, vol)
	}
	c.imagesAreRead(now, images)
	c.create(now, copies("-new"))
	c.goesOn(now, p)
	for _, vol := range slices.Concat(all, copies("-new")) {
		c.check(now, vol)
		c.holdfast(now, "volume", "delete", vol.name, "--yes")
	}
	c.holdfast(now, "coordinator", "restore", backup, "--yes")
	c.await(now, p.waits, "waits for approval again", func(p planned) bool { return p.Phase == "proposed" })

	c.holdfast(now, "down")
	if _, output, err := c.try(old, "up"); err == nil || !strings.Contains(output, "newer") {
		t.Errorf("the released program has not refused the upgraded directory: %v\n%s", err, output)
	}
}

// works checks that one version's programs can use the other version's daemons.
func (c *cluster) works(v version) {
	c.t.Helper()
	passing := []volume{
		{name: "passing", make: []string{"create", "passing", "--size", "64MiB"}, holds: "passing"},
		{name: "shared", make: []string{"create", "shared", "--type", "cephfs", "--size", "64MiB"}, holds: "shared"},
	}
	c.create(v, passing)
	for _, vol := range passing {
		c.check(v, vol)
		c.holdfast(v, "volume", "delete", vol.name, "--yes")
	}
}
