package cluster

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// TestEachMachineFails cuts the power of each machine in turn, and then a cable, while another machine writes.
func TestEachMachineFails(t *testing.T) {
	l := longLab(t, 3)
	l.grow(3)
	for _, m := range l.all() {
		m.mount("block-"+m.name, "rbd")
	}
	shared := l.m(1).mount("shared", "cephfs")
	l.m(2).mount("shared", "")
	l.m(3).mount("shared", "")
	for i, victim := range l.all() {
		other := l.m((i+1)%3 + 1)
		other.awaitStandbys()
		block, files := other.write("/mnt/block-"+other.name), other.write(shared)
		lostBlock, lostFiles := victim.write("/mnt/block-"+victim.name), victim.write(shared)
		victim.off()
		l.continues("RBD without "+victim.name, block, rbdPause)
		l.continues("CephFS without "+victim.name, files, cephfsPause)
		victim.on()
		victim.up()
		victim.verify("/mnt/block-"+victim.name, lostBlock)
		other.verify(shared, lostFiles)
		other.awaitSettled(3, 3, 1)
		block.stop()
		files.stop()
		other.verify("/mnt/block-"+other.name, block)
		victim.verify(shared, files)
	}

	m1, m2 := l.m(1), l.m(2)
	outside, inside := m1.write("/mnt/block-m1"), m2.write("/mnt/block-m2")
	m1.cut()
	l.continues("RBD without the cable of m1", inside, rbdPause)
	m1.await("it knows nothing, and misses the others", func(s statusapi.Status) bool {
		return !s.Machines.Quorum && s.Machines.MayFail == -1 && s.Machines.Find("m2").State == statusapi.MachineDown
	})
	m1.mend()
	m1.awaitSettled(3, 3, 1)
	l.continues("RBD on m1 with its cable back", outside, writeLimit)
	outside.stop()
	m1.verify("/mnt/block-m1", outside)
}

// TestColdBoot starts the machines in every order after all have lost power.
func TestColdBoot(t *testing.T) {
	l := longLab(t, 3)
	l.grow(3)
	data := l.m(1).mount("data", "rbd")
	for _, order := range [][3]int{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}} {
		w := l.m(1).write(data)
		for _, m := range l.all() {
			m.off()
		}
		for n, i := range order {
			l.m(i).on()
			_, stderr, err := l.m(i).run("holdfast", "up")
			if err != nil || n == 0 && !strings.Contains(stderr, "cannot work until more machines are up") {
				t.Fatalf("order %v, m%d: %v\n%s", order, i, err, stderr)
			}
			if n == 0 && l.m(i).status().Health == health.OK {
				t.Error("one machine alone reports good health")
			}
		}
		l.m(1).awaitSettled(3, 3, 1)
		l.m(1).verify(data, w)
	}
}

// TestAMonitorWithAStuckOperationIsRestarted leaves a request with the leading monitor that Ceph does not finish: an OSD reports the
// failure of another, and is killed before it can withdraw the report.
func TestAMonitorWithAStuckOperationIsRestarted(t *testing.T) {
	l := longLab(t, 3)
	l.grow(3)
	m1, m3 := l.m(1), l.m(3)
	block := m3.write(m3.mount("data", "rbd"))
	pidOf := func(m *machine, prefix string) int {
		for _, d := range m.status().Daemons {
			if strings.HasPrefix(d.Name, prefix) && d.PID != 0 {
				return d.PID
			}
		}
		t.Fatalf("%s runs no %s", m.name, prefix)
		return 0
	}
	monitors := func() [3]int { return [3]int{pidOf(m1, "mon."), pidOf(l.m(2), "mon."), pidOf(m3, "mon.")} }
	before := monitors()
	m1.ceph("tell", "mon.a", "config", "set", "mon_osd_min_down_reporters", "10")
	m1.ceph("tell", "mon.a", "config", "set", "osd_heartbeat_stale", "600") // otherwise the report expires before the restart is due
	m1.ceph("tell", "osd.2", "config", "set", "osd_debug_drop_ping_probability", "1")
	m3.await("mon.a has slow operations", func(s statusapi.Status) bool {
		return slices.ContainsFunc(s.Checks, func(c health.Check) bool { return c.Ceph == "SLOW_OPS" && strings.Contains(c.Message, "mon.a") })
	})
	m1.must("kill", "-9", strconv.Itoa(pidOf(m1, "osd.")))
	m1.ceph("tell", "osd.2", "config", "set", "osd_debug_drop_ping_probability", "0")

	m1.await("mon.a was restarted", func(s statusapi.Status) bool { // the warning can vanish for a moment before that
		return slices.ContainsFunc(s.Daemons, func(d statusapi.Daemon) bool { return d.Name == "mon.a" && d.PID != 0 && d.PID != before[0] })
	})
	m3.awaitSettled(3, 3, 1)
	now := monitors()
	for i, id := range []string{"a", "b", "c"} { // Ceph may have lost a request of its own while mon.b or mon.c joined
		if now[i] != before[i] {
			checkRestartWasDue(l, l.m(i+1), "mon."+id)
		}
	}
	l.continues("RBD", block, rbdPause)
	block.stop()
	m3.verify("/mnt/data", block)
}

// checkRestartWasDue checks that the leader has restarted a monitor because of an operation that was 90 s old, and that the monitor's own
// log confirms that age.
func checkRestartWasDue(l *lab, host *machine, monitor string) {
	l.t.Helper()
	logOf := func(m *machine, name string) string {
		log, err := os.ReadFile(filepath.Join(m.dir, "log", name+".log"))
		l.must(err)
		return string(log)
	}
	restart := regexp.MustCompile(`daemon=` + regexp.QuoteMeta(monitor) + ` .*operation=(".*") seconds=(\d+)`)
	var restarts [][]string
	for _, m := range l.all() {
		restarts = append(restarts, restart.FindAllStringSubmatch(logOf(m, "holdfastd"), -1)...)
	}
	if len(restarts) != 1 {
		l.t.Errorf("%s was restarted, and the leader has logged %q; want one restart", monitor, restarts)
		return
	}
	op, err := strconv.Unquote(restarts[0][1])
	l.must(err)
	seconds, err := strconv.Atoi(restarts[0][2])
	l.must(err)
	// The monitor logs its oldest operation with each report to the manager, from an age of 30 s on.
	const complaintTime, reportInterval = 30 * time.Second, 5 * time.Second
	var logged []time.Time
	for line := range strings.Lines(logOf(host, monitor)) {
		if stamp, _, _ := strings.Cut(line, " "); strings.Contains(line, "slow ops, oldest is "+op) {
			at, err := time.Parse("2006-01-02T15:04:05.000-0700", stamp)
			l.must(err)
			logged = append(logged, at)
		}
	}
	if seconds < 90 || len(logged) == 0 || complaintTime+logged[len(logged)-1].Sub(logged[0])+2*reportInterval < 90*time.Second {
		l.t.Errorf("%s was restarted for %s at an age of %d s, and logged it at %v; want an age of 90 s", monitor, op, seconds, logged)
	}
}
