package main

import (
	"context"
	"debug/elf"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// architecture has the other names of a processor architecture.
type architecture struct {
	machine elf.Machine
	triplet string // the prefix of its cross compiler, and the directory of its libraries
}

// architectures are those of the index.
var architectures = map[string]architecture{
	"amd64": {elf.EM_X86_64, "x86_64-linux-gnu"},
	"arm64": {elf.EM_AARCH64, "aarch64-linux-gnu"},
}

// checkProgram returns an error unless the file is a program for arch.
func checkProgram(path, arch string) error {
	file, err := elf.Open(path)
	if err != nil {
		return fmt.Errorf("read program %s: %w", path, err)
	}
	defer func() { _ = file.Close() }()
	if want, known := architectures[arch]; known && file.Machine != want.machine {
		return fmt.Errorf("%s is a program for %s, but the image is for %s", path, file.Machine, arch)
	}
	return nil
}

// emulation returns the environment for programs that run under qemu-user. Its default arm64 processor has pointer authentication, which
// is slow to emulate.
func (b baseBuilder) emulation() []string {
	if b.arch != "arm64" {
		return nil
	}
	return []string{"QEMU_CPU=cortex-a72"}
}

// checkEmulation returns an error unless this machine runs programs of the architecture, as the packages' installation scripts require.
func (b baseBuilder) checkEmulation(ctx context.Context) error {
	if b.arch == runtime.GOARCH {
		return nil
	}
	if _, err := b.runner.Run(ctx, command.Cmd{Name: "arch-test", Args: []string{b.arch}}); err != nil {
		return fmt.Errorf("run a program for %s (`tests/deps.sh cross` installs and registers qemu-user): %w", b.arch, err)
	}
	return nil
}

// cephLibraries returns a cached directory with Ceph's headers and libraries for the architecture. They are of this machine's Debian
// release, so the programs of all architectures are built against the same release of Ceph and of the C library.
func (b baseBuilder) cephLibraries(ctx context.Context) (string, error) {
	b.suite, b.snapshot, b.packages = b.host, "", []string{"libcephfs-dev", "librados-dev", "librbd-dev"}
	dir, err := filepath.Abs(filepath.Join(b.cache, "libraries-"+b.suite+"-"+b.arch))
	if err != nil {
		return "", fmt.Errorf("find the image cache: %w", err)
	}
	unlock, err := lock(dir + ".lock")
	if err != nil {
		return "", err
	}
	defer unlock()
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	root, err := os.MkdirTemp(b.cache, "root-")
	if err != nil {
		return "", fmt.Errorf("create directory of Ceph's libraries: %w", err)
	}
	defer os.RemoveAll(root)
	if err := b.bootstrap(ctx, root, "extract"); err != nil {
		return "", err
	}
	if err := os.Rename(root, dir); err != nil {
		return "", fmt.Errorf("store Ceph's libraries: %w", err)
	}
	return dir, nil
}

// crossCompile builds the programs for the architecture into bin. It must run in the root of the repository.
func (b baseBuilder) crossCompile(ctx context.Context, bin, version string) error {
	root, err := b.cephLibraries(ctx)
	if err != nil {
		return err
	}
	triplet := architectures[b.arch].triplet
	libraries := filepath.Join(root, "usr/lib", triplet)
	indirect := strings.Join([]string{libraries, filepath.Join(libraries, "ceph"), filepath.Join(root, "lib", triplet)}, ":")
	args := []string{"build", "BIN=" + bin}
	if version != "" {
		args = append(args, "VERSION="+version)
	}
	b.log.Info("compiling the programs", "architecture", b.arch)
	_, err = b.runner.Run(ctx, command.Cmd{Name: "make", Args: args, Env: []string{
		"GOARCH=" + b.arch, "CGO_ENABLED=1", "CC=" + triplet + "-gcc",
		"CGO_CPPFLAGS=-I" + filepath.Join(root, "usr/include"),
		"CGO_LDFLAGS=-L" + libraries + " -Wl,-rpath-link," + indirect,
	}})
	if err != nil {
		return fmt.Errorf("compile the programs for %s (`tests/deps.sh cross` installs the compiler): %w", b.arch, err)
	}
	return nil
}
