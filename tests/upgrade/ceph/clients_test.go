package ceph

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/release"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// TestClientsOfOtherReleases runs Holdfast against clusters whose release differs from that of its client libraries, in every combination.
func TestClientsOfOtherReleases(t *testing.T) {
	tier.Long(t)
	program := filepath.Join(t.TempDir(), "native.test")
	if out, err := exec.CommandContext(t.Context(), "go", "test", "-c", "-o", program,
		"../../../pkg/ceph/native").CombinedOutput(); err != nil {
		t.Fatalf("build the clients' program: %v\n%s", err, out)
	}
	machines := []release.Machine{release.With(t, 16), release.With(t, 18), release.With(t, 20)}
	for _, server := range machines {
		t.Run(fmt.Sprint("a cluster of ", server.Ceph.Major), func(t *testing.T) {
			c := newCluster(t)
			c.up(server)
			for _, client := range machines {
				if client.Ceph.Major != server.Ceph.Major {
					t.Run(fmt.Sprint("a client of ", client.Ceph.Major), func(t *testing.T) { c.serves(t, server, client, program) })
				}
			}
		})
	}
}

// serves checks that a client can perform each kind of operation on the cluster.
func (c *cluster) serves(t *testing.T, server, client release.Machine, program string) {
	work := func() (string, error) {
		return client.Run(t.Context(), "env", "HOLDFAST_TEST_CLUSTER="+c.dir, program, "-test.run",
			"^TestRealClusterConforms$/^(objects|images|image_snapshots|image_trash|subvolumes|subvolume_snapshots|omaps)$")
	}
	if server.Ceph.KeyType() == config.AES256K && client.Ceph.KeyType() == config.AES {
		if out, err := work(); err == nil || !strings.Contains(out, "need client libraries of Ceph 19.2.6, 20.2.4 or newer") {
			t.Errorf("with a key that it does not know: %v\n%s", err, out)
		}
		c.giveKey(t, server, config.AES)
		defer c.giveKey(t, server, config.AES256K)
	}
	if out, err := work(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// giveKey gives the provisioner a key of another type.
func (c *cluster) giveKey(t *testing.T, m release.Machine, keys config.KeyType) {
	t.Helper()
	const user = "client.hf-csi-provisioner"
	conf := filepath.Join(c.dir, "ceph.conf")
	m.Must(t, "ceph", "--conf", conf, "auth", "rotate", "--key-type", keys.String(), user)
	key, err := exec.CommandContext(t.Context(), m.Argv("ceph")[0], m.Argv("ceph", "--conf", conf, "auth", "print-key", user)[1:]...).Output()
	if err != nil {
		t.Fatal(err)
	}
	files, _ := filepath.Glob(filepath.Join(c.dir, "csi", "credentials", "*", "userKey"))
	if len(files) != 1 {
		t.Fatalf("the keys of %d clusters are there", len(files))
	}
	if err := os.WriteFile(files[0], key, 0o600); err != nil {
		t.Fatal(err)
	}
}
