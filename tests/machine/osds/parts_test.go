package osds

import (
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/tests/harness/loop"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// TestPartitionsAndDBDevices has osd.3 and osd.4 on disks that share an SSD for their DBs, and osd.5 on a partition of a system disk.
func TestPartitionsAndDBDevices(t *testing.T) {
	tier.Long(t)
	b := newBench(t)
	data := b.write(t)
	first, second, spare, ssd := b.disk("first", 4*gib), b.disk("second", 4*gib), b.disk("spare", 4*gib), b.disk("ssd", 3*gib)
	system := b.disk("system", 6*gib)
	dialer := native.NewDialer()
	t.Cleanup(dialer.Close)
	b.killed(t, osdsOf(dialer, b.ceph.Dir, b.devices()), agentapi.OSDRequest{Do: "prepare", Disk: string(first), DB: string(ssd)})
	agent := b.agent(t)
	b.holdfast(t, "osd", "prepare", string(second), "--db", string(ssd), "--yes")
	b.refused(t, "has 1022 MiB left, and the DB needs 1 GiB", "osd", "prepare", string(spare), "--db", string(ssd))
	b.refused(t, "DB would not be encrypted", "osd", "prepare", string(spare), "--db", string(ssd), "--encrypt")
	b.requireDBs(t, ssd, "3", "4")
	b.prepareBesideMount(t, system)
	b.healthy(t)

	t.Log("after a reboot, all devices have other names")
	_ = agent.Process.Kill()
	_ = agent.Wait()
	b.stopOSDs(t, 3, 4, 5)
	b.rotateNames(t, first, second, ssd, system)
	for _, id := range []storage.DiskID{ssd, system} {
		b.run("partx", "--update", b.loops[fileOf(id)]) // not every kernel that runs this test reads partition tables itself
		d, _ := b.node().Disks.Find(t.Context(), id)
		if err := b.node().Disks.Wipe(t.Context(), id, disk.Token(d)); !errors.Is(err, fault.Precondition) {
			t.Errorf("wiping %s, which stopped OSDs use: %v", id, err)
		}
	}
	agent = b.agent(t)
	for id := 3; id <= 5; id++ {
		b.awaitUp(t, id)
	}
	b.healthy(t)

	t.Log("a disk dies, and a spare disk is there before the OSD is marked out")
	b.pull(t, agent, first, 3)
	agent = b.agent(t)
	p := b.proposed(t, "replace the disk of osd.3 by "+string(spare))
	if slices.ContainsFunc(p.Plan.Steps, func(s plan.Step) bool { return s.Kind == "osd-out" }) {
		t.Errorf("the data would move twice: %+v", p.Plan.Steps)
	}
	if dump := b.ceph.Tool(t, "ceph", "osd", "dump"); strings.Contains(dump, "noout") {
		t.Errorf("the proposal delays the recovery:\n%s", dump)
	}
	b.approve(t, p)
	b.requireDBs(t, ssd, "3", "4")
	b.healthy(t)

	t.Log("the SSD dies")
	b.pull(t, agent, ssd, 3, 4)
	b.ceph.Commands(t, "osd out 3", "osd out 4") // as Ceph does after ten minutes
	b.healthy(t)
	b.keepsOSDWhoseDBIsBack(t, ssd)
	b.agent(t)
	p = b.proposed(t, "the DB device is missing")
	if !strings.Contains(p.Plan.What, "osd.3") || !strings.Contains(p.Plan.What, "osd.4") {
		t.Errorf("the plan does not name both OSDs: %s", p.Plan.What)
	}
	b.approve(t, p)
	b.holdfast(t, "osd", "prepare", string(second), "--yes")
	b.read(t, data)
}

// keepsOSDWhoseDBIsBack reconnects a DB disk between the planning and the execution of a removal, and disconnects it again.
func (b *bench) keepsOSDWhoseDBIsBack(t *testing.T, ssd storage.DiskID) {
	t.Helper()
	r, _, err := b.node().PlanRemoval(t.Context(), 4, false)
	if err != nil {
		t.Fatal(err)
	}
	r.Lost = true
	b.attach(fileOf(ssd))
	b.run("partx", "--update", b.loops[fileOf(ssd)])
	if err := osd.Run(t.Context(), b.node().Remove(r), nil); !errors.Is(err, fault.Precondition) {
		t.Fatalf("the removal of an OSD whose DB is back: %v", err)
	}
	b.detach(fileOf(ssd))
}

// rotateNames gives each unused disk the device name of the next one.
func (b *bench) rotateNames(t *testing.T, disks ...storage.DiskID) {
	t.Helper()
	before := maps.Clone(b.loops)
	for i, id := range disks {
		b.loops[fileOf(id)] = before[fileOf(disks[(i+1)%len(disks)])]
		if err := loop.Replace(b.loops[fileOf(id)], fileOf(id), "--partscan"); err != nil {
			t.Fatal(err)
		}
	}
}

func fileOf(id storage.DiskID) string { return strings.TrimPrefix(string(id), "serial.") }

func (b *bench) refused(t *testing.T, reason string, args ...string) {
	t.Helper()
	if out, err := b.tryHoldfast(t, args...); err == nil || !strings.Contains(out, reason) {
		t.Errorf("holdfast %v: want %q: %v\n%s", args, reason, err, out)
	}
}

func (b *bench) approve(t *testing.T, p agentapi.Plan) {
	t.Helper()
	t.Log(b.holdfast(t, "plan", "approve", string(p.Plan.ID), "--token", p.Plan.Token()))
	t.Log(b.holdfast(t, "plan", "watch", string(p.Plan.ID)))
}

func (b *bench) stopOSDs(t *testing.T, ids ...int) {
	t.Helper()
	for _, id := range ids {
		if err := b.daemons().Stop(t.Context(), id); err != nil {
			t.Fatal(err)
		}
	}
}

// pull removes a disk and stops its OSDs. It stops the agent first, because a loop device cannot be detached while an OSD restarts on it.
func (b *bench) pull(t *testing.T, agent *exec.Cmd, id storage.DiskID, osds ...int) {
	t.Helper()
	_ = agent.Process.Kill()
	_ = agent.Wait()
	b.stopOSDs(t, osds...)
	b.detach(fileOf(id))
}

// requireDBs checks that exactly the given OSDs use a DB disk.
func (b *bench) requireDBs(t *testing.T, id storage.DiskID, osds ...string) {
	t.Helper()
	d, err := b.node().Disks.Find(t.Context(), id)
	if err != nil || len(d.Partitions) != len(osds) {
		t.Fatalf("the DB disk has the partitions %v: %v", d.Partitions, err)
	}
	for _, osd := range osds {
		if out := b.ceph.Tool(t, "ceph", "osd", "metadata", osd); !strings.Contains(out, `"bluefs_db_devices": "`+d.Name+`"`) {
			t.Errorf("osd.%s does not use %s:\n%s", osd, d.Name, out)
		}
	}
}

// prepareBesideMount creates an OSD on the second partition of a disk whose first partition is mounted.
func (b *bench) prepareBesideMount(t *testing.T, id storage.DiskID) {
	t.Helper()
	device, dir := b.loops[fileOf(id)], filepath.Join(b.dir, "root")
	b.run("sh", "-c", `printf 'label: gpt\nsize=1100MiB, name=root\nname="ceph data"\n' | sfdisk --quiet --lock=yes "$0"`, device)
	b.run("partx", "--update", device)
	b.run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", device+"p1")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	b.run("mount", "-o", "ro", device+"p1", dir)
	defer b.run("umount", dir)
	sum := func() string { return b.run("sh", "-c", `head -c 1101M "$0" | cksum`, fileOf(id)) }
	b.run("sync", device)
	before := sum()
	b.refused(t, "mounted at", "osd", "prepare", "/dev/disk/by-partlabel/root")
	b.refused(t, "another partition after the next boot", "osd", "prepare", device+"p2")
	b.holdfast(t, "osd", "prepare", `/dev/disk/by-partlabel/ceph\x20data`, "--yes")
	if after := sum(); after != before {
		t.Errorf("the table or the first partition has changed: %s, then %s", before, after)
	}
}
