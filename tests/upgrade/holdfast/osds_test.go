package holdfast

import (
	"context"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/loop"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/fields"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// onDisk is the id of the OSD that the agent creates in addition to those of `holdfast up`.
const onDisk = 3

// TestAnOSDOfTheReleasedAgentIsStarted creates an OSD on a disk with the released agent, and checks that the current agent finds and starts
// it.
func TestAnOSDOfTheReleasedAgentIsStarted(t *testing.T) {
	eachRelease(t, func(t *testing.T, c *cluster) { testOSD(t, c, false) })
}

func TestAnOSDWithADBDeviceOfTheReleasedAgentIsStarted(t *testing.T) {
	tier.Long(t)
	testOSD(t, newCluster(t, released.Third), true)
}

func testOSD(t *testing.T, c *cluster, withDB bool) {
	device, file := loop.Disk(t, 4<<30)
	devices, prepare := []string{"--device", device}, []string{"osd", "prepare", "serial." + file, "--yes"}
	if withDB {
		device, file = loop.Disk(t, 2<<30, "--partscan")
		devices, prepare = append(devices, "--device", device), append(prepare, "--db", "serial."+file)
	}
	c.up(c.released, "--osds", "3", "--osd-size", "1GiB", "--agent=false") // the test starts an agent that sees its disks
	osds := osd.Processes{Paths: config.Paths{Dir: c.dir}}
	t.Cleanup(func() {
		if err := osds.Stop(context.Background(), onDisk); err != nil {
			t.Error(err)
		}
	})
	end := c.agent(c.released, devices)
	c.until(c.released, "the agent answers", func() bool { _, _, err := c.try(c.released, "osd", "list"); return err == nil })
	c.holdfast(c.released, prepare...)
	c.until(c.released, "osd.3 is up", c.allUp)
	vol := kinds()[0]
	c.create(c.released, []volume{vol})
	before := c.holdfast(c.released, "osd", "list", "-o", "json")
	end()
	c.holdfast(c.released, "down")
	if err := osds.Stop(t.Context(), onDisk); err != nil {
		t.Fatal(err)
	}

	defer c.agent(c.today, devices)()
	c.up(c.today)
	c.until(c.today, "osd.3 is up", c.allUp)
	fields.Keep(t, "the list of OSDs", []byte(before), []byte(c.holdfast(c.today, "osd", "list", "-o", "json")))
	c.check(c.today, vol)
	if db, _ := filepath.EvalSymlinks(filepath.Join(osds.Paths.Data(config.OSDRef(onDisk)), "block.db")); withDB && db != device+"p1" {
		t.Errorf("the OSD's DB is on %q, not on the partition of %s", db, device)
	}
}

// agent starts a version's agent with additional flags, and returns a function that stops it.
func (c *cluster) agent(v version, flags []string) (end func()) {
	c.t.Helper()
	cmd := exec.Command(filepath.Join(v.bin, "holdfastd"), append([]string{
		"agent", "--data-dir", c.dir, "--min-size", "1GiB", "--rescan", "2s", "--metrics-listen", "127.0.0.1:0",
	}, flags...)...)
	cmd.Stderr = c.t.Output()
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	end = func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }
	c.t.Cleanup(end)
	return end
}

// until waits for a condition. On timeout it shows the given version's status.
func (c *cluster) until(v version, what string, is func() bool) {
	c.t.Helper()
	for end := time.Now().Add(2 * time.Minute); !is(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(end) {
			c.t.Fatalf("waited in vain until %s\n%s", what, c.holdfast(v, "status"))
		}
	}
}

// allUp reports whether the OSD on the disk is up along with the others.
func (c *cluster) allUp() bool {
	return read[statusapi.Status](c, c.today, "status").OSDs.Up == onDisk+1
}
