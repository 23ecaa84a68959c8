package machines

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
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
	m1.await("it knows nothing, and misses the others", func(s localapi.Status) bool {
		return !s.Machines.Quorum && s.Machines.MayFail == -1 && s.Machines.Find("m2").State == localapi.MachineDown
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
			if n == 0 && l.m(i).status().Health == localapi.HealthOK {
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
	m1.ceph("tell", "osd.2", "config", "set", "osd_debug_drop_ping_probability", "1")
	m3.await("mon.a has slow operations", func(s localapi.Status) bool {
		return slices.ContainsFunc(s.Checks, func(c localapi.Check) bool { return c.Ceph == "SLOW_OPS" && strings.Contains(c.Message, "mon.a") })
	})
	m1.must("kill", "-9", strconv.Itoa(pidOf(m1, "osd.")))
	m1.ceph("tell", "osd.2", "config", "set", "osd_debug_drop_ping_probability", "0")

	m3.awaitSettled(3, 3, 1)
	now := monitors()
	if now[0] == before[0] {
		t.Error("mon.a was not restarted")
	}
	if age := oldestSlowOp(t, monitorLog(m1, "a")); age < 90*time.Second {
		t.Errorf("mon.a was restarted, although its oldest slow operation was at most %s old", age)
	}
	for i, id := range []string{"b", "c"} { // Ceph may have lost a request of its own while these monitors joined
		if age := oldestSlowOp(t, monitorLog(l.m(i+2), id)); now[i+1] != before[i+1] && age < 90*time.Second {
			t.Errorf("mon.%s was restarted, although its oldest slow operation was at most %s old", id, age)
		}
	}
	l.continues("RBD", block, rbdPause)
	block.stop()
	m3.verify("/mnt/data", block)
}

func monitorLog(m *machine, id string) string {
	m.lab.t.Helper()
	log, err := os.ReadFile(filepath.Join(m.dir, "log", "mon."+id+".log"))
	m.lab.must(err)
	return string(log)
}

var slowOpLine = regexp.MustCompile(`(?m)^(\S+) .* slow ops, oldest is (.*)$`)

// oldestSlowOp returns an upper limit for the age that a slow operation has reached, according to a monitor's log. The monitor logs the
// operation with each report to the manager, from an age of 30 s on. Up to one interval passes before the first line and after the last.
func oldestSlowOp(t *testing.T, log string) (oldest time.Duration) {
	t.Helper()
	const complaintTime, reportInterval = 30 * time.Second, 5 * time.Second
	since := map[string]time.Time{}
	for _, line := range slowOpLine.FindAllStringSubmatch(log, -1) {
		at, err := time.Parse("2006-01-02T15:04:05.000-0700", line[1])
		if err != nil {
			t.Fatal(err)
		}
		if op := line[2]; since[op].IsZero() {
			since[op] = at
		}
		oldest = max(oldest, complaintTime+at.Sub(since[line[2]])+2*reportInterval)
	}
	return oldest
}
