package cluster

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// awaitOption waits until the machine's daemons of a kind, such as "mon", use a value.
func (m *machine) awaitOption(kind, name, want string) {
	m.lab.t.Helper()
	m.lab.eventually(settleLimit, m.name+" uses "+name+" = "+want, func() (bool, string) {
		sockets, _ := filepath.Glob(filepath.Join(m.dir, "run", kind+".*.asok"))
		for _, socket := range sockets {
			if got, stderr, _ := m.run("ceph", "--admin-daemon", socket, "config", "get", name); !strings.Contains(got, `"`+want+`"`) {
				return false, got + stderr
			}
		}
		return len(sockets) > 0, "no daemon"
	})
}

// TestOneMachineWithANewAddressTakesNoOSDDown changes the address of a running machine. Afterwards, two machines are left.
func TestOneMachineWithANewAddressTakesNoOSDDown(t *testing.T) {
	l := longLab(t, 3)
	l.grow(3)
	m1, m2, m3 := l.m(1), l.m(2), l.m(3)
	for _, kind := range []string{"mon", "osd", "mds", "mgr"} { // m1 started them while it was alone
		m1.awaitOption(kind, "osd_heartbeat_grace", "10")
	}
	m1.awaitOption("mds", "mds_reconnect_timeout", "30.000000")
	m1.awaitOption("mon", "mon_osd_min_down_reporters", "2")
	w := m1.write(m1.mount("data", "rbd"))
	_, before := m1.osdMap()
	setGrace := func(seconds string) {
		for _, osd := range []string{"osd.0", "osd.1"} {
			m1.ceph("tell", osd, "config", "set", "osd_heartbeat_grace", seconds)
		}
	}
	setGrace("30") // so that the reports of m3 arrive first
	m3.setAddress("10.77.0.33")
	m1.await("m3's OSD is down", func(s statusapi.Status) bool { return s.OSDs.Up == 2 })
	setGrace("10")
	l.continues("RBD after m3 has changed its address", w, writeLimit)
	m3.holdfast("down")
	m1.awaitOption("mon", "mon_osd_min_down_reporters", "1")
	l.continues("RBD with two machines", w, rbdPause)
	if _, after := m1.osdMap(); after[0].UpFrom != before[0].UpFrom || after[1].UpFrom != before[1].UpFrom || after[0].Up+after[1].Up != 2 {
		t.Errorf("a healthy OSD was marked down: %v before, %v now", before, after)
	}

	osd := m2.pidOf("osd.1")
	m2.must("kill", "-STOP", osd) // only the report of m1 can mark it down
	m1.await("data is unavailable, which is an error", func(s statusapi.Status) bool {
		return s.OSDs.Up == 1 && s.Health == health.Err && hasCheck(s, codes.DataUnavailable)
	})
	m2.must("kill", "-CONT", osd)
	m3.up("--ceph-addr", m3.address)
	m1.awaitSettled(3, 3, 1)
	w.stop()
	m1.verify("/mnt/data", w)
}

// TestStartsThatAreLateOrInterrupted has an address that arrives after `up`, and an `up` that is killed as soon as it has a supervisor.
func TestStartsThatAreLateOrInterrupted(t *testing.T) {
	m1 := longLab(t, 1).m(1)
	device := strings.TrimSpace(m1.must("realpath", m1.disk("2GiB")))
	m1.must("mkfs.ext4", "-q", device)
	m1.must("sh", "-c", `rm "$0"/*`, byID) // as in a virtual machine, whose loop devices have no stable names
	_, refusal, _ := m1.run("holdfast", "up", "--disk", device, "--no-csi")
	advice := regexp.MustCompile("`holdfast (disks wipe [^`]+)`").FindStringSubmatch(refusal)
	if advice == nil {
		t.Fatalf("a disk with a file system: %s", refusal)
	}
	wipe := strings.Fields(advice[1])
	m1.holdfast(append(wipe, "--token", m1.prints(`--token '(.*)'`, append(wipe, "--dry-run")...)[1])...)
	m1.prints("losetup "+device, "up", "--disk", device, "--ceph-addr", m1.address, "--no-csi")
	m1.off()
	m1.on()
	address := m1.address
	m1.setAddress("10.77.0.99")
	m1.refused("--ceph-addr", "up")
	watchdog := m1.start("", "holdfast", "watchdog")
	m1.setAddress(address)
	m1.lab.eventually(settleLimit, "the watchdog has started the cluster", func() (bool, string) {
		s := m1.status()
		return s.State == statusapi.StateUp && s.OSDs.Up == 1, s.State + watchdog.stderr.String()
	})
	watchdog.kill()
	for range 2 {
		m1.holdfast("down")
		m1.must("bash", "-c", `holdfast up & while kill -0 $! && ! pgrep -P $! holdfastd; do :; done; kill -KILL $!; holdfast up`)
	}
	m1.lab.requireNoZombies()
}

// TestEveryMachineReportsTheSame has a maintenance, a failure during it, and a full system disk.
func TestEveryMachineReportsTheSame(t *testing.T) {
	l := longLab(t, 4)
	l.grow(3)
	m1, m2, m3, m4 := l.m(1), l.m(2), l.m(3), l.m(4)
	m1.holdfast("nodes", "maintenance", "m2", "--stop")
	m1.await("the maintenance is the only warning", func(s statusapi.Status) bool {
		warnings := slices.DeleteFunc(s.Checks, func(c health.Check) bool {
			return c.Severity == health.Info || c.Ceph == "MON_CLOCK_SKEW"
		})
		return s.OSDs.Up == 2 && len(warnings) == 1 && warnings[0].Code == string(codes.MachineDown) && strings.Contains(s.Verdict.Next, "--end")
	})
	m3.off()
	m1.await("ending the maintenance comes first", func(s statusapi.Status) bool {
		return !s.Machines.Quorum && strings.Contains(s.Verdict.Next, "--end") && !strings.Contains(s.Verdict.Next, "rescue")
	})
	m1.holdfast("nodes", "maintenance", m2.name, "--end")
	m3.on()
	if stdout, stderr, err := m3.run("holdfast", "up"); err != nil || strings.Contains(stdout+stderr, "add a disk") {
		t.Errorf("up: %v\n%s%s", err, stdout, stderr)
	}
	m1.awaitSettled(3, 3, 1)

	messages := m1.receiveMessages()
	m4.must("sh", "-c", `mkdir "$0" && mount -t tmpfs -o size=4G,mode=700 tmpfs "$0"`, m4.dir)
	m4.join(m1.invite(), "--no-csi", "--no-monitor")
	m4.must("sh", "-c", `mount -o remount,size=$(($(df -k --output=used "$0" | tail -1) + 200000))k "$0"`, m4.dir)
	m1.await("the system disk of m4 is full", func(s statusapi.Status) bool {
		return s.Health == health.Err && hasCheckOf(s, "m4", codes.HostFull)
	})
	m1.awaitCode("a message has arrived", codes.HostFull, "grep", "m4: ", messages)

	m4.must("sh", "-c", `cat /dev/zero > "$0"/filler; true`, m4.dir)
	m1.invite() // changes the list of machines, which m4 cannot store
	for end := time.Now().Add(20 * time.Second); time.Now().Before(end); time.Sleep(2 * time.Second) {
		if s := m1.status(); hasCheck(s, codes.MachineDown) || !hasCheckOf(s, "m4", codes.HostFull) || hasCheck(m4.status(), codes.MachineDown) {
			t.Fatalf("a full disk makes machines look down: %+v", s.Checks)
		}
	}
}

func TestAClientWithANewAddressKeepsWriting(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	l := newLab(t, 2)
	server, laptop := l.m(1), l.m(2)
	server.up("--disk", server.disk("2GiB"), "--ceph-addr", server.address)
	file := filepath.Join(l.dir, "laptop.json")
	server.holdfast("client", "export", "laptop", "--file", file)
	laptop.holdfast("client", "import", file)
	writers := map[string]*writer{}
	for _, kind := range []string{"rbd", "cephfs"} {
		writers[kind] = laptop.write(laptop.mount(kind, kind))
	}
	laptop.setAddress("10.77.0.20")
	for kind, w := range writers {
		l.continues(kind+", a client's new address", w, rbdPause)
		w.stop()
		laptop.verify("/mnt/"+kind, w)
		laptop.holdfast("volume", "umount", kind)
		laptop.verify(laptop.mount(kind, ""), w)
	}
}
