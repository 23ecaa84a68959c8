// Command build builds Holdfast's container image, which contains all programs, without a container engine. It creates a Debian base layer
// with mmdebstrap, adds the programs on top, and writes a docker-archive tar file. With --index it builds an image for amd64 and one for
// arm64, and writes an OCI archive with an index of both.
//
//	go run ./images/build --bin bin --out image.tar
//
// The base layer is cached by the hash of its package list, so a second run needs no network. Images get a copy of it without the files of
// images/unused.txt. --unpack extracts the complete layer, in which further packages can be installed.
package main

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// newest is the default Ceph release for images. It is the newest release on which the tests pass.
const newest = 20

type options struct {
	name, bin, out, cache, packages, unpack string
	version, snapshot, unused, licenses     string
	index                                   bool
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
	flag.StringVar(&o.unused, "unused", "images/unused.txt", "list of the packages' files that the image leaves out")
	flag.StringVar(&o.licenses, "licenses", "", "file with the licenses of the Go modules, for an image that will be published")
	flag.StringVar(&o.version, "version", "", "version of the programs, which becomes a second tag")
	flag.StringVar(&o.snapshot, "snapshot", "", "install the packages that Debian had at this time, such as 20260131T000000Z")
	flag.BoolVar(&o.index, "index", false, "write an index for amd64 and arm64; the programs of the other architecture are cross-compiled")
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
	packages, err := readList(o.packages)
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
	builder := baseBuilder{
		runner: command.System{}, log: log, cache: o.cache, host: host, release: o.ceph, suite: suite, arch: runtime.GOARCH,
		snapshot: o.snapshot, packages: packages,
	}
	if o.unpack == "" {
		return write(ctx, builder, o)
	}
	base, err := builder.layer(ctx, o.maxAge)
	if err != nil {
		return err
	}
	return unpack(ctx, builder.runner, base, o.unpack)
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
