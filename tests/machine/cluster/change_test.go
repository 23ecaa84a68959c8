package cluster

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// TestOneAtATime stops machines on purpose: never more than the cluster can spare, or else all of them.
func TestOneAtATime(t *testing.T) {
	l := longLab(t, 3)
	l.grow(3)
	m1, m2, m3 := l.m(1), l.m(2), l.m(3)
	m3.awaitStandbys()
	block, files := m3.write(m3.mount("data", "rbd")), m3.write(m3.mount("shared", "cephfs"))
	m2.holdfast("nodes", "maintenance", "m1", "--stop")
	m2.refused("the other machines need this one", "down") // at once: the monitors may still be electing a leader
	l.continues("RBD", block, rbdPause)
	l.continues("CephFS", files, cephfsPause)
	if flags := m2.ceph("health", "detail"); !strings.Contains(flags, "noout") {
		t.Errorf("m1 has no noout flag:\n%s", flags)
	}
	m2.refused("the other machines need this one", "down")
	second := m3.start("", "holdfast", "nodes", "maintenance", "m2", "--stop")
	m3.await("m2 waits for m1", func(s statusapi.Status) bool {
		return slices.Contains(s.Machines.Work, "the maintenance of m2 waits: m1 is in maintenance")
	})
	m1.off()
	m1.on()
	m1.up()
	if s := m1.status(); s.OSDs.Up != 2 || s.Machines.Find("m1").State != statusapi.MachineMaintenance {
		t.Errorf("the reboot has ended the maintenance: %+v", s.Machines)
	}
	m1.holdfast("nodes", "maintenance", "m1", "--end")
	if _, stderr, err := second.wait(); err != nil {
		t.Fatal(err, stderr)
	}
	l.continues("RBD", block, rbdPause)
	l.continues("CephFS", files, cephfsPause)
	m1.holdfast("nodes", "maintenance", "m2", "--end")
	m1.awaitSettled(3, 3, 1)

	m3.refused("--force also skips the check", "down")
	m2.holdfast("down")
	if v := m2.status().Verdict; v.Data != "unknown" || v.Writes != "unknown" {
		t.Errorf("a stopped machine has a verdict on a cluster that is running: %+v", v)
	}
	l.continues("RBD", block, rbdPause)
	m2.up()
	block.stop()
	files.stop()
	m1.refused("m3: volumes are in use", "down", "--all")
	m1.holdfast("down", "--all", "--force")
	for _, m := range l.all() {
		l.eventually(time.Minute, m.name+" is down", func() (bool, string) { return m.status().State == statusapi.StateDown, m.status().State })
	}
	for _, m := range l.all() {
		m.up()
	}
	m3.awaitSettled(3, 3, 1)
	m3.verify("/mnt/data", block)
	m3.verify("/mnt/shared", files)
	m1.holdfast("down")
	m3.prints("warning: volumes on all machines may wait .*: m1", "down", "--force")
}

// TestReplaceTheFirst removes the dead first machine and joins it again. Then three machines become two, and two become one.
func TestReplaceTheFirst(t *testing.T) {
	l := longLab(t, 3)
	l.grow(3)
	m1, m2, m3 := l.m(1), l.m(2), l.m(3)
	lost := m1.write(m1.mount("data", "rbd"))
	m2.refused("m1 is running", "nodes", "remove", "m1")
	m2.refused("is a member of a cluster", "down", "--wipe", "--yes")
	m1.off()
	m2.refused("the other machines need this one", "down") // before Ceph has noticed the failure
	m2.await("it works without m1", func(s statusapi.Status) bool { return s.OSDs.Up == 2 && s.Machines.DataSurvives == 1 })
	if plan := m2.confirmed("nodes", "remove", "m1"); strings.Contains(plan, "LOST") {
		t.Errorf("the removal expects to lose data:\n%s", plan)
	}
	remains := m2.ceph("osd", "tree") + m2.ceph("mon", "dump") + m2.ceph("auth", "ls") + m2.holdfast("nodes", "list") +
		m2.holdfast("coordinator", "status")
	for _, name := range []string{"host m1", "osd.0", "mon.a", "mgr.x", "mds.a", m1.address, "\nm1 "} {
		if strings.Contains(remains, name) {
			t.Errorf("%q is left of m1", name)
		}
	}
	m3.verify(m3.mount("data", ""), lost)
	w := m3.write("/mnt/data")

	m1.on()
	m1.refused("is revoked", "plan", "list", "--endpoints", m2.coordinator(), "--timeout", "5s")
	m1.refused("no longer a member", "up")
	l.eventually(settleLimit, "m1 proposes to delete its files", func() (bool, string) {
		next := m1.status().Verdict.Next
		return strings.Contains(next, "down --wipe"), next
	})
	m1.wipe()
	m3.awaitCheck(codes.KeysExposed, true)
	m3.holdfast("keys", "rotate", "--dismiss")
	m1.join(m3.invite(), "--disk", m1.disk("2GiB"))
	m3.awaitSettled(3, 3, 1)

	if plan := m2.confirmed("leave"); !strings.Contains(plan, "2 copies on different hosts instead of 3") {
		t.Errorf("the plan does not mention the copies:\n%s", plan)
	}
	m2.must("test", "!", "-e", filepath.Join(m2.dir, "keys"))
	m3.awaitSettled(2, 2, 0)
	m1.confirmed("leave")
	m3.awaitSettled(1, 1, 0)
	m3.refused("no other machine", "leave")
	l.continues("RBD", w, rbdPause)
	m3.off()
	m3.on()
	m3.up()
	m3.verify("/mnt/data", w)
}

// coordinator returns the address of the machine's coordinator.
func (m *machine) coordinator() string {
	return strings.Fields(m.must("cat", filepath.Join(m.dir, "coordinator", "admin", "endpoints")))[0]
}
