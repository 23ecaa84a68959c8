package cluster

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/release"
)

// nextRelease returns the newest release to which the installed Ceph can be upgraded.
func nextRelease(t testing.TB) int {
	t.Helper()
	installed, err := config.Installed(t.Context(), command.System{})
	if err != nil {
		t.Fatal(err)
	}
	return min(installed.Major+config.UpgradeReach, config.NewestRelease)
}

// usePackages replaces the machine's programs and libraries by those of another Debian release, until the machine loses power.
func (m *machine) usePackages(root string) {
	m.lab.t.Helper()
	for _, path := range []string{"/usr", "/etc/ld.so.cache", "/etc/alternatives"} {
		m.must("mount", "--bind", "--read-only", root+path, path)
	}
}

// requireRelease checks that all daemons run a release, and that the cluster accepts no older OSD.
func (m *machine) requireRelease(number int) {
	m.lab.t.Helper()
	var versions struct {
		Overall map[string]int `json:"overall"`
	}
	m.lab.must(json.Unmarshal([]byte(m.ceph("versions")), &versions))
	name := config.Release(number)
	for version := range versions.Overall {
		if !strings.Contains(version, name) {
			m.lab.t.Errorf("not all daemons run %s: %s", name, m.ceph("versions"))
		}
	}
	if dump := m.ceph("osd", "dump"); len(versions.Overall) == 0 || !strings.Contains(dump, "require_osd_release "+name) {
		m.lab.t.Errorf("the upgrade to %s has not finished: %v\n%s", name, versions, dump)
	}
}

// installCeph gives a machine new copies of Ceph's daemons, as an upgrade of the packages does.
func (m *machine) installCeph() {
	m.lab.t.Helper()
	for _, name := range []string{"ceph-mon", "ceph-mgr", "ceph-osd", "ceph-mds"} {
		m.must("cp", "--remove-destination", "/usr/bin/"+name, m.bin)
	}
}

// requireUpgraded checks that no step of an upgrade is left, that the last machine's writers lost nothing, and that new volumes work.
func (l *lab) requireUpgraded(block, files *writer) {
	l.t.Helper()
	m1, last := l.m(1), l.m(len(l.all()))
	if left := m1.upgradePlan(); left.Done != (left.Obstacle == "") || left.Finalizes || len(left.Pending)+len(left.NewKeys) > 0 {
		l.t.Errorf("steps are left after the upgrade: %+v", left)
	}
	m1.awaitUpgradePlan("nothing is left", func(plan upgradePlan) bool { return plan.Done })
	if detail := m1.ceph("health", "detail"); strings.Contains(detail, "AUTH_INSECURE_SERVICE") {
		l.t.Errorf("daemons have old keys:\n%s", detail)
	}
	l.continues("RBD", block, rbdPause)
	l.continues("CephFS", files, cephfsPause)
	block.stop()
	files.stop()
	last.verify("/mnt/data", block)
	last.verify("/mnt/shared", files)
	m1.write(m1.mount("new", "rbd")).stop()
	m1.write(m1.mount("new-shared", "cephfs")).stop()
}

type upgradePlan struct {
	Pending   []string `json:"pending"`
	Finalizes bool     `json:"finalizes"`
	NewKeys   []string `json:"new_keys"`
	Obstacle  string   `json:"obstacle"`
	Pause     string   `json:"pause"`
	Done      bool     `json:"done"`
}

func (m *machine) upgradePlan() (plan upgradePlan) {
	m.lab.t.Helper()
	m.lab.must(json.Unmarshal([]byte(m.holdfast("upgrade", "--dry-run", "-o", "json")), &plan))
	return plan
}

func (m *machine) awaitUpgradePlan(what string, holds func(upgradePlan) bool) {
	m.lab.t.Helper()
	m.lab.eventually(settleLimit, "the dry run reports that "+what, func() (bool, string) {
		plan := m.upgradePlan()
		return holds(plan), fmt.Sprintf("%+v", plan)
	})
}

// TestRollingUpgrade installs the Ceph of the next Debian release, and restarts the daemons under writes, with a reboot in the middle.
func TestRollingUpgrade(t *testing.T) {
	l := longLab(t, 3)
	next := nextRelease(t)
	packages := release.Root(t, next)
	for _, m := range l.all() {
		m.installCeph()
	}
	l.grow(3)
	m1, m2, m3 := l.m(1), l.m(2), l.m(3)
	block, files := m3.write(m3.mount("data", "rbd")), m3.write(m3.mount("shared", "cephfs"))
	for _, m := range l.all() {
		m.usePackages(packages)
		m.installCeph()
	}
	m3.await("an upgrade is pending", func(s statusapi.Status) bool { return hasCheck(s, codes.UpgradePending) })
	if plan := m3.upgradePlan(); len(plan.Pending) != 10 || !strings.HasPrefix(plan.Pending[0], "mon.") || !plan.Finalizes || plan.Done {
		t.Errorf("the plan: %+v", plan)
	}
	m3.awaitUpgradePlan("no pause is needed", func(plan upgradePlan) bool { return plan.Obstacle == "" && plan.Pause == "" })
	interrupted := m2.start("", "holdfast", "upgrade")
	m3.await("the upgrade has started", func(s statusapi.Status) bool { return !slices.Contains(s.Machines.Find("m1").Outdated, "mon.a") })
	interrupted.kill()
	m1.await("the monitors are complete", func(s statusapi.Status) bool { return s.Machines.MayFail == 1 })
	m2.off()
	m3.refused("every machine must be up", "upgrade")
	m2.on()
	m2.usePackages(packages)
	m2.up()
	l.upgradeWithoutAStandby()
	m1.awaitSettled(3, 3, 1)
	m1.requireRelease(next)
	l.requireUpgraded(block, files)
}

// upgradeWithoutAStandby runs the upgrade while the standby MDS of m2 cannot start. The active MDS must keep running, and neither the
// command nor the leader may finalize the upgrade.
func (l *lab) upgradeWithoutAStandby() {
	l.t.Helper()
	m1, m2 := l.m(1), l.m(2)
	m1.awaitStandbys()
	m2.must("cp", "--remove-destination", "/usr/bin/false", filepath.Join(m2.bin, "ceph-mds"))
	m2.kill("mds.on-m2")
	l.looped = "mds.on-m2"
	l.eventually(settleLimit, "the monitors have dropped the standby", func() (bool, string) {
		dump := m1.ceph("fs", "dump")
		return !strings.Contains(dump, "on-m2"), dump
	})
	m1.await("the crash loop on m2 is reported", func(s statusapi.Status) bool { return slices.ContainsFunc(s.Checks, l.isCausedCrashLoop) })
	active := m1.pidOf("mds.a")
	upgrade, progress := m1.startUpgradeUntil("mds.on-m2")
	if upgrade.hasExited() || m1.pidOf("mds.a") != active {
		l.t.Error("the upgrade has continued without a standby")
	}
	m1.awaitUpgradePlan("the standby is missing", func(plan upgradePlan) bool { return strings.Contains(plan.Obstacle, "mds.on-m2") })
	m1.kill("mds.a") // it restarts with the new version
	m1.awaitUpgradePlan("only the standby is missing", func(plan upgradePlan) bool {
		return len(plan.Pending) == 0 && strings.Contains(plan.Obstacle, "mds.on-m2")
	})
	const twoPassesOfTheLeader = 35 * time.Second
	if pollWithin(twoPassesOfTheLeader, 5*time.Second, func() bool { return !m1.upgradePlan().Finalizes }) == nil {
		l.t.Error("the upgrade was finalized without a standby")
	}
	m2.must("cp", "--remove-destination", "/usr/bin/ceph-mds", m2.bin)
	if stdout, _, err := upgrade.wait(); err != nil {
		l.t.Fatalf("upgrade: %v\n%s%s", err, stdout, progress())
	}
}

// startUpgradeUntil starts an upgrade, and returns once its progress contains want.
func (m *machine) startUpgradeUntil(want string) (upgrade *job, progress func() string) {
	m.lab.t.Helper()
	file := filepath.Join(m.dir, "upgrade.log")
	progress = func() string {
		text, _ := os.ReadFile(file) // the shell may not have created it yet
		return string(text)
	}
	upgrade = m.start("", "sh", "-c", `exec holdfast upgrade 2>"$0"`, file)
	m.lab.eventually(settleLimit, "the upgrade reports "+want, func() (bool, string) { return strings.Contains(progress(), want), progress() })
	return upgrade, progress
}

// upgradeWithADeadOSD checks that an upgrade restarts nothing while the OSD of m2 cannot start.
func (l *lab) upgradeWithADeadOSD() {
	l.t.Helper()
	m1, m2 := l.m(1), l.m(2)
	m2.must("cp", "--remove-destination", "/usr/bin/false", filepath.Join(m2.bin, "ceph-osd"))
	m2.kill("osd.1")
	const obstacle = "an OSD is down"
	m1.awaitUpgradePlan(obstacle, func(plan upgradePlan) bool { return strings.Contains(plan.Obstacle, obstacle) })
	pending := m1.upgradePlan().Pending
	upgrade, progress := m1.startUpgradeUntil(obstacle)
	hasContinued := func() bool { return upgrade.hasExited() || !slices.Equal(m1.upgradePlan().Pending, pending) }
	if pollWithin(15*time.Second, 3*time.Second, hasContinued) == nil {
		l.t.Errorf("the upgrade has continued without the OSD:\n%s", progress())
	}
	upgrade.kill()
	m2.must("cp", "--remove-destination", "/usr/bin/ceph-osd", m2.bin)
}

// upgradeWithAFailedKeyRotation runs an upgrade during which m2 cannot store the new key of its MDS, and follows the error's advice.
func (l *lab) upgradeWithAFailedKeyRotation() {
	l.t.Helper()
	m1, m2 := l.m(1), l.m(2)
	keyring := config.Paths{Dir: m2.dir}.Keyring("mds.on-m2")
	m2.must("mount", "--bind", keyring, keyring) // a mount point cannot be replaced
	m1.refused("run `holdfast down` and `holdfast up` on m2", "upgrade")
	m1.awaitUpgradePlan("an MDS is down", func(plan upgradePlan) bool { return !plan.Done && strings.Contains(plan.Obstacle, "mds.on-m2") })
	m2.must("umount", keyring)
	m2.holdfast("down")
	m2.up()
}

// TestUpgradeByRebootsAndNewKeys reaches the next release by a restart of all machines. The rolling upgrade to the newest one then renews
// the keys under writes, after two failed attempts.
func TestUpgradeByRebootsAndNewKeys(t *testing.T) {
	l := longLab(t, 3)
	l.grow(3)
	m1, m3 := l.m(1), l.m(3)
	next := nextRelease(t)
	m1.holdfast("down", "--all")
	var starts []*job
	for _, m := range l.all() {
		m.usePackages(release.Root(t, next))
		m.installCeph()
		starts = append(starts, m.start("", "holdfast", "up"))
	}
	for _, start := range starts {
		if stdout, stderr, err := start.wait(); err != nil {
			t.Fatalf("up: %v\n%s%s", err, stdout, stderr)
		}
	}
	m3.await("the upgrade waits for its command", func(s statusapi.Status) bool {
		return slices.ContainsFunc(s.Checks, func(c health.Check) bool { return strings.Contains(c.Message, "is not finalized") })
	})
	m1.holdfast("upgrade")
	m1.requireRelease(next)

	block, files := m3.write(m3.mount("data", "rbd")), m3.write(m3.mount("shared", "cephfs"))
	for _, m := range l.all() {
		m.usePackages(release.Root(t, config.NewestRelease))
		m.installCeph()
	}
	if plan := m3.upgradePlan(); next < config.NewestRelease && (!plan.Finalizes || len(plan.NewKeys) != 7) { // all but the monitors
		t.Errorf("the plan: %+v", plan)
	}
	l.upgradeWithADeadOSD()
	if next < config.NewestRelease {
		l.upgradeWithAFailedKeyRotation()
	}
	m1.holdfast("upgrade")
	m1.awaitSettled(3, 3, 1)
	m1.requireRelease(config.NewestRelease)
	l.requireUpgraded(block, files)
}

func TestUpgradeOfOneMember(t *testing.T) {
	l := longLab(t, 1)
	m1 := l.m(1)
	m1.installCeph()
	m1.up("--disk", m1.disk("2GiB"), "--ceph-addr", m1.address)
	m1.invite()
	m1.awaitSettled(1, 1, 0)
	l.upgradeWithAPause()
}

func TestUpgradeOfTwoMembers(t *testing.T) {
	l := longLab(t, 2)
	for _, m := range l.all() {
		m.installCeph()
	}
	l.grow(2)
	l.upgradeWithAPause()
}

// upgradeWithAPause upgrades a cluster that cannot spare a monitor to the next release and then to the newest one, under writes.
func (l *lab) upgradeWithAPause() {
	l.t.Helper()
	n := len(l.all())
	m1, last := l.m(1), l.m(n)
	block, files := last.write(last.mount("data", "rbd")), last.write(last.mount("shared", "cephfs"))
	for _, number := range slices.Compact([]int{nextRelease(l.t), config.NewestRelease}) {
		for _, m := range l.all() {
			m.usePackages(release.Root(l.t, number))
			m.installCeph()
		}
		last.awaitUpgradePlan("a pause is needed", func(plan upgradePlan) bool { return plan.Pause != "" })
		monitor := m1.pidOf("mon.a")
		last.refused("--allow-pause", "upgrade")
		if m1.pidOf("mon.a") != monitor {
			l.t.Error("the refused upgrade has restarted a monitor")
		}
		last.holdfast("upgrade", "--allow-pause")
		m1.awaitSettled(n, n, 0)
		m1.requireRelease(number)
	}
	l.requireUpgraded(block, files)
}

// TestUpgradeWithTwoRanks also removes the file system, which the leader must recreate with its files.
func TestUpgradeWithTwoRanks(t *testing.T) {
	l := longLab(t, 2)
	m1, m2 := l.m(1), l.m(2)
	m1.installCeph()
	m2.installCeph()
	l.grow(2)
	m1.awaitStandbys()
	files := m2.write(m2.mount("shared", "cephfs"))
	files.stop()
	m2.holdfast("volume", "umount", "shared")
	awaitRanks := func(n int) {
		t.Helper()
		l.eventually(4*time.Minute+settleLimit, fmt.Sprint(n, " metadata servers are active"), func() (bool, string) {
			dump := m1.ceph("fs", "dump")
			return strings.Count(dump, "up:active") == n, dump
		})
	}
	m1.ceph("fs", "fail", config.Filesystem)
	m1.ceph("fs", "rm", config.Filesystem, "--yes-i-really-mean-it")
	awaitRanks(1)
	m2.verify(m2.mount("shared", ""), files)

	m1.ceph("fs", "set", config.Filesystem, "max_mds", "2")
	awaitRanks(2)
	files = m2.write("/mnt/shared")
	m1.installCeph()
	m2.installCeph()
	_, progress, err := m2.run("holdfast", "upgrade", "--allow-pause")
	before, _, restarted := strings.Cut(progress, "restarted mds.")
	if err != nil || !restarted || !strings.Contains(before, "reduced to one active metadata server") {
		t.Fatalf("%v\n%s", err, progress)
	}
	awaitRanks(2)
	files.stop()
	m2.verify("/mnt/shared", files)
}
