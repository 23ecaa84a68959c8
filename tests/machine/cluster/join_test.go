package cluster

import (
	"crypto/sha256"
	"encoding/base32"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// longLab returns a lab for a test that only the long run has time for.
func longLab(t *testing.T, n int) *lab {
	t.Helper()
	tier.Long(t)
	t.Parallel()
	return newLab(t, n)
}

// awaitFile waits until a file appears in the machine's data directory, or the job has exited.
func (m *machine) awaitFile(pattern string, j *job) {
	m.lab.t.Helper()
	m.lab.must(pollWithin(settleLimit, time.Millisecond, func() bool {
		found, _ := filepath.Glob(filepath.Join(m.dir, pattern))
		return len(found) > 0 || j.hasExited()
	}))
}

// TestJoin refuses tokens and networks that do not fit, without using the token up, and survives a power cut at each step.
func TestJoin(t *testing.T) {
	l := longLab(t, 3)
	m1, m2, m3 := l.m(1), l.m(2), l.m(3)
	const base = 12000
	m1.up("--osds", "1", "--osd-size", "1GiB", "--ceph-addr", m1.address, "--port-base", strconv.Itoa(base))
	m1.refused("only one machine", "nodes", "remove", "m2")
	if list := m1.holdfast("invite", "--list", "-o", "json"); strings.TrimSpace(list) != "[]" {
		t.Errorf("open invitations of one machine: %s", list)
	}
	expired, token := m1.invite("--ttl", "1ms"), m1.invite()
	if len(token) > 70 {
		t.Errorf("the token has %d characters", len(token))
	}
	m2.joinRefused("expired", expired)
	m2.joinRefused("typing error", token[:len(token)-3])
	m2.joinRefused("no token was entered", "")
	m2.joinRefused("client import", m1.holdfast("client", "export", "laptop", "--file", "-"))
	m2.joinRefused("takes no arguments", "", token)
	m2.joinRefused("already has a machine named m1", token, "--name", "m1")
	m2.joinRefused("cannot reach the address", token, "--ceph-addr", "127.0.0.1")
	m2.joinRefused("not from the cluster", altered(token, 0))
	m2.joinRefused("does not know this token", altered(token, 16))
	leaked := m1.invite()
	open := m1.status().Machines.Invitations
	if len(open) != 2 || open[1].By != "m1" || !strings.Contains(m1.holdfast("invite", "--list"), open[1].ID) {
		t.Fatalf("open invitations: %+v", open)
	}
	m1.holdfast("invite", "--cancel", "all", "--dry-run")
	m1.holdfast("invite", "--cancel", open[1].ID)
	m1.refused("no open invitation", "invite", "--cancel", open[1].ID)
	m2.joinRefused("it was cancelled", leaked)
	for _, closed := range []struct {
		on   *machine
		port int
		want string
	}{
		{m1, base + 98, "no firewall blocks TCP port 12098"},
		{m1, base, "cannot reach m1 on TCP port 12000"},
		{m2, base + 1, "cannot reach this machine at 10.77.0.2 on TCP port 12001"},
	} {
		closed.on.block(closed.port)
		m2.joinRefused(closed.want, token)
		closed.on.unblock(closed.port)
	}
	if _, err := os.Stat(config.StateFile(m2.dir)); err == nil || len(m1.status().Machines.List) != 1 {
		t.Fatal("a refused join has left something behind")
	}

	disk := m2.disk("2GiB")
	for _, file := range []string{"cluster.json", "node.json", "run/csi.pid", "keys/osd.*", "osd.*/block", "osd.*/holdfast-made", "mon.*"} {
		j := m2.start(token, "holdfast", "join", "--disk", disk)
		m2.awaitFile(file, j)
		if file == "mon.*" { // with two monitors, the cluster waits for this machine
			m2.awaitFile("run/mon.*.pid", j)
		}
		m2.off()
		m2.on()
	}
	m2.join(strings.ToUpper(token)+"\r", "--disk", disk)
	m2.join(token, "--disk", disk)
	m3.join(m2.invite(), "--no-monitor", "--name", "spare")
	m3.raise()
	m3.awaitSettled(3, 2, 0)
	if s := m3.status(); s.OSDs.Total != 2 || len(s.Machines.Find("spare").Roles)+len(s.Machines.Invitations) > 0 {
		t.Errorf("after the joins: %d OSDs, %+v", s.OSDs.Total, s.Machines.List)
	}
	m3.write(m3.mount("data", "rbd")).stop()
	for _, m := range l.all() {
		if logs := m.must("sh", "-c", "cat "+m.dir+"/log/* "+m.dir+"/*.json"); strings.Contains(logs, token) {
			t.Errorf("a log of %s has the token", m.name)
		}
	}
}

// TestLeavingLoopback kills the supervisor during the move. The volumes stay mounted, and the old address goes with the last of them.
func TestLeavingLoopback(t *testing.T) {
	l := longLab(t, 2)
	m1, m2 := l.m(1), l.m(2)
	m1.up("--osds", "1", "--osd-size", "1GiB", "--mons", "3", "--coordinators", "3")
	block, files := m1.write(m1.mount("data", "rbd")), m1.write(m1.mount("shared", "cephfs"))
	j := m1.start("", "holdfast", "invite", "--yes")
	for _, line := range []string{
		`stopped daemon" daemon=agent`, `stopped daemon" daemon=osd.0`, `stopped daemon" daemon=mon.b`, "address is now",
	} {
		l.must(pollWithin(settleLimit, time.Millisecond, func() bool {
			log, _ := os.ReadFile(filepath.Join(m1.dir, "log", "holdfastd.log"))
			return strings.Contains(string(log), line)
		}))
		m1.kill("supervisor")
		_, _, _ = j.wait() // it has lost its supervisor
		j = m1.start("", "holdfast", "up")
	}
	if stdout, stderr, err := j.wait(); err != nil {
		t.Fatal(err, stdout, stderr)
	}
	l.continues("RBD", block, rbdPause)
	l.continues("CephFS", files, cephfsPause)
	m2.join(m1.invite(), "--osds", "1", "--osd-size", "1GiB")
	m2.raise()
	m2.awaitSettled(2, 2, 0)
	l.continues("RBD", block, rbdPause)
	l.continues("CephFS", files, cephfsPause)
	block.stop()
	files.stop()
	m1.holdfast("volume", "umount", "data")
	m1.holdfast("volume", "umount", "shared")
	l.eventually(settleLimit, "the monitor has left loopback", func() (bool, string) {
		dump := m2.ceph("mon", "dump")
		return !strings.Contains(dump, "127.0.0.1"), dump
	})
	m2.verify(m2.mount("data", ""), block)
	m2.verify(m2.mount("shared", ""), files)
}

// altered returns a well-formed token in which one byte differs. The first 16 bytes identify the CA, and the next 16 are the secret.
func altered(token string, at int) string {
	encoding := base32.StdEncoding.WithPadding(base32.NoPadding)
	data, _ := encoding.DecodeString(strings.ToUpper(token[4:]))
	data = data[:len(data)-2]
	data[at]++
	sum := sha256.Sum256(data)
	return token[:4] + encoding.EncodeToString(append(data, sum[:2]...))
}
