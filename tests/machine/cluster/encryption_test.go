package cluster

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

const secretPattern = "holdfast-secret!"

// capturePackets reads all packets of the machine's network namespace, and appends a letter to a file for each large one: "P" if it has
// the pattern, and otherwise ".".
func capturePackets(path string) error {
	const allProtocols = unix.ETH_P_ALL << 8 // in network byte order
	socket, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW, allProtocols)
	if err != nil {
		return err
	}
	out, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	for packet := make([]byte, 1<<17); err == nil; {
		n, failed := unix.Read(socket, packet)
		switch {
		case failed != nil && failed != unix.EINTR:
			err = failed
		case n > 1000 && bytes.Contains(packet[:n], []byte(secretPattern)):
			_, err = out.WriteString("P")
		case n > 1000:
			_, err = out.WriteString(".")
		}
	}
	return err
}

// showsPattern has a machine write the pattern into a volume, and reports whether it is in any packet of the given machines.
func (m *machine) showsPattern(dir string, watched []*machine) bool {
	l := m.lab
	l.t.Helper()
	log := filepath.Join(l.dir, "packets")
	for _, w := range watched {
		own := log + "-" + w.name
		l.must(os.RemoveAll(own))
		defer w.start("", "env", roleVariable+"=capture", l.self, own).kill()
		l.eventually(writeLimit, "the capture has started", func() (bool, string) { _, err := os.Stat(own); return err == nil, "" })
	}
	m.must("sh", "-c", `yes "$1" | head -c 4M | dd of="$0/secret" conv=fsync`, dir, secretPattern)
	var packets string
	for _, w := range watched {
		data, err := os.ReadFile(log + "-" + w.name)
		l.must(err)
		if len(data) < 20 {
			l.t.Fatalf("the capture on %s has only %d large packets", w.name, len(data))
		}
		packets += string(data)
	}
	return strings.Contains(packets, "P")
}

// TestNetworkEncryption turns the encryption on and off while members and a client write.
func TestNetworkEncryption(t *testing.T) {
	t.Parallel()
	l := newLab(t, 5)
	l.growWith(3, "2GiB", "--encrypt-network=false")
	m1, m2, m3, laptop, late := l.m(1), l.m(2), l.m(3), l.m(4), l.m(5)
	m1.prints("network encrypt", "status")
	file := filepath.Join(l.dir, "laptop.json")
	m1.holdfast("client", "export", "laptop", "--file", file)
	laptop.holdfast("client", "import", file)
	m1.awaitStandbys()
	dirs, writers := map[*machine]string{}, map[*machine]*writer{}
	for m, kind := range map[*machine]string{m2: "cephfs", laptop: "rbd"} {
		dirs[m] = m.mount("data", kind)
		writers[m] = m.write(dirs[m])
	}
	checkCaptures := func(want bool) {
		t.Helper()
		for m, dir := range dirs {
			if m.showsPattern(dir, []*machine{m, m1, m3}) != want {
				t.Fatalf("whether the network shows what %s writes is not %t", m.name, want)
			}
		}
	}
	checkCaptures(true)

	// This stands in for a kernel, which uses protocol v1 by default. Ceph's own programs cannot be made to.
	v1 := regexp.MustCompile(`v1:([\d.]+):(\d+)`).FindStringSubmatch(m3.ceph("mon", "dump"))
	old := m3.start("", "bash", "-c", `while exec 3<> "/dev/tcp/$0/$1"; do while read -r -u 3; do :; done; done`, v1[1], v1[2])
	l.eventually(writeLimit, "the dry run lists the old client", func() (bool, string) {
		var plan struct {
			LoseAccess []string `json:"lose_access"`
			Clients    []string `json:"clients"`
		}
		l.must(json.Unmarshal([]byte(m2.holdfast("network", "encrypt", "--dry-run", "-o", "json")), &plan))
		return len(plan.LoseAccess) == 1 && strings.HasSuffix(plan.LoseAccess[0], " on m3") && slices.Equal(plan.Clients, []string{"laptop"}),
			fmt.Sprint(plan)
	})
	m2.refused("--force", "network", "encrypt", "--yes")
	old.kill()
	l.eventually(writeLimit, "the old client is gone", func() (bool, string) {
		plan := m2.holdfast("network", "encrypt", "--dry-run", "-o", "json")
		return !strings.Contains(plan, "lose_access"), plan
	})

	interrupted := m2.start("", "holdfast", "network", "encrypt", "--yes")
	m1.await("the setting is on", func(s statusapi.Status) bool { return s.Machines.Encrypted })
	interrupted.kill()
	m1.await("daemons lag behind", func(s statusapi.Status) bool {
		return s.Machines.Encrypted && hasCheck(s, codes.NetworkUnencrypted)
	})
	m3.holdfast("network", "encrypt", "--yes")
	for m, w := range writers {
		l.continues(m.name+", turning on the encryption", w, cephfsPause)
	}
	checkCaptures(false)
	if maps := m1.ceph("osd", "dump") + m1.ceph("fs", "dump"); strings.Contains(maps, "v1:") {
		t.Errorf("a daemon offers protocol v1:\n%s", maps)
	}
	for _, m := range []*machine{m2, laptop} {
		l.eventually(writeLimit, "kernels on "+m.name+" get only v2 addresses", func() (bool, string) {
			config := m.must("cat", filepath.Join(m.dir, "csi", "config.json"))
			return strings.Contains(config, "v2:") && !strings.Contains(config, "v1:"), config
		})
	}
	if _, _, err := m1.run("timeout", "5", "rados", "--ms-client-mode=crc", "--pool", "rbd", "put", "plain", "/etc/hostname"); err == nil {
		t.Error("a client can write without encryption")
	}

	late.join(m1.invite(), "--disk", late.disk("2GiB"))
	m1.off()
	m1.on()
	m1.up()
	m1.await("all daemons encrypt", func(s statusapi.Status) bool {
		return s.Machines.MayFail == 1 && !hasCheck(s, codes.NetworkUnencrypted)
	})
	if mode := late.ceph("daemon", "osd.3", "config", "get", "ms_service_mode"); !strings.Contains(mode, `"secure"`) {
		t.Errorf("the OSD of a new machine has %s", mode)
	}
	l.eventually(settleLimit, "the data has moved to the new OSD, and any daemon can restart", func() (bool, string) {
		plan, pgs := m1.holdfast("network", "encrypt", "--off", "--dry-run", "-o", "json"), m1.ceph("pg", "stat")
		return !strings.Contains(plan, `"pause"`) && regexp.MustCompile(`^\d+ pgs: \d+ active\+clean;`).MatchString(pgs), plan + pgs
	})
	l.must(m1.answer("y", "network", "encrypt", "--off"))
	checkCaptures(true)
	for m, w := range writers {
		w.stop()
		m.verify(dirs[m], w)
	}
}

// TestNetworkEncryptionOfANewCluster starts on loopback, as the manual does, and keeps a volume mounted.
func TestNetworkEncryptionOfANewCluster(t *testing.T) {
	t.Parallel()
	l := newLab(t, 3)
	m1, m2, laptop := l.m(1), l.m(2), l.m(3)
	m1.up("--disk", m1.disk("2GiB"))
	first := m1.mount("first", "cephfs")
	w := m1.write(first)
	m2.join(m1.invite())
	l.continues("leaving loopback", w, cephfsPause)
	w.stop()
	m1.verify(first, w)
	file := filepath.Join(l.dir, "laptop.json")
	m1.holdfast("client", "export", "laptop", "--file", file)
	laptop.holdfast("client", "import", file)
	for m, kind := range map[*machine]string{m2: "cephfs", laptop: "rbd"} {
		if m.showsPattern(m.mount("data", kind), []*machine{m, m1}) {
			t.Errorf("the network shows what %s writes", m.name)
		}
	}
	if s := m1.status(); !s.Machines.Encrypted || hasCheck(s, codes.NetworkUnencrypted) {
		t.Errorf("%+v, %+v", s.Machines, s.Checks)
	}
}
