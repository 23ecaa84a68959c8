package cluster

import (
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// TestThreeMachines follows the manual: a cluster leaves loopback with mounted volumes, grows to three machines and has a disk replaced,
// with one command each, and survives the loss of the first machine.
func TestThreeMachines(t *testing.T) {
	t.Parallel()
	l := newLab(t, 3)
	m1, m2, m3 := l.m(1), l.m(2), l.m(3)
	m1.up("--disk", m1.disk("2GiB"))
	data, shared := m1.mount("data", "rbd"), m1.mount("shared", "cephfs")
	block1, files1 := m1.write(data), m1.write(shared)

	m1.refused("Add --yes to move it to 10.77.0.1 (eth0)", "invite")
	token := m1.invite()
	l.continues("RBD, leaving loopback", block1, rbdPause)
	l.continues("CephFS, leaving loopback", files1, cephfsPause)
	m2.join(token, "--disk", m2.disk("2GiB"))
	m3.joinRefused("already been used", token)
	m3.join(m2.invite(), "--disk", m3.disk("2GiB"))
	if jobs := m3.status().Verdict.Jobs; len(jobs) == 0 {
		t.Error("the status shows no job after the join")
	}
	m3.awaitSettled(3, 3, 1)
	// Each machine observes the cluster at its own interval, so m1 can be a few seconds behind m3.
	m1.await("the joins gave three copies on three machines", func(s statusapi.Status) bool { return s.Machines.DataSurvives == 2 })
	m3.awaitStandbys()
	if nodes := m2.holdfast("nodes", "list"); strings.Count(nodes, " up ") != 3 {
		t.Errorf("nodes list:\n%s", nodes)
	}

	disk := m3.disk("3GiB")
	l.coordinatesAgents = true
	m3.startAgentFor(disk, "STATE")
	t.Log(m3.holdfast("osd", "replace", "2", disk, "--yes"))
	if osds := strings.Fields(m1.ceph("osd", "ls")); !slices.Equal(osds, []string{"0", "1", "3"}) {
		t.Errorf("after the replacement, the OSDs are %v", osds)
	}
	m3.awaitSettled(3, 3, 1)
	l.continues("RBD, the joins and the replacement", block1, rbdPause)

	block2, files3 := m2.write(m2.mount("other", "rbd")), m3.write(m3.mount("shared", ""))
	m1.off()
	l.continues("RBD, power cut of the first machine", block2, rbdPause)
	l.continues("CephFS, power cut of the first machine", files3, cephfsPause)
	m3.verify(shared, files1)
	m2.await("m1 is down, and no other may fail", func(s statusapi.Status) bool {
		return hasCheck(s, codes.MachineDown) && s.Machines.Find("m1").State == statusapi.MachineDown && s.Machines.MayFail == 0
	})

	m1.on()
	m1.up()
	m1.verify(data, block1)
	m1.awaitSettled(3, 3, 1)
	block2.stop()
	files3.stop()
	m2.verify("/mnt/other", block2)
	m1.verify(shared, files3)
}
