package holdfast

import (
	"bytes"
	"errors"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"path/filepath"
)

// volume is a volume whose content must survive.
type volume struct {
	name  string
	make  []string // the arguments that create it
	block bool     // it is mounted as a device
	holds string   // the name from which its content is derived
}

// contentPath returns the file or device that has the content of the volume when it is mounted at path.
func (v volume) contentPath(path string) string {
	if v.block {
		return path
	}
	return filepath.Join(path, "내용")
}

// kinds lists one volume of each kind.
func kinds() []volume {
	return []volume{
		{name: "disk", make: []string{"create", "disk", "--size", "64MiB"}, holds: "disk"},
		{name: "xfs", make: []string{"create", "xfs", "--size", "320MiB"}, holds: "xfs"},
		{name: "files", make: []string{"create", "files", "--type", "cephfs", "--size", "64MiB"}, holds: "files"},
		{name: "secret", make: []string{"create", "secret", "--size", "64MiB", "--parameter", "encrypted=true"}, holds: "secret"},
		{name: "raw", make: []string{"create", "raw", "--size", "64MiB", "--block"}, block: true, holds: "raw"},
	}
}

// copies returns volumes cloned from the snapshots of the volumes "disk" and "files".
func copies(suffix string) []volume {
	var list []volume
	for _, of := range []string{"disk", "files"} {
		list = append(list, volume{name: of + suffix, make: []string{"clone", "--from-snapshot", of + "-then", of + suffix}, holds: of})
	}
	return list
}

// content returns 3 MiB of data derived from name.
func content(name string) []byte {
	seed := fnv.New64()
	_, _ = seed.Write([]byte(name))
	random, data := rand.New(rand.NewPCG(seed.Sum64(), 0)), make([]byte, 3<<20)
	for i := range data {
		data[i] = byte(random.Uint32())
	}
	return data
}

// mounted mounts a volume temporarily and passes the path of its content to do.
func (c *cluster) mounted(v version, vol volume, do func(path string) error) {
	c.t.Helper()
	path := filepath.Join(c.t.TempDir(), vol.name)
	args := []string{"volume", "mount", vol.name, path}
	if vol.block {
		args = append(args, "--block")
	}
	c.holdfast(v, args...)
	err := do(vol.contentPath(path))
	c.holdfast(v, "volume", "umount", vol.name)
	if err != nil {
		c.t.Fatalf("volume %s: %v", vol.name, err)
	}
}

// fill writes the volume's content.
func (c *cluster) fill(v version, vol volume) {
	c.t.Helper()
	c.mounted(v, vol, func(path string) error {
		file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
		if err != nil {
			return err
		}
		_, err = file.Write(content(vol.holds))
		return errors.Join(err, file.Sync(), file.Close())
	})
}

// check compares what the volume holds with what was written.
func (c *cluster) check(v version, vol volume) {
	c.t.Helper()
	c.mounted(v, vol, func(path string) error {
		want := content(vol.holds)
		got, err := os.ReadFile(path)
		if err == nil && (len(got) < len(want) || !bytes.Equal(got[:len(want)], want)) {
			c.t.Errorf("volume %s holds something else, as the %s programs show it", vol.name, v.name)
		}
		return err
	})
}

// create creates volumes and fills those that are not copies.
func (c *cluster) create(v version, volumes []volume) {
	c.t.Helper()
	for _, vol := range volumes {
		c.holdfast(v, append([]string{"volume"}, vol.make...)...)
		if vol.name == vol.holds {
			c.fill(v, vol)
		}
	}
}

// images lists the disk images that the released version writes, each with its conversion arguments.
func images() map[string][]string {
	return map[string][]string{"disk.vdi": nil, "disk.vmdk": nil, "stream.vmdk": {"--subformat", "streamOptimized"}}
}

// imagesAreWritten converts a disk to each format and imports it into the cluster.
func (c *cluster) imagesAreWritten(v version, dir string) {
	c.t.Helper()
	source := filepath.Join(dir, "disk.img")
	if err := os.WriteFile(source, append(make([]byte, 5<<20), content("image")...), 0o600); err != nil {
		c.t.Fatal(err)
	}
	for name, more := range images() {
		c.holdfast(v, append([]string{"image", "convert", source, filepath.Join(dir, name)}, more...)...)
	}
	c.holdfast(v, "image", "import", filepath.Join(dir, "disk.vmdk"), "rbd:rbd/machine")
}

// imagesAreRead reads the images with a version and compares them with the original disk.
func (c *cluster) imagesAreRead(v version, dir string) {
	c.t.Helper()
	want, err := os.ReadFile(filepath.Join(dir, "disk.img"))
	if err != nil {
		c.t.Fatal(err)
	}
	again := filepath.Join(c.t.TempDir(), "again.img")
	same := func(name string) {
		c.t.Helper()
		if got, err := os.ReadFile(again); err != nil || !bytes.Equal(got, want) {
			c.t.Errorf("%s is another disk, as the %s programs read it: %v", name, v.name, err)
		}
	}
	for name := range images() {
		c.holdfast(v, "image", "check", filepath.Join(dir, name))
		c.holdfast(v, "image", "convert", filepath.Join(dir, name), again, "--overwrite")
		same(name)
	}
	c.holdfast(v, "image", "export", "rbd:rbd/machine", again, "--overwrite")
	same("rbd:rbd/machine")
}
