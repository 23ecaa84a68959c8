package cluster

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

type mappedOSD struct {
	ID     int      `json:"osd"`
	UUID   string   `json:"uuid"`
	Up     int      `json:"up"`
	UpFrom int      `json:"up_from"`
	State  []string `json:"state"`
}

func (m *machine) osdMap() (epoch int, osds []mappedOSD) {
	m.lab.t.Helper()
	var dump struct {
		Epoch int         `json:"epoch"`
		OSDs  []mappedOSD `json:"osds"`
	}
	m.lab.must(json.Unmarshal([]byte(m.ceph("osd", "dump", "-f", "json")), &dump))
	return dump.Epoch, dump.OSDs
}

// firstDisk returns the name of the machine's only disk.
func (m *machine) firstDisk() string {
	m.lab.t.Helper()
	entries, err := os.ReadDir(filepath.Join(m.home, "by-id"))
	m.lab.must(err)
	return filepath.Join(byID, entries[0].Name())
}

// TestAReinstalledMachineReturns reinstalls the first machine, which has a monitor, the leading coordinator and a mounted volume. Then a
// copy of its data directory tries to start on a fourth machine.
func TestAReinstalledMachineReturns(t *testing.T) {
	l := longLab(t, 4)
	l.grow(3)
	m1, m2, m4 := l.m(1), l.m(2), l.m(4)
	disk := m1.firstDisk()
	lost, other := m1.write(m1.mount("data", "rbd")), m2.write(m2.mount("other", "rbd"))
	_, before := m2.osdMap()
	m1.off()
	l.must(os.RemoveAll(m1.dir))
	m1.on()
	l.continues("RBD during the reinstallation", other, rbdPause)
	m1.refused("holdfast join", "status")
	m1.refused("still runs it", "rescue", "--disk", disk, "--dry-run")
	token := m2.invite()
	m1.joinRefused("join with --name m1", token, "--disk", disk, "--name", "new")
	m1.joinRefused("localhost", token, "--name", "localhost")
	m1.join(token, "--disk", disk)
	m1.awaitSettled(3, 3, 1)
	if _, after := m2.osdMap(); !slices.EqualFunc(before, after, func(a, b mappedOSD) bool { return a.UUID == b.UUID && b.Up == 1 }) {
		t.Errorf("the OSDs were %v, and are %v", before, after)
	}
	m1.verify(m1.mount("data", ""), lost)
	m1.off()
	m1.on()
	m1.up()
	m1.awaitSettled(3, 3, 1)

	l.must(os.MkdirAll(m4.dir, 0o755))
	for _, name := range []string{"cluster.json", "node.json"} {
		data, err := os.ReadFile(filepath.Join(m1.dir, name))
		l.must(err)
		l.must(os.WriteFile(filepath.Join(m4.dir, name), data, 0o600))
	}
	m4.refused("a copy of m1", "up", "--ceph-addr", m4.address)
	m2.awaitSettled(3, 3, 1)
	other.stop()
	m2.verify("/mnt/other", other)
}

// TestASecondClusterStaysOut rescues one machine while the other two run without it. The rescued side's epochs then pass theirs.
func TestASecondClusterStaysOut(t *testing.T) {
	l := longLab(t, 3)
	l.grow(3)
	m1, m2, m3 := l.m(1), l.m(2), l.m(3)
	kept := m3.write(m3.mount("data", "rbd"))
	m3.cut()
	m1.await("m3's OSD is down", func(s statusapi.Status) bool { return s.Machines.Quorum && s.OSDs.Up == 2 })
	l.eventually(settleLimit, "m1's CSI services have left m3's monitor", func() (bool, string) {
		_, stderr, err := m1.run("holdfast", "volume", "list")
		return err == nil, stderr
	})
	m1.write(m1.mount("second", "rbd")).stop()
	m1.holdfast("volume", "umount", "second")
	theirs, _ := m1.osdMap()
	m3.confirmed("rescue")
	l.continues("RBD after the rescue", kept, writeLimit)
	for epoch, _ := m3.osdMap(); epoch < theirs+5; epoch, _ = m3.osdMap() {
		m3.ceph("osd", "set", "noscrub")
		m3.ceph("osd", "unset", "noscrub")
	}
	m3.mend()
	bothStayOut := func(s statusapi.Status) bool {
		return hasCheckOf(s, "m1", codes.OSDDiverged) && hasCheckOf(s, "m2", codes.OSDDiverged) && roles(s, "mon") == 3 && s.OSDs.Up == 1
	}
	m3.await("the other OSDs have another history", bothStayOut)
	m2.off()
	m2.on()
	m2.up()
	m3.await("they stay out after a reboot", bothStayOut)
	l.continues("RBD after the sides have met", kept, writeLimit)
	if volumes := m1.holdfast("volume", "list"); strings.Contains(volumes, "second") {
		t.Errorf("the cluster has a volume of the other side:\n%s", volumes)
	}
	for _, d := range m3.status().Daemons {
		if strings.HasPrefix(d.Name, "osd.") && d.Restarts > 0 {
			t.Errorf("%s has exited: %s", d.Name, d.LastExit)
		}
	}

	disk := m1.firstDisk() // the advice of the status
	m1.startAgentFor(disk, " down ")
	token := m1.prints(`with the token '(.*)'`, "osd", "remove", "0", "--dry-run")[1]
	m1.holdfast("osd", "remove", "0", "--token", token, "--yes")
	m1.holdfast("osd", "prepare", disk, "--yes")
	m3.await("m1 has a new OSD", func(s statusapi.Status) bool { return !hasCheckOf(s, "m1", codes.OSDDiverged) && s.OSDs.Up == 2 })
	kept.stop()
	m3.verify("/mnt/data", kept)
}

// TestAMachineThatWasOnlyCutOffReturnsAfterARescue has OSDs that reach the rescued monitor before their machine hears of the rescue.
func TestAMachineThatWasOnlyCutOffReturnsAfterARescue(t *testing.T) {
	l := longLab(t, 2)
	l.grow(2)
	m1, m2 := l.m(1), l.m(2)
	w := m2.write(m2.mount("data", "rbd"))
	m1.cut()
	m2.await("it has no quorum", func(s statusapi.Status) bool { return !s.Machines.Quorum })
	m2.confirmed("rescue")
	l.continues("RBD after the rescue", w, writeLimit)
	supervisor := m1.pidOf("supervisor")
	m1.must("kill", "-STOP", supervisor)
	m1.mend()
	fence, _ := m2.osdMap()
	l.eventually(settleLimit, "osd.0 has the rescued monitor's maps", func() (bool, string) {
		var status struct {
			Newest int `json:"newest_map"`
		}
		text, _, _ := m1.run("ceph", "--admin-daemon", filepath.Join(m1.dir, "run", "osd.0.asok"), "status")
		return json.Unmarshal([]byte(text), &status) == nil && status.Newest >= fence, text
	})
	if _, osds := m2.osdMap(); osds[0].Up == 1 || !slices.Contains(osds[0].State, "noup") {
		t.Errorf("osd.0 is not fenced before it is verified: %+v", osds[0])
	}
	m1.must("kill", "-CONT", supervisor)
	m1.awaitSettled(2, 2, 0)
	w.stop()
	m2.verify("/mnt/data", w)
}
