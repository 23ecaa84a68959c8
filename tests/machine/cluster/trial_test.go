package cluster

import "testing"

func TestATrialClusterMovesToDisks(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1)
	m := l.m(1)
	m.up("--osds", "1", "--osd-size", "2GiB")
	disk, w := m.disk("2GiB"), m.write(m.mount("data", "rbd"))
	m.startAgentFor(disk, " file ")
	m.refused("absent", "osd", "move-to-disks", disk, "absent", "--yes")
	m.prints(`(?s)\+ make an OSD.*off osd\.0.*nothing was done`, "osd", "move-to-disks", disk, "--dry-run")
	interrupted := m.start("", "holdfast", "osd", "move-to-disks", disk, "--yes")
	m.awaitShell("holdfast ceph -- osd dump | grep -q '^osd.0 .* out '")
	interrupted.kill()
	m.prints("no OSD of this machine is in a file", "osd", "move-to-disks", disk, "--yes")
	if osds := m.status().OSDs; osds.Total != 1 || osds.List[0].ID != 1 {
		t.Errorf("the OSDs are %+v", osds)
	}
	w.stop()
	m.verify("/mnt/data", w)
}
