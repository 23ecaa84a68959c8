package ceph

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/realceph/release"
)

// ownNetwork creates a network namespace with an address that is not loopback, and returns the command that enters it.
func ownNetwork(t *testing.T, address string) []string {
	t.Helper()
	name := fmt.Sprint("hf-release-", os.Getpid())
	ip := func(line string) {
		if out, err := exec.Command("ip", strings.Fields(line)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %s: %v\n%s", line, err, out)
		}
	}
	ip("netns add " + name)
	t.Cleanup(func() { ip("netns delete " + name) })
	ip("-n " + name + " link set lo up")
	ip("-n " + name + " address add " + address + "/32 dev lo")
	return []string{"nsenter", "--net=/run/netns/" + name}
}

// TestNetworkEncryptionOfEachRelease serves volumes and a client of Ceph 16 from a new cluster, also after a rescue.
func TestNetworkEncryptionOfEachRelease(t *testing.T) {
	const address = "10.213.9.1"
	for _, number := range []int{18, 20} {
		t.Run(fmt.Sprintf("Ceph %d", number), func(t *testing.T) {
			enter := ownNetwork(t, address) // first, because a machine has a copy of the mounts
			m, older := release.With(t, number), release.With(t, 16)
			c, client := newCluster(t), newCluster(t)
			c.last, c.enter, client.enter = &m, enter, enter
			requireEncrypted := func(when string) {
				t.Helper()
				if mode := c.holdfast(m, "ceph", "--", "tell", "osd.0", "config", "get", "ms_service_mode"); !strings.Contains(mode, `"secure"`) {
					t.Fatalf("%s, osd.0 accepts %s", when, mode)
				}
			}
			c.holdfast(m, "up", "--osds", "1", "--ceph-addr", address)
			requireEncrypted("in a new cluster")
			volumes := []volume{
				{name: "disk", make: []string{"create", "disk", "--size", "64MiB"}},
				{name: "files", make: []string{"create", "files", "--type", "cephfs", "--size", "64MiB"}},
			}
			c.make(m, volumes)

			file := c.dir + ".client.json"
			defer os.Remove(file)
			c.holdfast(m, "client", "export", "laptop", "--file", file)
			client.holdfast(older, "client", "import", file)
			client.last = &older
			client.make(older, []volume{{name: "own", make: []string{"create", "own", "--size", "64MiB"}}})
			client.holdfast(older, "down")

			if out, err := c.loseMonitorAndRescue(m); err != nil {
				t.Fatalf("rescue: %v\n%s", err, out)
			}
			requireEncrypted("after a rescue")
			for _, v := range volumes {
				c.check(m, v)
			}
		})
	}
}
