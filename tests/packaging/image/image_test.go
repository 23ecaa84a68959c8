// Package image tests the container images as a user gets them: `make image-index` writes them, and skopeo reads them.
package image

import (
	"context"
	"debug/elf"
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

const (
	version       = "v0.0.0-test"
	scriptTimeout = 15 * time.Minute
)

// must runs a program and returns what it prints.
func must(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
	return string(out)
}

func TestTheIndexHasAWorkingImageForEachArchitecture(t *testing.T) {
	tier.Long(t)
	must(t, "make", "-C", "../../..", "image-index", "VERSION="+version, "BIN="+t.TempDir())
	const index = "oci-archive:../../../.work/holdfast-index.tar:"
	if must(t, "skopeo", "inspect", "--raw", index+"dev") != must(t, "skopeo", "inspect", "--raw", index+version) {
		t.Error("the tag dev and the version's tag refer to different indexes")
	}
	for arch, machine := range map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64} {
		t.Run(arch, func(t *testing.T) {
			root := unpack(t, index+version, arch)
			t.Run("each program is of this architecture and has its libraries", func(t *testing.T) { checkFiles(t, root, machine) })
			t.Run("the programs start", func(t *testing.T) { inImage(t, root, "programs.sh", version) })
			if arch == runtime.GOARCH { // qemu-user lacks the asynchronous I/O that OSDs need
				t.Run("a cluster runs with the manager's modules and a gateway", func(t *testing.T) { inImage(t, root, "cluster.sh") })
			}
		})
	}
}

// unpack extracts the image for an architecture into a new directory. skopeo verifies the digests.
func unpack(t *testing.T, index, arch string) (root string) {
	t.Helper()
	blobs, root := t.TempDir(), t.TempDir()
	must(t, "skopeo", "--override-arch", arch, "copy", "--quiet", index, "dir:"+blobs)
	var manifest struct{ Layers []struct{ Digest string } }
	if err := json.Unmarshal([]byte(must(t, "skopeo", "inspect", "--raw", "dir:"+blobs)), &manifest); err != nil {
		t.Fatal(err)
	}
	for _, layer := range manifest.Layers {
		file := filepath.Join(blobs, strings.TrimPrefix(layer.Digest, "sha256:"))
		must(t, "tar", "--extract", "--preserve-permissions", "--numeric-owner", "--file", file, "--directory", root)
	}
	return root
}

// checkFiles checks all programs, libraries and plug-ins, including those that no test starts.
func checkFiles(t *testing.T, root string, machine elf.Machine) {
	present, neededBy := map[string]bool{}, map[string]string{}
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if _, err := os.Stat(path); err == nil { // not a dangling link
			present[entry.Name()] = true
		}
		if !entry.Type().IsRegular() {
			return nil
		}
		file, err := elf.Open(path)
		if err != nil {
			return nil // not a program
		}
		defer file.Close()
		if file.Machine != machine && file.Machine != elf.EM_BPF {
			t.Errorf("%s is for %s", path, file.Machine)
		}
		libraries, err := file.ImportedLibraries()
		for _, library := range libraries {
			neededBy[library] = path
		}
		return err
	})
	if err != nil || neededBy["librados.so.2"] == "" {
		t.Fatalf("found no program that links librados: %v", err)
	}
	for library, path := range neededBy {
		if !present[library] {
			t.Errorf("%s needs %s, which the image lacks", path, library)
		}
	}
}

// inImage runs a script of this directory in the image. The script has its own mounts, processes and network, which end with it.
func inImage(t *testing.T, root, script string, args ...string) {
	t.Helper()
	text, err := os.ReadFile(script)
	if err != nil {
		t.Fatal(err)
	}
	const enter = `mount --bind "$1" "$1" && mount --rbind /dev "$1/dev" && mount --rbind /sys "$1/sys" && mount -t proc proc "$1/proc" &&
		ip link set lo up && exec chroot "$@"`
	argv := []string{
		"--mount", "--net", "--pid", "--kill-child", "sh", "-c", enter, "-", root, "bash", "-euo", "pipefail", "-c", string(text), script,
	}
	ctx, cancel := context.WithTimeout(t.Context(), scriptTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "unshare", append(argv, args...)...)
	cmd.Env = []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin", "HOME=/root", "QEMU_CPU=cortex-a72"}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	t.Logf("%s", out)
}
