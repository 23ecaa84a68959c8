// Command build builds Holdfast's container image, which contains all programs, without a container engine. It creates a Debian base layer
// with mmdebstrap, adds the programs on top, and writes a docker-archive tar file.
//
//	go run ./images/build --bin bin --out image.tar
//
// The base layer is cached by the hash of its package list, so a second run needs no network.
package main

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/holdfast-storage/holdfast/images/archive"
	"github.com/holdfast-storage/holdfast/pkg/command"
)

// newest is the default Ceph release for images. It is the newest release on which the tests pass.
const newest = 20

type options struct {
	name, bin, out, cache, packages, unpack string
	ceph                                    int
	maxAge                                  time.Duration
}

func main() { os.Exit(program()) }

func program() int {
	cacheRoot, err := os.UserCacheDir()
	if err != nil {
		cacheRoot = os.TempDir()
	}
	var o options
	flag.StringVar(&o.name, "name", "docker.io/library/holdfast:dev", "name and tag of the image")
	flag.StringVar(&o.bin, "bin", "bin", "directory of holdfast and holdfastd")
	flag.StringVar(&o.out, "out", "holdfast-image.tar", "archive to write")
	flag.StringVar(&o.cache, "cache", filepath.Join(cacheRoot, "holdfast", "image"), "directory of cached base layers")
	flag.StringVar(&o.packages, "packages", "images/packages.txt", "list of Debian packages")
	flag.IntVar(&o.ceph, "ceph", newest, "release of Ceph in the image: 16, 18 or 20")
	flag.StringVar(&o.unpack, "unpack", "", "unpack the base layer into this new directory instead of building an image")
	flag.DurationVar(&o.maxAge, "max-age", 0, "rebuild a base layer that is older than this, with current packages (0: reuse one of any age)")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, slog.New(slog.NewTextHandler(os.Stderr, nil)), o); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		return 1
	}
	return 0
}

func run(ctx context.Context, log *slog.Logger, o options) error {
	packages, err := readPackages(o.packages)
	if err != nil {
		return err
	}
	host, err := hostSuite("/etc/os-release")
	if err != nil {
		return err
	}
	programsFrom := host
	if o.unpack != "" {
		programsFrom = "" // there are none
	}
	suite, err := suiteOf(o.ceph, programsFrom)
	if err != nil {
		return err
	}
	builder := baseBuilder{runner: command.System{}, log: log, cache: o.cache, host: host, release: o.ceph, suite: suite, packages: packages}
	base, err := builder.layer(ctx, o.maxAge)
	if err != nil {
		return err
	}
	if o.unpack != "" {
		return unpack(ctx, builder.runner, base, o.unpack)
	}
	if err := os.MkdirAll(filepath.Dir(o.out), 0o755); err != nil {
		return fmt.Errorf("create directory of the image: %w", err)
	}
	programs, err := archive.LayerFromFiles(o.out+".programs", []archive.File{
		{Target: "/usr/local/bin/holdfast", Source: filepath.Join(o.bin, "holdfast"), Mode: 0o755},
		{Target: "/usr/local/bin/holdfastd", Source: filepath.Join(o.bin, "holdfastd"), Mode: 0o755},
		{Target: "/usr/local/bin/holdfast-operator", Source: filepath.Join(o.bin, "holdfast-operator"), Mode: 0o755},
	}, []archive.Link{{Target: "/usr/local/bin/kubectl-holdfast", To: "holdfast"}})
	if err != nil {
		return err
	}
	defer os.Remove(programs.Path)
	programs.CreatedBy = "holdfast and holdfastd"
	image := archive.Image{
		Name: o.name, Layers: []archive.Layer{base.Layer, programs}, Entrypoint: []string{"/usr/local/bin/holdfastd"},
		Labels: map[string]string{
			"org.opencontainers.image.title": "holdfast", "org.opencontainers.image.licenses": "Apache-2.0",
			"io.holdfast.ceph-version": base.ceph.String(),
		},
	}
	if err := archive.WriteFile(o.out, image); err != nil {
		return err
	}
	log.Info("image written", "name", o.name, "path", o.out, "ceph", base.ceph.String())
	return nil
}

// unpack extracts the layer into a new directory.
func unpack(ctx context.Context, runner command.Runner, base base, dir string) error {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return fmt.Errorf("unpack the base layer: %w", err)
	}
	_, err := runner.Run(ctx, command.Cmd{
		Name: "tar", Args: []string{"--extract", "--preserve-permissions", "--numeric-owner", "--file", base.Path, "--directory", dir},
	})
	return err
}
