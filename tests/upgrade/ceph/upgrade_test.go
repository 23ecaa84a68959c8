package ceph

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/realceph/release"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

// volume is a volume whose content must survive.
type volume struct {
	name   string
	make   []string // the arguments that create it
	copies string   // the volume that it is a copy of; empty if it has its own content
}

// TestAClusterLivesThroughUpgrades creates a cluster with the oldest release and starts it with each newer one, using only `holdfast up`.
func TestAClusterLivesThroughUpgrades(t *testing.T) {
	pacific, reef, tentacle := release.With(t, 16), release.With(t, 18), release.With(t, 20)
	c := newCluster(t)
	c.up(pacific)
	before := []volume{
		{name: "disk", make: []string{"create", "disk", "--size", "1GiB"}},
		{name: "files", make: []string{"create", "files", "--type", "cephfs", "--size", "1GiB"}},
		{name: "secret", make: []string{"create", "secret", "--size", "1GiB", "--parameter", "encrypted=true"}},
	}
	c.make(pacific, before)
	keys := scratch.Dir(t, "keys")
	t.Cleanup(func() { _ = os.RemoveAll(keys) })
	c.holdfast(pacific, "keys", "export", filepath.Join(keys, "export")) // otherwise the status warns
	for _, name := range []string{"disk", "files"} {
		c.holdfast(pacific, "volume", "snapshot", "create", name, name+"-then")
	}
	c.make(pacific, copies(16))
	orphan := c.orphan(pacific)
	c.holdfast(pacific, "down")
	if out, err := tentacle.Run(t.Context(), c.argv("up")...); err == nil || !strings.Contains(out, "Install Ceph 18, run `holdfast up`") {
		t.Fatalf("two releases were passed: %v\n%s", err, out)
	}

	all := slices.Concat(before, copies(16), []volume{orphan})
	for _, m := range []release.Machine{reef, tentacle} {
		output := c.up(m)
		t.Logf("Ceph %s:\n%s", m.Ceph, output)
		if !strings.Contains(output, fmt.Sprintf("now runs Ceph %s", m.Ceph)) || !strings.Contains(output, "\nHEALTH_OK") {
			t.Errorf("up with Ceph %s says\n%s", m.Ceph, output)
		}
		for _, v := range all {
			c.check(m, v)
		}
		c.make(m, copies(m.Ceph.Major))
		all = append(all, copies(m.Ceph.Major)...)
		c.holdfast(m, "down")
	}
}

// orphan creates an encrypted copy of a volume and deletes the source. This is tested because Ceph 18 and newer access more of the deleted
// source than the copy needs.
func (c *cluster) orphan(m release.Machine) volume {
	c.t.Helper()
	c.make(m, []volume{{name: "source", make: []string{"create", "source", "--size", "512MiB", "--parameter", "encrypted=true"}}})
	c.holdfast(m, "volume", "snapshot", "create", "source", "source-then")
	v := volume{name: "orphan", make: []string{"clone", "--from-snapshot", "source-then", "orphan"}, copies: "source"}
	c.make(m, []volume{v})
	c.holdfast(m, "volume", "delete", "source", "--yes")
	return v
}

// copies returns volumes cloned from the snapshots.
func copies(number int) []volume {
	disk, files := fmt.Sprintf("disk-%d", number), fmt.Sprintf("files-%d", number)
	return []volume{
		{name: disk, make: []string{"clone", "--from-snapshot", "disk-then", disk}, copies: "disk"},
		{name: files, make: []string{"clone", "--from-snapshot", "files-then", files}, copies: "files"},
	}
}

// make creates volumes and fills those that are not copies.
func (c *cluster) make(m release.Machine, volumes []volume) {
	c.t.Helper()
	for _, v := range volumes {
		c.holdfast(m, append([]string{"volume"}, v.make...)...)
		if v.copies != "" {
			c.check(m, v)
			continue
		}
		c.mounted(m, v, func(dir string) {
			m.Must(c.t, "cp", "-r", c.sample(v.name), filepath.Join(dir, "sample"))
			m.Must(c.t, "chmod", "-R", "go-rwx", filepath.Join(dir, "sample")) // here the CephFS clients check permissions themselves
		})
	}
}

// check compares what a volume holds with what was written.
func (c *cluster) check(m release.Machine, v volume) {
	c.t.Helper()
	from := v.name
	if v.copies != "" {
		from = v.copies
	}
	c.mounted(m, v, func(dir string) {
		m.Must(c.t, "diff", "-r", c.sample(from), filepath.Join(dir, "sample"))
	})
}

// mounted mounts a volume while do runs.
func (c *cluster) mounted(m release.Machine, v volume, do func(dir string)) {
	c.t.Helper()
	dir := filepath.Join(c.t.TempDir(), v.name)
	c.holdfast(m, "volume", "mount", v.name, dir)
	do(dir)
	c.holdfast(m, "volume", "umount", v.name)
}

// sample returns a directory to copy into a volume, with multi-block files, empty files and Korean names.
func (c *cluster) sample(name string) string {
	c.t.Helper()
	dir := filepath.Join(filepath.Dir(c.dir), filepath.Base(c.dir)+"-"+name)
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	c.t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if err := os.MkdirAll(filepath.Join(dir, "사진"), 0o755); err != nil {
		c.t.Fatal(err)
	}
	for file, size := range map[string]int{"empty": 0, "small": 100, "사진/큰 파일": 9 << 20} {
		line := name + " " + file + "\n"
		if err := os.WriteFile(filepath.Join(dir, file), []byte(strings.Repeat(line, size/len(line))), 0o644); err != nil {
			c.t.Fatal(err)
		}
	}
	return dir
}
