package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// importerFile configures a containerd that only imports images. The argument is its directory.
const importerFile = `version = 2
root = "%[1]s/root"
state = "%[1]s/state"
disabled_plugins = ["io.containerd.grpc.v1.cri"]
[grpc]
  address = "%[1]s/sock"
`

// preloadImages gives each node a containerd store with all images. An import takes a minute of CPU time, so it is done only once, and the
// nodes get hard links to the files, which containerd never changes.
func (c *Cluster) preloadImages(ctx context.Context) error {
	if err := c.makeImages(ctx); err != nil {
		return err
	}
	dir := filepath.Join(c.imageDir(), "store")
	if err := c.importImages(ctx, dir); err != nil {
		return err
	}
	for _, n := range c.nodes() {
		// Each node changes the databases, and so needs copies of them.
		const script = `mkdir -p "$0" && cp --archive --link . "$0" && cp --parents --remove-destination io.containerd.*/*.db "$0"`
		if _, err := c.Runner.Run(ctx, command.Cmd{
			Name: "sh", Args: []string{"-c", script, filepath.Join(c.nodeDir(n.name), "lib", "containerd")}, Dir: filepath.Join(dir, "root"),
		}); err != nil {
			return fmt.Errorf("copy the images to %s: %w", n.name, err)
		}
	}
	c.Log.Info("images are imported")
	return nil
}

// importImages imports all archives into a new store in dir.
func (c *Cluster) importImages(ctx context.Context, dir string) (err error) {
	const name = "importer"
	config := dir + ".toml"
	images, err := filepath.Glob(filepath.Join(c.imageDir(), "*.tar"))
	if err := errors.Join(err, os.WriteFile(config, fmt.Appendf(nil, importerFile, dir), 0o644)); err != nil {
		return fmt.Errorf("prepare the import of images: %w", err)
	}
	containerd, err := c.spawn(name, nil, "containerd", "--config", config)
	if err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, containerd.stop(context.WithoutCancel(ctx), 30*time.Second), c.forget(containerd))
	}()
	ctr := func(args ...string) error {
		args = append([]string{"--address", dir + "/sock", "--namespace", "k8s.io"}, args...)
		_, err := c.Runner.Run(ctx, command.Cmd{Name: "ctr", Args: args})
		return err
	}
	if err := poll(ctx, "containerd to respond", 100*time.Millisecond, func(context.Context) (bool, error) {
		return ctr("version") == nil, c.mustLive(name)
	}); err != nil {
		return err
	}
	for _, image := range images {
		if err := ctr("images", "import", image); err != nil {
			return fmt.Errorf("import image %s: %w", filepath.Base(image), err)
		}
	}
	return nil
}
