package cluster

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/machine/model"
)

const (
	randomDiskSize = "4GiB"
	// faultDelay lets a fault hit the command of a concurrent step.
	faultDelay = 400 * time.Millisecond
	// heartbeatMemory is the time over which Ceph averages heartbeats, and two of its intervals.
	heartbeatMemory = 17 * time.Minute
	// crashMemory is how long the status reports a daemon that has exited several times, and the longest pause before its restart.
	crashMemory = 11 * time.Minute
)

// fault is a fault or a planned change of the cluster. It runs in the background, and ends by itself. The manual promises that a cluster
// survives one at a time, so the next one needs a step "recover" first.
type fault struct {
	unusable *machine // or nil
	until    time.Duration
	done     <-chan struct{}
}

// startFault returns the work of a step that calls begin, and later end. The step's last argument is the time between the two.
func (r *randomRun) startFault(c *choices, unusable *machine, begin, end func()) func() {
	c.require(r.fault == nil)
	c.isFault = true
	duration := pick(c, []time.Duration{3 * time.Second, 20 * time.Second, 45 * time.Second, 80 * time.Second},
		func(d time.Duration) bool { return tier.IsLong() || c.random == nil || d <= 20*time.Second })
	return func() {
		r.faults++
		if c.partner != nil {
			r.sleep(faultDelay)
		}
		f := &fault{unusable: unusable, until: r.now() + duration}
		r.fault = f
		begin()
		f.until = r.now() + duration
		f.done = r.spawn(func() {
			r.sleep(duration)
			r.note("  # %s ends", c.step.Operation)
			end()
			f.until = r.now()
			if delaysHeartbeats(c.step) {
				r.slowHeartbeatsUntil = f.until + heartbeatMemory
			}
			if c.step.Operation == "kill" || c.step.Operation == "fill-system-disk" {
				r.crashLoopsUntil = f.until + crashMemory
			}
		})
	}
}

func delaysHeartbeats(s model.Step) bool {
	return s.Operation == "cut-cable" || s.Operation == "change-address" || s.Operation == "freeze" && slices.Contains(s.Arguments, "osd")
}

func recoverStep(r *randomRun, c *choices) func() {
	c.alone()
	c.require(r.fault != nil || slices.ContainsFunc(r.mounts, func(p *mountPoint) bool { return p.isTaken }))
	return r.recover
}

// start starts Holdfast on a machine, as its systemd unit would.
func (r *randomRun) start(m *machine, kill time.Duration, args ...string) {
	r.do(holdfastOn(m, append([]string{"up"}, args...)...).killedAfter(kill))
	if disk := r.spareDisks[m]; disk != nil {
		m.startAgent(disk.path, disk.other)
	}
}

// daemonPatterns has the command lines of the processes that are killed or frozen.
var daemonPatterns = map[string]string{
	"mon": "ceph-mon ", "mgr": "ceph-mgr ", "osd": "ceph-osd ", "mds": "ceph-mds ", "supervisor": "holdfastd standalone ",
	"csi": "holdfastd csi ", "coordinator": "holdfastd coordinator ", "agent": "holdfastd agent ",
	"attach": "holdfastd attach ", "attacher": "(ceph-fuse|qemu-storage-daemon) ",
}

// signalStep sends a signal to the oldest process of a kind, and SIGCONT at the end. A killed supervisor is restarted then. If the
// machine has no such process, the step takes that of another machine.
func signalStep(r *randomRun, c *choices, signal string) func() {
	m, daemon := r.pickMachine(c), pick(c, slices.Sorted(maps.Keys(daemonPatterns)))
	pid := ""
	return r.startFault(c, nil, func() {
		for _, m = range append([]*machine{m}, r.machines...) {
			found, _, _ := m.run("pgrep", "--oldest", "--full", "^[^ ]*"+daemonPatterns[daemon])
			if pid = strings.TrimSpace(found); pid != "" {
				m.must("kill", signal, pid)
				return
			}
			r.note("  # %s has no %s", m.name, daemon)
		}
		r.faults--
	}, func() {
		if pid != "" {
			_, _, _ = m.run("kill", "-CONT", pid) // the process may be gone
		}
		if signal == "-KILL" && (daemon == "supervisor" || daemon == "agent") {
			r.start(m, 0)
		}
	})
}

func killStep(r *randomRun, c *choices) func()   { return signalStep(r, c, "-KILL") }
func freezeStep(r *randomRun, c *choices) func() { return signalStep(r, c, "-STOP") }

// powerCutStep starts the writers before Holdfast, as a service with wrong dependencies would.
func powerCutStep(r *randomRun, c *choices) func() {
	m := r.pickMachine(c)
	eachMount := func(work func(*mountPoint)) {
		for _, p := range slices.Clone(r.mounts) {
			if p.on == m && slices.Contains(r.mounts, p) {
				work(p)
			}
		}
	}
	return r.startFault(c, m, func() {
		m.off()
		eachMount(r.stopWriter)
	}, func() {
		m.on()
		if m == r.m(1) {
			r.connectBackupDisk()
		}
		eachMount(func(p *mountPoint) { r.stopWriter(p); r.startWriter(p) })
		r.start(m, 0)
	})
}

func cutCableStep(r *randomRun, c *choices) func() {
	c.require(len(r.machines) > 1)
	m := r.pickMachine(c)
	return r.startFault(c, m, m.cut, m.mend)
}

// changeAddressStep ends with the manual's commands for a changed address.
func changeAddressStep(r *randomRun, c *choices) func() {
	c.require(len(r.machines) > 1)
	m := r.pickMachine(c)
	address := fmt.Sprintf("10.77.0.%d", 10+len(r.steps)%240)
	return r.startFault(c, m, func() { m.setAddress(address) }, func() {
		r.do(holdfastOn(m, "down", "--force"))
		r.start(m, 0, "--ceph-addr", address)
	})
}

func fillSystemDiskStep(r *randomRun, c *choices) func() {
	m := r.pickMachine(c)
	filler := filepath.Join(m.home, "filler")
	return r.startFault(c, m, func() {
		m.must("sh", "-c", `fallocate --length 100G "$0" || cat /dev/zero >> "$0" || true`, filler) // ext4 keeps what it could allocate
	}, func() { m.must("rm", filler) })
}

func (r *randomRun) backupMount() string { return filepath.Join(r.m(1).home, "usb") }

func (r *randomRun) connectBackupDisk() {
	disk := filepath.Join(r.dir, "usb")
	r.must(os.MkdirAll(disk, 0o700))
	r.m(1).must("mount", "--mkdir", "--bind", disk, r.backupMount())
}

func unplugBackupDiskStep(r *randomRun, c *choices) func() {
	return r.startFault(c, nil, func() { r.m(1).must("umount", "--lazy", r.backupMount()) }, r.connectBackupDisk)
}

func downStep(r *randomRun, c *choices) func() {
	m, kill := r.pickMachine(c), c.lateKillTime()
	return r.startFault(c, m, func() { r.do(holdfastOn(m, "down", "--force").killedAfter(kill)) }, func() { r.start(m, kill) })
}

func maintenanceStep(r *randomRun, c *choices) func() {
	c.require(len(r.machines) > 1)
	m, from, kill := r.pickMachine(c), r.pickMachine(c), c.killTime()
	request := func(flag string) func() {
		return func() { r.do(holdfastOn(from, "nodes", "maintenance", m.name, flag).killedAfter(kill)) }
	}
	return r.startFault(c, nil, request("--stop"), request("--end"))
}

// leaveStep takes a machine out of the cluster, and lets it join again with a new disk. The first machine stays, for its backup disk.
func leaveStep(r *randomRun, c *choices) func() {
	r.requireCalm(c)
	m, kill := r.pickMachine(c, func(m *machine) bool { return m != r.m(1) && r.spareDisks[m] == nil }), c.lateKillTime()
	return r.startFault(c, m, func() {
		for _, p := range slices.Clone(r.mounts) {
			if p.on == m {
				r.unmount(p, 0)
			}
		}
		r.do(holdfastOn(m, "leave").confirmed().killedAfter(kill).unless(func() bool {
			_, _, err := m.run("test", "!", "-e", config.StateFile(m.dir))
			return err == nil
		}))
	}, func() {
		var invitation struct {
			Token string `json:"token"`
		}
		r.must(json.Unmarshal([]byte(r.do(holdfastOn(r.m(1), "invite", "--yes", "-o", "json"))), &invitation))
		join := holdfastOn(m, "join", "--disk", m.disk(randomDiskSize)).killedAfter(kill)
		join.input = invitation.Token + "\n"
		r.do(join)
	})
}

// rotateKeysStep leaves the writers running. It counts as a fault of all machines, so no other step starts before it has finished.
func rotateKeysStep(r *randomRun, c *choices) func() {
	r.requireCalm(c)
	c.require(tier.IsLong())
	m, kill := r.pickMachine(c), c.lateKillTime()
	rotate := r.changeCluster(func() { r.do(holdfastOn(m, "keys", "rotate", "--remount", "--yes").killedAfter(kill)) })
	return func() { rotate(); r.recover() }
}

// encryptStep turns the encryption of the network on or off.
func encryptStep(r *randomRun, c *choices) func() {
	r.requireCalm(c)
	c.require(tier.IsLong() && len(r.machines) > 1)
	m, state, kill := r.pickMachine(c), pick(c, []string{"on", "off"}), c.lateKillTime()
	return r.changeCluster(func() {
		r.do(holdfastOn(m, "network", "encrypt", "--yes", fmt.Sprint("--off=", state == "off")).killedAfter(kill))
	})
}

// requireCalm must come before a pick that depends on the background work of a fault, which would make the seed depend on timing.
func (r *randomRun) requireCalm(c *choices) {
	c.alone()
	c.require(r.fault == nil)
}

// spareDisk is a disk that a machine has got after its start. The test runs the agent for it.
type spareDisk struct {
	path   string
	other  string // for a replacement, which swaps the two
	hasOSD bool
}

func (r *randomRun) hasAddedOSD(m *machine) bool {
	return r.spareDisks[m] != nil && r.spareDisks[m].hasOSD
}

// changeCluster returns the work of a step that counts as a fault until "recover", which approves any plan that moves data.
func (r *randomRun) changeCluster(change func()) func() {
	return func() { r.fault = &fault{until: r.now(), done: r.spawn(change)} }
}

func addOSDStep(r *randomRun, c *choices) func() {
	r.requireCalm(c)
	m, kill := r.pickMachine(c, func(m *machine) bool { return !r.hasAddedOSD(m) }), c.lateKillTime()
	return r.changeCluster(func() {
		if r.spareDisks[m] == nil {
			r.spareDisks[m] = &spareDisk{path: m.disk(randomDiskSize), other: m.disk(randomDiskSize)}
			m.startAgent(r.spareDisks[m].path, r.spareDisks[m].other)
		}
		disk := r.spareDisks[m]
		prepare := holdfastOn(m, "osd", "prepare", disk.path, "--keep-copies", "--yes") // so that the OSD can be removed again
		r.do(prepare.killedAfter(kill).unless(func() bool { return r.addedOSD(m) != "" }))
		disk.hasOSD = true
	})
}

func removeOSDStep(r *randomRun, c *choices) func() {
	r.requireCalm(c)
	m, kill := r.pickMachine(c, r.hasAddedOSD), c.lateKillTime()
	return r.changeCluster(func() {
		id := r.addedOSD(m)
		if id == "" {
			r.t.Fatalf("%s does not list the OSD that was added", m)
		}
		if r.needsAllOSDs(m) { // the user has followed the advice to raise the pools' copies
			_, stderr, err := m.run("holdfast", "osd", "remove", id, "--yes")
			if err == nil || !strings.Contains(stderr, "others are up and in") || r.addedOSD(m) != id {
				r.t.Errorf("the removal of osd.%s was not refused for the pool that needs it: %s", id, stderr)
			}
			return
		}
		remove := holdfastOn(m, "osd", "remove", id).killedAfter(kill).unless(func() bool { return r.addedOSD(m) == "" })
		r.do(remove.confirmed())
		r.spareDisks[m].hasOSD = false
	})
}

// replaceWeight leaves replacements to the long runs, because each takes a minute.
func replaceWeight() int {
	if tier.IsLong() {
		return 3
	}
	return 0
}

// replaceOSDStep kills the command, and later the machine's coordinator.
func replaceOSDStep(r *randomRun, c *choices) func() {
	r.requireCalm(c)
	m, kill := r.pickMachine(c, r.hasAddedOSD), c.lateKillTime()
	return r.changeCluster(func() {
		disk, id := r.spareDisks[m], r.addedOSD(m)
		killed := r.spawn(func() {
			r.sleep(10*time.Second + 3*kill)
			_, _, _ = m.run("pkill", "-KILL", "--full", "^[^ ]*holdfastd coordinator ") // the machine may have none
		})
		r.do(holdfastOn(m, "osd", "replace", id, disk.other).confirmed().killedAfter(kill).unless(func() bool {
			for s, ok := r.status(m); !ok || len(s.Verdict.Jobs) > 0; s, ok = r.status(m) { // a repeated command is refused meanwhile
				r.sleep(repeatInterval)
			}
			return r.addedOSD(m) == ""
		}))
		r.join(killed)
		disk.path, disk.other = disk.other, disk.path
	})
}

// needsAllOSDs reports whether a pool has as many copies as the cluster has OSDs.
func (r *randomRun) needsAllOSDs(m *machine) bool {
	type pool struct{ Size int }
	var osdMap struct {
		Pools []pool
		OSDs  []struct{}
	}
	r.must(json.Unmarshal([]byte(m.ceph("osd", "dump", "--format=json")), &osdMap))
	return slices.ContainsFunc(osdMap.Pools, func(p pool) bool { return p.Size >= len(osdMap.OSDs) })
}

// addedOSD returns the ID of the OSD on the machine's added disk, or "".
func (r *randomRun) addedOSD(m *machine) string {
	var list []agentapi.OSD
	r.must(json.Unmarshal([]byte(r.do(holdfastOn(m, "osd", "list", "-o", "json"))), &list))
	device := filepath.Base(strings.TrimSpace(m.must("realpath", r.spareDisks[m].path)))
	if i := slices.IndexFunc(list, func(o agentapi.OSD) bool { return o.Device == device && o.State != "removed" }); i >= 0 {
		return strconv.Itoa(list[i].ID)
	}
	return ""
}
