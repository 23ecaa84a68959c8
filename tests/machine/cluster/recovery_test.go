package cluster

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// TestTwoMachines shows what two machines survive: maintenance without a pause, and the loss of either after a rescue.
func TestTwoMachines(t *testing.T) {
	l := longLab(t, 2)
	m1, m2 := l.m(1), l.m(2)
	m1.up("--osds", "2", "--osd-size", "1GiB", "--ceph-addr", m1.address)
	m2.join(m1.invite(), "--osds", "2", "--osd-size", "1GiB")
	m2.raise()
	m2.awaitSettled(2, 2, 0)
	m1.await("only the data survives a failure", func(s statusapi.Status) bool {
		return s.Machines.DataSurvives == 1 && strings.Contains(s.Machines.Summary, "holdfast rescue")
	})
	store := config.Paths{Dir: m1.dir}.Block(0)
	m1.must("mv", store, store+".away") // a stop would now lose the OSD's file
	m2.refused("osd restore-file 0", "down", "--all")
	m1.must("mv", store+".away", store)
	w := m2.write(m2.mount("data", "rbd"))
	m1.refused("the other machines need this one", "down")
	m1.refused("nothing to rescue", "rescue")
	m1.must("mv", store, store+".away")
	maintenance := m2.start("", "holdfast", "nodes", "maintenance", "m1", "--stop", "--allow-single-copy")
	l.eventually(2*time.Minute, "m1 refuses to stop its OSDs", func() (bool, string) {
		_, stderr, err := m1.run("sh", "-c", `grep -q "stopping can lose the data of osd.0" "$0"/log/*.log`, m1.dir)
		return err == nil, stderr
	})
	m1.must("mv", store+".away", store)
	if _, stderr, err := maintenance.wait(); err != nil {
		t.Fatal(err, stderr)
	}
	m1.off()
	l.continues("RBD during the maintenance", w, rbdPause)
	m1.on()
	m1.up()
	m2.holdfast("nodes", "maintenance", "m1", "--end")
	m2.awaitSettled(2, 2, 0)
	m2.awaitMinSize(2)
	l.continues("RBD after the maintenance", w, rbdPause)

	m1.off()
	m2.await("a rescue is the way out", func(s statusapi.Status) bool { return strings.Contains(s.Verdict.Next, "rescue") })
	m2.refused("no quorum", "nodes", "remove", "m1")
	m2.confirmed("rescue")
	l.continues("RBD after the rescue", w, writeLimit)
	m1.on()
	m1.up()
	m1.awaitSettled(2, 2, 0)
	m1.awaitMinSize(2)

	m1.off()
	m1.on()
	m1.setAddress("10.77.0.11")
	m1.prints("run `holdfast rescue` on m2", "up", "--ceph-addr", "10.77.0.11")
	m2.confirmed("rescue")
	m1.awaitSettled(2, 2, 0)
	w.stop()
	m2.verify("/mnt/data", w)
	m1.must("mv", store, store+".away")
	m2.prints("warning: m1: stopping can lose the data of osd.0", "down", "--all", "--force")
}

// TestOneOfTwoMachinesWithDisksIsLost has a third machine that keeps the quorum. The first machine leads, and has no CSI services.
func TestOneOfTwoMachinesWithDisksIsLost(t *testing.T) {
	l := longLab(t, 3)
	m1, m2, m3 := l.m(1), l.m(2), l.m(3)
	m1.up("--osds", "2", "--osd-size", "1GiB", "--ceph-addr", m1.address, "--no-csi")
	m2.join(m1.invite(), "--osds", "2", "--osd-size", "1GiB")
	m3.join(m1.invite())
	m3.raise()
	m3.awaitSettled(3, 3, 0)
	lost := m2.write(m2.mount("data", "rbd"))
	m2.off()
	m3.await("a rescue lets writes continue", func(s statusapi.Status) bool {
		return s.Machines.Quorum && s.OSDs.Up == 2 && strings.Contains(s.Verdict.Next, "rescue")
	})
	m3.prints("rescue", "nodes", "remove", "m2", "--dry-run")
	if shown := m3.confirmed("rescue"); strings.Contains(shown, "monitor") {
		t.Errorf("the rescue changes monitors that have a quorum:\n%s", shown)
	}
	if pgs := m3.ceph("pg", "stat"); strings.Contains(pgs, "peered") {
		t.Errorf("data is blocked after the rescue: %s", pgs)
	}
	m3.awaitMinSize(1)
	l.eventually(settleLimit, "the removal loses no data", func() (bool, string) {
		stdout, stderr, err := m3.run("holdfast", "nodes", "remove", "m2", "--dry-run")
		return err == nil && !strings.Contains(stdout+stderr, "LOST"), stdout + stderr
	})
	m3.confirmed("nodes", "remove", "m2")
	m3.verify(m3.mount("data", ""), lost)
	m3.write("/mnt/data").stop()
}

// TestSecondFailures ends a maintenance after another machine has died, and rescues a cluster whose monitors work but whose coordinators
// have damaged logs. Then it cancels a departure.
func TestSecondFailures(t *testing.T) {
	l := longLab(t, 3)
	l.grow(3)
	m1, m2, m3 := l.m(1), l.m(2), l.m(3)
	w := m1.write(m1.mount("data", "rbd"))
	m1.holdfast("nodes", "maintenance", "m2", "--stop")
	m3.off()
	m1.holdfast("nodes", "maintenance", "m2", "--end")
	l.continues("RBD after the maintenance", w, writeLimit)
	m3.on()
	m3.up()
	m1.awaitSettled(3, 3, 1)

	for _, m := range []*machine{m2, m3} {
		m.off()
		m.on()
		m.must("sh", "-c", `for log in "$0"/coordinator/c-*/log; do rm -r "$log" && echo damaged > "$log"; done`, m.dir)
	}
	m2.up()
	m3.up()
	if shown := m1.confirmed("rescue"); !strings.Contains(shown, "most coordinators are lost") {
		t.Errorf("the plan:\n%s", shown)
	}
	m1.awaitSettled(3, 3, 1)

	leaving := m2.start("", "holdfast", "leave", "--token", m2.prints(`--token (\S+)`, "leave", "--dry-run")[1])
	l.eventually(settleLimit, "osd.1 has no weight", func() (bool, string) {
		tree := m1.ceph("osd", "tree")
		return regexp.MustCompile(`\s0\s+osd\.1\s`).MatchString(tree), tree
	})
	m2.holdfast("leave", "--cancel")
	_, _, _ = leaving.wait() // it reports the cancellation
	m1.holdfast("plan", "approve", m1.awaitJob(plan.Proposed), "--yes")
	m1.awaitSettled(3, 3, 1)
	w.stop()
	m1.verify("/mnt/data", w)
}

func (m *machine) awaitMinSize(want int) {
	m.lab.t.Helper()
	m.await("writes need their copies again", func(s statusapi.Status) bool {
		return !slices.ContainsFunc(s.Pools, func(p statusapi.Pool) bool { return p.MinSize != want })
	})
}

// TestOldMonitorsReturn rescues a cluster on one of three machines. The other two return, and do not form a quorum of their own.
func TestOldMonitorsReturn(t *testing.T) {
	l := longLab(t, 3)
	l.grow(3)
	m1, m2, m3 := l.m(1), l.m(2), l.m(3)
	w := m3.write(m3.mount("data", "rbd"))
	m1.off()
	m2.off()
	m3.await("it has no quorum", func(s statusapi.Status) bool { return !s.Machines.Quorum })
	if shown := m3.confirmed("rescue"); !strings.Contains(shown, "are off, and not merely unreachable: m1, m2") {
		t.Errorf("the plan:\n%s", shown)
	}
	l.continues("RBD after the rescue", w, writeLimit)
	for _, m := range []*machine{m1, m2} {
		m.on()
		m.up()
		if slices.ContainsFunc(m.status().Daemons, func(d statusapi.Daemon) bool { return d.Name == "mon.a" || d.Name == "mon.b" }) {
			t.Errorf("%s has started its old monitor", m.name)
		}
	}
	m1.awaitSettled(3, 3, 1)
	m1.awaitMinSize(2)
	w.stop()
	m3.verify("/mnt/data", w)
}

// TestNewAddresses changes the address of one machine while the others work, and then those of all machines.
func TestNewAddresses(t *testing.T) {
	l := longLab(t, 3)
	l.grow(3)
	m1, m2, m3 := l.m(1), l.m(2), l.m(3)
	w := m3.write(m3.mount("data", "rbd"))
	m1.off()
	m1.on()
	m1.setAddress("10.77.0.11")
	m1.refused("--ceph-addr", "up")
	m1.up("--ceph-addr", "10.77.0.11")
	m2.awaitSettled(3, 3, 1)
	l.continues("RBD", w, rbdPause)

	for i, m := range l.all() {
		m.off()
		m.on()
		m.setAddress("10.77.0.2" + strconv.Itoa(i+1))
	}
	m2.up("--ceph-addr", "10.77.0.22")
	m2.confirmed("rescue")
	m1.join(m2.invite())
	m3.join(m2.invite())
	m3.awaitSettled(3, 3, 1)
	m3.verify("/mnt/data", w)
}

// TestAnOSDWhoseFileWasMovedIsNotRestarted covers the two commands that restart OSDs: `invite`, when it leaves loopback, and `upgrade`.
func TestAnOSDWhoseFileWasMovedIsNotRestarted(t *testing.T) {
	m1 := longLab(t, 1).m(1)
	m1.installCeph()
	m1.up("--osds", "1", "--osd-size", "1GiB")
	store := config.Paths{Dir: m1.dir}.Block(0)
	m1.must("mv", store, store+".away")
	m1.refused("osd restore-file 0", "invite", "--yes")
	m1.holdfast("osd", "restore-file", "0")
	m1.invite()

	m1.installCeph()
	m1.await("an upgrade is pending", func(s statusapi.Status) bool { return hasCheck(s, codes.UpgradePending) })
	m1.must("mv", store, store+".away")
	m1.refused("osd restore-file 0", "upgrade", "--allow-pause")
	m1.holdfast("osd", "restore-file", "0")
	m1.holdfast("upgrade", "--allow-pause")
}
