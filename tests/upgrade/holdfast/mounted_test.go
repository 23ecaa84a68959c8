package holdfast

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/fields"
)

// TestMountedVolumesOutliveTheReleasedServices stops the released services while volumes are mounted, and starts the current services.
// These must find the volumes through the released services' state files.
func TestMountedVolumesOutliveTheReleasedServices(t *testing.T) {
	eachRelease(t, testMounted)
}

func testMounted(t *testing.T, c *cluster) {
	c.up(c.released, "--osds", "3", "--osd-size", "1GiB")
	c.create(c.released, kinds())
	paths := map[string]string{}
	for _, vol := range kinds() {
		paths[vol.name] = filepath.Join(t.TempDir(), vol.name)
		args := []string{"volume", "mount", vol.name, paths[vol.name]}
		if vol.block {
			args = append(args, "--block")
		}
		c.holdfast(c.released, args...)
	}
	before := c.holdfast(c.released, "volume", "list", "-o", "json")
	c.endServices()
	c.up(c.today)
	fields.Keep(t, "the list of volumes", []byte(before), []byte(c.holdfast(c.today, "volume", "list", "-o", "json")))
	for _, vol := range kinds() {
		if got, err := os.ReadFile(vol.contentPath(paths[vol.name])); err != nil || !bytes.HasPrefix(got, content(vol.holds)) {
			t.Errorf("volume %s holds something else where it was mounted: %v", vol.name, err)
		}
		c.holdfast(c.today, "volume", "umount", vol.name)
		c.check(c.today, vol)
	}
	c.holdfast(c.today, "down")
	c.up(c.today, "--ceph-addr", "127.0.0.2") // a released cluster can change its address
	c.check(c.today, kinds()[0])
}

// endServices kills the supervisor, and then the services that it would have restarted. Ceph's daemons and the attach helpers keep running.
func (c *cluster) endServices() {
	c.t.Helper()
	services := map[string]int{}
	for _, d := range read[statusapi.Status](c, c.released, "status").Daemons {
		services[d.Name] = d.PID
	}
	c.kill("the supervisor", parent(c.t, services["csi"]))
	for end := time.Now().Add(limit); read[statusapi.Status](c, c.released, "status").
		State != statusapi.StateUnsupervised; time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			c.t.Fatal("waited in vain until the supervisor was gone")
		}
	}
	for _, name := range []string{"csi", "attach", "coordinator.c1"} {
		c.kill(name, services[name])
	}
}

func (c *cluster) kill(name string, pid int) {
	c.t.Helper()
	if pid <= 1 {
		c.t.Fatalf("%s does not run", name)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		c.t.Fatalf("kill %s: %v", name, err)
	}
}

// parent returns the pid of a process's parent.
func parent(t *testing.T, pid int) (id int) {
	t.Helper()
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(data), "\nPPid:")
	if _, err := fmt.Sscan(rest, &id); err != nil {
		t.Fatalf("the parent of process %d: %v", pid, err)
	}
	return id
}
