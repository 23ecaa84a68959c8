package ceph

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/release"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// TestANewClusterWorks creates and uses a cluster with each newer release. The upgrade test also covers volumes on Ceph 18.
func TestANewClusterWorks(t *testing.T) {
	releases := []int{20}
	if tier.IsLong() {
		releases = []int{18, 20}
	}
	for _, number := range releases {
		t.Run(fmt.Sprintf("Ceph %d", number), func(t *testing.T) {
			m := release.With(t, number)
			c := newCluster(t)
			output := c.up(m)
			if !strings.Contains(output, "\nHEALTH_OK") {
				t.Errorf("up says\n%s", output)
			}
			volumes := []volume{
				{name: "disk", make: []string{"create", "disk", "--size", "1GiB"}},
				{name: "files", make: []string{"create", "files", "--type", "cephfs", "--size", "1GiB"}},
			}
			c.make(m, volumes)
			c.deleteMember(m)
			c.rotateKeys(m, volumes)
			if number < 20 {
				return
			}
			c.serveOlderClient(m, release.With(t, 16))
			// The administrator rotates keys, including client.admin's.
			conf := c.dir + "/ceph.conf"
			for _, entity := range []string{"osd.1", "mgr.x", "mds.a", "client.hf-csi-provisioner", "client.hf-coordinator", "client.admin"} {
				m.Must(t, "ceph", "--conf", conf, "auth", "rotate", entity)
			}
			c.holdfast(m, "down")
			output = c.up(m)
			if !strings.Contains(output, "the key of osd.1 was changed") || !strings.Contains(output, "\nHEALTH_OK") {
				t.Errorf("up after the keys were changed says\n%s", output)
			}
			for _, v := range volumes {
				c.check(m, v)
			}
		})
	}
}

// serveOlderClient checks that a client's file works with an older release unless the user has chosen the newer type of keys.
func (c *cluster) serveOlderClient(server, older release.Machine) {
	c.t.Helper()
	client, file := newCluster(c.t), c.dir+".client.json"
	defer os.Remove(file)
	export := func(flags ...string) {
		c.holdfast(server, append([]string{"client", "export", "laptop", "--overwrite", "--file", file}, flags...)...)
	}
	export()
	client.holdfast(older, "client", "import", file)
	client.last = &older
	client.make(older, []volume{{name: "own", make: []string{"create", "own", "--size", "64MiB"}}})
	client.holdfast(older, "down")
	export("--key-type", "aes256k")
	if out, err := older.Run(c.t.Context(), client.argv("client", "import", file)...); err == nil || !strings.Contains(out, "--key-type aes") {
		c.t.Errorf("the import of keys of the newer type: %v\n%s", err, out)
	}
	export("--key-type", "aes")
	client.holdfast(older, "client", "import", file)
	client.check(older, volume{name: "own"})
	client.holdfast(older, "down")
}

// rotateKeys checks that the old keys of the administrator and the monitors are refused after a rotation, and that the volumes work.
func (c *cluster) rotateKeys(m release.Machine, volumes []volume) {
	c.t.Helper()
	m.Must(c.t, "cp", config.Paths{Dir: c.dir}.BootKeyring(), c.dir+"/keys/old")
	c.holdfast(m, "keys", "rotate", "--yes")
	for _, user := range []string{config.Admin, config.Monitors, config.Node} {
		out, err := m.Run(c.t.Context(), "ceph", "--conf", c.dir+"/ceph.conf", "--keyring", c.dir+"/keys/old", "--name", user, "fsid")
		if err == nil || !strings.Contains(out, "[errno 13]") {
			c.t.Errorf("the old key of %s: %v\n%s", user, err, out)
		}
	}
	for _, v := range volumes {
		c.check(m, v)
	}
}

// deleteMember deletes a volume whose image was added to an RBD group. The deletion must be refused until the command in the error message
// has been run.
func (c *cluster) deleteMember(m release.Machine) {
	c.t.Helper()
	rbd := func(args ...string) string {
		return m.Must(c.t, append([]string{"rbd", "--conf", c.dir + "/ceph.conf"}, args...)...)
	}
	before := rbd("ls", "rbd")
	c.holdfast(m, "volume", "create", "member", "--size", "1GiB")
	image := "rbd/" + strings.TrimSpace(strings.Replace(rbd("ls", "rbd"), before, "", 1))
	rbd("group", "create", "rbd/together")
	rbd("group", "image", "add", "rbd/together", image)
	out, err := m.Run(c.t.Context(), c.argv("volume", "delete", "--yes", "member")...)
	advice := []string{"group", "image", "remove", "rbd/together", image}
	if err == nil || !strings.Contains(out, "`rbd "+strings.Join(advice, " ")+"`") {
		c.t.Fatalf("the deletion of a member of a group: %v\n%s", err, out)
	}
	rbd(advice...)
	c.holdfast(m, "volume", "delete", "--yes", "member")
}
