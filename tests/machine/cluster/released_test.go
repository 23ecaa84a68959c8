package cluster

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// useRelease installs the programs of a released version.
func (m *machine) useRelease(commit string) {
	m.lab.t.Helper()
	m.install(released.ProgramsOf(m.lab.t, commit))
}

// install replaces the machine's programs by those in dir. Running processes keep the old ones.
func (m *machine) install(dir string) {
	m.lab.t.Helper()
	m.must("install", filepath.Join(dir, "holdfast"), filepath.Join(dir, "holdfastd"), m.bin)
}

// upgradeHoldfast follows docs/guides/install.md on a running machine.
func (m *machine) upgradeHoldfast() {
	m.lab.t.Helper()
	before := m.pidOf("csi")
	m.install(m.lab.programs)
	printed := m.must("holdfastd", "restart")
	if regexp.MustCompile(`cannot restart|old binary: holdfastd (standalone|csi|coordinator) `).MatchString(printed) ||
		m.pidOf("csi") == before {
		m.lab.t.Fatalf("%s: the services have not restarted:\n%s", m.name, printed)
	}
}

// awaitScheduledSnapshot waits until the schedule has taken a snapshot of the volume.
func (m *machine) awaitScheduledSnapshot(volume string) {
	m.lab.t.Helper()
	m.lab.eventually(settleLimit, m.name+" reports a snapshot of "+volume, func() (bool, string) {
		var list []statusapi.Protected
		stdout, stderr, _ := m.run("holdfast", "backup", "status", "-o", "json")
		_ = json.Unmarshal([]byte(stdout), &list) // no output means no entries
		isTaken := func(p statusapi.Protected) bool { return p.Volume == volume && !p.LastSnapshot.IsZero() }
		return slices.ContainsFunc(list, isTaken), stdout + stderr
	})
}

// TestReleasedMountsAreKept upgrades three machines of the last released version one at a time, while one of them writes to two volumes.
func TestReleasedMountsAreKept(t *testing.T) {
	l := longLab(t, 3)
	m1, m2, m3 := l.m(1), l.m(2), l.m(3)
	for _, m := range l.all() {
		m.useRelease(released.Latest)
	}
	l.grow(3)
	block, files := m3.write(m3.mount("data", "rbd")), m3.write(m3.mount("shared", "cephfs"))
	requireService := func() {
		t.Helper()
		for _, m := range l.all() {
			m.awaitSettled(3, 3, 1)
		}
		l.continues("RBD", block, rbdPause)
		l.continues("CephFS", files, cephfsPause)
	}

	m1.upgradeHoldfast()
	requireService()
	m1.awaitVersion(clusterversion.Oldest, "m2", "m3")
	m1.holdfast("volume", "protect", "data", "--snapshots", "yearly=1")
	m2.awaitScheduledSnapshot("data")
	for _, m := range []*machine{m1, m2} { // one of each version
		m3.awaitStandbys()
		m.holdfast("down")
		m.up()
		requireService()
	}

	m3.upgradeHoldfast()
	requireService()
	m2.holdfast("volume", "protect", "shared", "--snapshots", "yearly=1")
	m3.awaitScheduledSnapshot("shared")
	m3.awaitVersion(clusterversion.Oldest, "m2")

	m2.upgradeHoldfast()
	for _, m := range l.all() {
		m.awaitVersion(clusterversion.Current)
	}
	requireService()
	block.stop()
	files.stop()
	for name, w := range map[string]*writer{"data": block, "shared": files} {
		m3.holdfast("volume", "umount", name)
		m1.verify(m1.mount(name, ""), w) // a new mount has no cached data
	}
	m2.holdfast("down")
	m2.useRelease(released.Latest)
	m2.refused("a newer Holdfast", "up")
}

// awaitVersion waits until the status has a cluster version, and names exactly the given machines as the reason.
func (m *machine) awaitVersion(want clusterversion.Version, behind ...string) {
	m.lab.t.Helper()
	m.await(fmt.Sprint("the cluster version is ", want, ", because of ", behind), func(s statusapi.Status) bool {
		var named []string
		for _, c := range s.Checks {
			if c.Code == string(codes.VersionsMixed) {
				named = regexp.MustCompile(`\bm\d\b`).FindAllString(c.Message, -1)
			}
		}
		slices.Sort(named)
		return s.Machines != nil && s.Machines.ClusterVersion == int(want) && slices.Equal(named, behind)
	})
}

// TestReleasedMembersAreKept builds a cluster with the first version that had members, stops it for the upgrade, and lets a machine join.
// Before that, an upgrade of one running machine is refused.
func TestReleasedMembersAreKept(t *testing.T) {
	l := longLab(t, 3)
	m1, m2, m3 := l.m(1), l.m(2), l.m(3)
	m1.useRelease(released.Fourth)
	m2.useRelease(released.Fourth)
	l.grow(2)
	w := m2.write(m2.mount("data", "rbd"))
	before := m2.pidOf("csi")
	m2.install(l.programs)
	if _, printed, err := m2.run("holdfastd", "restart"); err == nil || !strings.Contains(printed, "too old") || m2.pidOf("csi") != before {
		t.Errorf("the upgrade of a running machine was not refused: %v\n%s", err, printed)
	}
	l.continues("RBD", w, rbdPause)
	m2.useRelease(released.Fourth)
	w.stop()
	m2.holdfast("volume", "umount", "data")
	m2.holdfast("down", "--force")
	m2.install(l.programs)
	m2.refused("too old", "up")
	m2.holdfast("down", "--force")
	m1.holdfast("down", "--force")
	var starts []*job
	for _, m := range []*machine{m2, m1} {
		m.install(l.programs)
		starts = append(starts, m.start("", "holdfast", "up"))
	}
	for _, start := range starts {
		if stdout, stderr, err := start.wait(); err != nil {
			t.Fatalf("up: %v\n%s%s", err, stdout, stderr)
		}
	}
	m2.awaitSettled(2, 2, 0)
	m2.awaitVersion(clusterversion.Current)
	m3.join(m2.invite(), "--disk", m3.disk("2GiB"))
	m3.raise()
	m3.awaitSettled(3, 3, 1)
	m3.verify(m3.mount("data", ""), w)
}
