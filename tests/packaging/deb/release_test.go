package deb

import (
	"debug/buildinfo"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/helm"
	"github.com/holdfast-storage/holdfast/tests/harness/manual"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

const (
	version         = "v0.1.0-rc.1"
	imageRepository = "registry.example.org/storage/holdfast"
	tutorial        = "docs/tutorials/one-machine.md"
)

func TestMakeReleaseRefusesBadArgumentsBeforeItBuilds(t *testing.T) {
	dist := t.TempDir()
	must(t, dist, nil, "mkdir", "v1.0.0")
	for args, want := range map[string]string{
		"VERSION=0.1.0": "VERSION=v0.1.0", "VERSION=v0.1.0-3-gabcdef": "VERSION=v0.1.0", "VERSION=v1.0.0": "exists",
		"VERSION=v0.1.0 REPOSITORY=example.org/holdfast:latest": "HOST/PATH", "VERSION=v0.1.0 CEPH=18": "CEPH",
	} {
		out, err := output(t, repository(t), nil, "make", append(strings.Fields(args), "release", "DIST="+dist)...)
		if left, _ := os.ReadDir(dist); err == nil || !strings.Contains(out, want) || len(left) != 1 {
			t.Errorf("%s: %v, left %v\n%s", args, err, left, out)
		}
	}
}

// TestRelease uses only the files that a user would download.
func TestRelease(t *testing.T) {
	tier.Long(t)
	dist := t.TempDir()
	t.Log(must(t, repository(t), nil, "make", "release", "VERSION="+version, "REPOSITORY="+imageRepository, "DIST="+dist))
	files := filepath.Join(dist, version)
	t.Run("the files name the version, and have checksums and licenses", func(t *testing.T) { checkFiles(t, files) })
	t.Run("a new Debian system follows the tutorial", func(t *testing.T) { followTutorial(t, files) })
}

func checkFiles(t *testing.T, files string) {
	work := t.TempDir()
	must(t, work, []string{"HELM=" + helm.Program(t, repository(t))},
		filepath.Join(repository(t), "tests/packaging/deb/release.sh"), files, version, imageRepository)
	licenses := strings.Join(strings.Fields(must(t, files, nil, "cat", "THIRD-PARTY-LICENSES.txt")), " ")
	programs := strings.Fields(must(t, work, nil, "find", ".", "-type", "f", "-name", "holdfast*", "-size", "+5M"))
	if want := 2 + 5 + 2*3; len(programs) != want { // the package, the archives, and the images
		t.Errorf("want %d programs: %v", want, programs)
	}
	for _, program := range programs {
		must(t, work, nil, "grep", "-qF", version, program)
		info, err := buildinfo.ReadFile(filepath.Join(work, program))
		if err != nil || len(info.Deps) == 0 {
			t.Fatalf("%s names no modules: %v", program, err)
		}
		for _, m := range info.Deps {
			if !strings.Contains(licenses, " "+m.Path+" "+m.Version+" ") {
				t.Errorf("%s contains %s %s, which the licenses omit", program, m.Path, m.Version)
			}
		}
	}
}

// followTutorial runs all shell blocks of the page, and reboots where the page does.
func followTutorial(t *testing.T, files string) {
	dir := scratch.Dir(t, "debian")
	root := filepath.Join(dir, "root")
	t.Cleanup(func() {
		_ = exec.Command("chattr", "-R", "-i", filepath.Join(root, "mnt")).Run() // a failed run leaves the mount point immutable
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	install := manual.Script(t, tutorial, "Install", "apt ")
	// apt installs no recommended packages here: their services would act on this machine's clock and disks.
	must(t, "", []string{"FILES=" + files, "INSTALL=" + install}, "../../debian-root.sh", "bookworm", root, "--variant=minbase",
		"--include=systemd-sysv", `--aptopt=APT::Get::Assume-Yes "true"`, `--aptopt=APT::Install-Recommends "false"`,
		`--customize-hook=cp "$FILES"/*.deb "$1" && chroot "$1" sh -ec "$INSTALL"`)
	script := "holdfast version | grep -F " + version + "\n"
	blocks, _ := manual.Read(t, tutorial)
	for _, b := range blocks {
		if b.Language == "sh" && b.Text != install {
			script += strings.ReplaceAll(b.Text, "holdfast down --wipe",
				`echo /var/lib/holdfast | script -qec "holdfast down --wipe" /screen; grep -F "target password" /screen`)
		}
	}
	boots := strings.Split(script+"test ! -e /var/lib/holdfast/cluster.json\n", "\nreboot\n")
	if len(boots) != 2 {
		t.Fatalf("want one reboot in\n%s", script)
	}
	for _, commands := range boots {
		file := filepath.Join(dir, "script")
		if err := os.WriteFile(file, []byte("#!/bin/bash\nset -euxo pipefail\n"+commands), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Log(must(t, "", nil, "unshare", "--net", "./system.sh", "boot", root, file))
	}
}
