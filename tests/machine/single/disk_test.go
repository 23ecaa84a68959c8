package single

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/tests/harness/loop"
)

// loopDisk creates a loop device with a by-id name like udev's.
func loopDisk(t *testing.T, name string) (link, dev string) {
	t.Helper()
	dev, _ = loop.Disk(t, 2<<30)
	return loop.Link(t, dev, name), dev
}

func TestRawDisks(t *testing.T) {
	need(t)
	link, dev := loopDisk(t, "d0")
	other, _ := loopDisk(t, "d1")
	c := newCluster(t)
	tool := func(args ...string) {
		t.Helper()
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
	}
	zero := func(mib string) {
		tool("dd", "if=/dev/zero", "of="+dev, "bs=1M", "count=8", "seek="+mib, "conv=notrunc")
	}

	t.Run("a disk with a file system is refused", func(t *testing.T) {
		tool("mkfs.ext4", "-q", dev)
		c.refused([]string{link, "cannot be used", "nothing was written", "ext4"}, "up", "--disk", link)
		t.Run("and a mounted one all the more", func(t *testing.T) {
			point := t.TempDir()
			tool("mount", dev, point)
			defer tool("umount", point)
			c.refused([]string{"mounted at " + point}, "up", "--disk", link)
		})
		tool("wipefs", "--all", "--quiet", dev)
		zero("0")
	})
	t.Run("a disk with anything at its end is refused", func(t *testing.T) {
		tool("sh", "-c", "echo backup | dd of="+dev+" bs=512 seek=4194303 conv=notrunc")
		c.refused([]string{"data"}, "up", "--disk", link)
		zero("2040")
	})
	t.Run("the same disk twice is refused", func(t *testing.T) {
		c.refused([]string{"same disk"}, "up", "--disk", link, "--disk", link)
	})
	t.Run("blank disks become OSDs, and their data comes back", func(t *testing.T) {
		c.must("up", "--no-csi", "--disk", link, "--disk", other)
		if st := requireHealthy(t, c); st.OSDs.Up != 2 || st.OSDs.List[0].Store != link {
			t.Errorf("OSDs: %+v", st.OSDs)
		}
		c.put("kept", "on a disk")
		c.must("down")
		c.must("up")
		if got := c.get("kept"); got != "on a disk" {
			t.Errorf("read %q", got)
		}
	})
	t.Run("wiping the cluster leaves its disks alone, and they are not taken again", func(t *testing.T) {
		c.must("down", "--wipe", "--yes")
		c.refused([]string{"cannot be used", "rescue --disk", "OSD 0 of Ceph cluster"}, "up", "--disk", link)
	})
	t.Run("until they are wiped, as the manual describes", func(t *testing.T) {
		out, _ := c.run("up", "--disk", link)
		named := regexp.MustCompile(`disk (\S+) \(\w+\) is not free: .*docs/guides/disks.md`).FindStringSubmatch(out)
		if named == nil || strings.Contains(out, "disks wipe") { // the OSD may be Rook's
			t.Fatalf("the refusal must name the manual, and offer no wipe: %s", out)
		}
		c.refused([]string{"use the token"}, "disks", "wipe", named[1], "--token", "wipe it")
		token := regexp.MustCompile(`--token '(.*)'`).FindStringSubmatch(c.must("disks", "wipe", named[1], "--dry-run"))
		if token == nil {
			t.Fatal("the preview has no token")
		}
		c.must("disks", "wipe", named[1], "--token", token[1])
		c.must("up", "--no-csi", "--disk", link)
		requireHealthy(t, c)
		c.must("down")
	})
	t.Run("a cluster that was cut off while it made its OSDs goes on", func(t *testing.T) {
		half(t, c)
		c.must("up", "--no-csi")
		requireHealthy(t, c)
		c.must("down")
	})
	t.Run("a disk that was used for something else before its OSD was made is refused", func(t *testing.T) {
		half(t, c)
		zero("0")
		tool("mkfs.ext4", "-q", dev)
		c.refused([]string{link, "nothing was written", "ext4"}, "up")
		tool("e2fsck", "-fn", dev)
	})
}

// half changes the cluster's state as if its first `up` had been interrupted while it created osd.0.
func half(t *testing.T, c *cluster) {
	t.Helper()
	path := config.StateFile(c.dir)
	var state map[string]any
	data, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &state)
	}
	state["formed"] = false
	for _, osd := range state["osds"].([]any) { //nolint:forcetypeassert // the cluster wrote this file
		delete(osd.(map[string]any), "disk_id") // earlier versions stored no id for a loop device
	}
	if err == nil {
		data, err = json.Marshal(state)
	}
	err = errors.Join(err, os.WriteFile(path, data, 0o600), os.Remove(filepath.Join(c.dir, "osd.0", "holdfast-made")))
	if err != nil {
		t.Fatal(err)
	}
}
