package cluster

import (
	"net"
	"os"
	"slices"
	"testing"
	"time"
)

// acceptConnections is a process that listens on a TCP port.
func acceptConnections(port string) error {
	listener, err := net.Listen("tcp", ":"+port)
	if err != nil {
		return err
	}
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		conn.Close()
	}
}

func TestTheLabSeparatesMachines(t *testing.T) {
	t.Parallel()
	l := newLab(t, 2)
	m1, m2 := l.m(1), l.m(2)
	listen := func() *job { return m2.start("", "env", roleVariable+"=listener", l.self, "7000") }
	expectReach := func(from *machine, want bool, what string) {
		t.Helper()
		l.eventually(20*time.Second, what, func() (bool, string) {
			_, stderr, err := from.run("timeout", "0.5", "bash", "-c", ": </dev/tcp/"+m2.address+"/7000")
			return (err == nil) == want, stderr
		})
	}
	bootID := func(m *machine) string { return m.must("cat", "/proc/sys/kernel/random/boot_id") }

	listener := listen()
	expectReach(m1, true, "m1 reaches m2")
	m2.cut()
	expectReach(m1, false, "the cut separates the machines")
	m2.mend()
	expectReach(m1, true, "the cable is back")
	m2.block(7000)
	expectReach(m1, false, "the port is blocked")
	expectReach(m2, true, "m2 reaches its own blocked port")
	m2.unblock(7000)
	m2.setAddress("10.77.0.22")
	expectReach(m1, true, "m1 reaches the open port at the new address")

	l.must(os.WriteFile(m2.path("/mnt/file"), nil, 0o600))
	m2.must("test", "-e", "/mnt/file")
	m1.must("test", "!", "-e", "/mnt/file", "-a", "!", "-e", m2.bin)
	if name := m2.must("uname", "-n"); name != "m2\n" {
		t.Errorf("the host name of m2 is %q", name)
	}

	shared, before := t.TempDir(), bootID(m2)
	w1, w2 := m1.write(shared), m2.write(shared)
	m2.off()
	if _, _, err := listener.wait(); err == nil {
		t.Error("the power cut did not kill the listener")
	}
	w1.awaitProgress(20 * time.Second)
	w1.stop()
	m2.on()
	if after := bootID(m2); after == before || after == bootID(m1) {
		t.Errorf("the boot ID %s is not new", after)
	}
	m2.must("test", "!", "-e", "/mnt/file")
	for _, w := range []*writer{w1, w2} {
		l.must(w.err())
		m2.verify(shared, w)
	}
	if w1.longestPause() == 0 {
		t.Error("the writer measured no pause between its records")
	}
	listener = listen()
	expectReach(m1, true, "m1 reaches m2 after the boot")
	listener.kill()
	expectReach(m1, false, "the listener is killed")
}

func TestLostAndDamagedRecordsAreDetected(t *testing.T) {
	first, second := record("file", 1), record("file", 2)
	if err := checkRecords(slices.Concat(first, second[:10]), "file", 1); err != nil {
		t.Errorf("a partial record that was not acknowledged: %v", err)
	}
	for name, rest := range map[string][]byte{"missing": nil, "zeroed": make([]byte, recordSize), "misplaced": record("other", 2)} {
		if checkRecords(slices.Concat(first, rest), "file", 2) == nil {
			t.Errorf("a %s record passes", name)
		}
	}
}
