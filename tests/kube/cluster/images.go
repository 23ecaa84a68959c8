package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/holdfast-storage/holdfast/images/archive"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

const (
	pauseImage = "registry.k8s.io/pause:3.10.2"
	// BusyboxImage is the image for test pods. It contains busybox, a shell, and the backup client changed-blocks.
	BusyboxImage = "docker.io/library/busybox:1.36"
	// HoldfastImage is the image name that the manifests in deploy/ use.
	HoldfastImage = "docker.io/library/holdfast:dev"
)

// makeImages writes the archives that the nodes import: Holdfast's own, the sidecars under the
// names that the manifests use, the registry, pause and busybox.
func (c *Cluster) makeImages(ctx context.Context) error {
	backup := []archive.File{{Target: "/bin/changed-blocks", Source: c.program("changed-blocks"), Mode: 0o755}}
	busybox := []archive.Link{{Target: "/tmp/.keep", To: "/dev/null"}}
	for _, applet := range []string{
		"sh", "cat", "cp", "date", "dd", "df", "echo", "grep", "head", "ls", "md5sum", "mkdir", "mount", "mv", "od", "rm", "sha256sum",
		"sleep", "stat", "sync", "tail", "test", "touch", "true", "usleep", "wc", "wget",
	} {
		busybox = append(busybox, archive.Link{Target: "/bin/" + applet, To: "busybox"})
	}
	small := []struct {
		name, program, entry string
		beside               []archive.File
		links                []archive.Link
	}{
		{name: pauseImage, program: c.program("pause"), entry: "/pause"},
		{name: BusyboxImage, program: "/bin/busybox", entry: "/bin/busybox", beside: backup, links: busybox},
		{name: "registry.k8s.io/sig-storage/csi-provisioner:" +
			provisionerVersion, program: c.program("csi-provisioner"), entry: "/csi-provisioner"},
		{name: "registry.k8s.io/sig-storage/csi-attacher:" + attacherVersion, program: c.program("csi-attacher"), entry: "/csi-attacher"},
		{name: "registry.k8s.io/sig-storage/csi-resizer:" + resizerVersion, program: c.program("csi-resizer"), entry: "/csi-resizer"},
		{name: "registry.k8s.io/sig-storage/csi-snapshotter:" +
			snapshotterVersion, program: c.program("csi-snapshotter"), entry: "/csi-snapshotter"},
		{name: "registry.k8s.io/sig-storage/snapshot-controller:" +
			snapshotterVersion, program: c.program("snapshot-controller"), entry: "/snapshot-controller"},
		{name: "registry.k8s.io/sig-storage/csi-snapshot-metadata:" +
			metadataVersion, program: c.program("csi-snapshot-metadata"), entry: "/csi-snapshot-metadata"},
		{name: "docker.io/library/registry:" + registryVersion, program: c.program("registry"), entry: "/bin/registry"},
	}
	for _, image := range small {
		layerFile := filepath.Join(c.imageDir(), filepath.Base(image.entry)+".layer")
		files := append([]archive.File{{Target: image.entry, Source: image.program, Mode: 0o755}}, image.beside...)
		layer, err := archive.LayerFromFiles(layerFile, files, image.links)
		if err != nil {
			return fmt.Errorf("make image %s: %w", image.name, err)
		}
		out := filepath.Join(c.imageDir(), filepath.Base(image.entry)+".tar")
		spec := archive.Image{Name: image.name, Layers: []archive.Layer{layer}, Entrypoint: []string{image.entry}}
		if image.links != nil {
			spec.Entrypoint = nil // so that a pod can choose the applet
		}
		if err := archive.WriteFile(out, spec); err != nil {
			return err
		}
		if err := os.Remove(layerFile); err != nil {
			return fmt.Errorf("remove layer: %w", err)
		}
	}
	return c.makeOwnImage(ctx)
}

// makeOwnImage runs the project's own image build.
func (c *Cluster) makeOwnImage(ctx context.Context) error {
	if err := c.buildImage(ctx, HoldfastImage, c.Release, c.Bin, filepath.Join(c.imageDir(), "holdfast.tar")); err != nil {
		return err
	}
	c.Log.Info("images are made", "dir", c.imageDir())
	return nil
}

// AddImage imports a Holdfast image with another Ceph release into all nodes, and returns its name.
func (c *Cluster) AddImage(ctx context.Context, release int) (string, error) {
	return c.addImage(ctx, fmt.Sprintf("ceph-%d", release), release, c.Bin)
}

// AddImageOf builds an image from the programs in bin and imports it into all nodes under tag.
func (c *Cluster) AddImageOf(ctx context.Context, tag, bin string) error {
	_, err := c.addImage(ctx, tag, c.Release, bin)
	return err
}

// AddReleasedImages imports the programs in bin as holdfast:released. Today's sidecars stand in for those that the released manifests name.
func (c *Cluster) AddReleasedImages(ctx context.Context, bin string) error {
	const repository = "registry.k8s.io/sig-storage/"
	for released, current := range map[string]string{
		"csi-provisioner:v6.3.0":     "csi-provisioner:" + provisionerVersion,
		"csi-attacher:v4.12.0":       "csi-attacher:" + attacherVersion,
		"csi-resizer:v2.2.0":         "csi-resizer:" + resizerVersion,
		"csi-snapshotter:v8.6.0":     "csi-snapshotter:" + snapshotterVersion,
		"snapshot-controller:v8.6.0": "snapshot-controller:" + snapshotterVersion,
	} {
		for _, node := range c.NodeNames() {
			if err := c.changeImages(ctx, node, "tag", repository+current, repository+released); err != nil {
				return err
			}
		}
	}
	return c.AddImageOf(ctx, "released", bin)
}

func (c *Cluster) addImage(ctx context.Context, tag string, release int, bin string) (string, error) {
	name, file := "docker.io/library/holdfast:"+tag, filepath.Join(c.Dir, "other.tar")
	if err := c.buildImage(ctx, name, release, bin, file); err != nil {
		return "", err
	}
	return name, c.importOnce(ctx, file)
}

// importOnce imports an archive into all nodes, and removes it.
func (c *Cluster) importOnce(ctx context.Context, file string) error {
	for _, node := range c.NodeNames() {
		if err := c.importImage(ctx, node, file); err != nil {
			return err
		}
	}
	return os.Remove(file)
}

// buildImage builds an image from the programs in bin and a Ceph release; 0 selects the default release.
func (c *Cluster) buildImage(ctx context.Context, name string, release int, bin, file string) error {
	arguments := []string{"run", "./images/build", "--name", name, "--bin", bin, "--cache", filepath.Join(c.Cache, "image"), "--out", file}
	if release != 0 {
		arguments = append(arguments, "--ceph", strconv.Itoa(release))
	}
	_, err := c.Runner.Run(ctx, command.Cmd{Name: "go", Dir: c.Repo, Env: []string{"CGO_ENABLED=0"}, Args: arguments})
	if err != nil {
		return fmt.Errorf("make the image %s: %w", name, err)
	}
	return nil
}
