package cluster

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"
)

// After its ninth retransmission, TCP pauses for at least 100 seconds, which is much longer than rejoinLimit.
const longStall, rejoinLimit = 9, time.Minute

// TestAMonitorRejoinsAfterALongOutage cuts the power and then the cable of the first machine.
func TestAMonitorRejoinsAfterALongOutage(t *testing.T) {
	l := longLab(t, 3)
	l.grow(3)
	m1, m2 := l.m(1), l.m(2)
	w := m2.write(m2.mount("data", "rbd"))

	// mon.a numbers its connections, and starts again from 1 after a restart. Its fast attempts to reach the stopped mon.b leave a number in
	// mon.b that the restarted mon.a does not reach, as weeks of uptime would.
	m1.ceph("--admin-daemon", filepath.Join(m1.dir, "run", "mon.a.asok"), "config", "set", "ms_max_backoff", "0.001")
	m2.kill("mon.b")
	m2.awaitFullQuorum(settleLimit)
	m2.awaitSettled(3, 3, 1)

	// A failed ARP request would shorten TCP's pause at random.
	l.ip(m2.boot, "neighbour replace "+m1.address+" dev eth0 lladdr "+m1.mac()+" nud permanent")
	m1.off()
	m2.awaitLongStall(m1)
	m1.on()
	up := m1.start("", "holdfast", "up")
	m2.awaitFullQuorum(rejoinLimit)
	if _, stderr, err := up.wait(); err != nil {
		t.Fatalf("up: %v: %s", err, stderr)
	}
	if log, err := os.ReadFile(filepath.Join(m2.dir, "log", "holdfastd.log")); !bytes.Contains(log, []byte("reset stalled connections")) {
		t.Errorf("m2 has reset no connection: %v", err)
	}
	m1.awaitSettled(3, 3, 1)

	m1.cut()
	m2.awaitLongStall(m1)
	m1.mend()
	m2.awaitFullQuorum(rejoinLimit)
	w.awaitProgress(writeLimit)
	w.stop()
	m2.verify("/mnt/data", w)
}

// awaitLongStall waits until the monitor's stalled connections to a machine have begun a long pause.
func (m *machine) awaitLongStall(to *machine) {
	m.lab.t.Helper()
	timer := regexp.MustCompile(`"ceph-mon".*timer:\(on,[^,]*,(\d+)\)`)
	m.lab.eventually(5*time.Minute, "TCP has backed off", func() (bool, string) {
		list := m.must("ss", "-tnop", "state", "established", "dst", to.address)
		stalled := timer.FindAllStringSubmatch(list, -1)
		return len(stalled) > 0 && !slices.ContainsFunc(stalled, func(match []string) bool {
			retransmissions, _ := strconv.Atoi(match[1]) // the pattern allows only digits
			return retransmissions < longStall
		}), list
	})
}

// awaitFullQuorum waits until mon.b, which must run on this machine, is in a quorum of three.
func (m *machine) awaitFullQuorum(limit time.Duration) {
	m.lab.t.Helper()
	started := time.Now()
	m.lab.eventually(limit, "all monitors are in the quorum", func() (bool, string) {
		var status struct {
			State  string `json:"state"`
			Quorum []int  `json:"quorum"`
		}
		text, stderr, _ := m.run("ceph", "--admin-daemon", filepath.Join(m.dir, "run", "mon.b.asok"), "mon_status")
		return json.Unmarshal([]byte(text), &status) == nil && len(status.Quorum) == 3, status.State + stderr
	})
	m.lab.t.Logf("all monitors are in the quorum after %s", time.Since(started).Round(time.Second))
}
