// Package deb tests the ways to install Holdfast: the Debian package and `go install`.
package deb

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/loop"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// repository is the directory with the Makefile.
func repository(t *testing.T) string {
	t.Helper()
	here, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	return here
}

// pack builds the package from the programs in bin/ and returns its path.
func pack(t *testing.T, version string) string {
	t.Helper()
	dir := t.TempDir()
	must(t, repository(t), nil, "deploy/debian/build.sh", version, dir)
	files, err := filepath.Glob(filepath.Join(dir, "holdfast_"+version+"_*.deb"))
	if err != nil || len(files) != 1 {
		t.Fatal(files, err)
	}
	return files[0]
}

// newSystem creates a Debian system with the package, and returns its root directory.
func newSystem(t *testing.T, suite, deb string) string {
	t.Helper()
	dir := scratch.Dir(t, "debian")
	root := filepath.Join(dir, "root")
	t.Cleanup(func() {
		_ = exec.Command("chattr", "-i", filepath.Join(root, "mnt", "data")).Run() // a failed run leaves the mount point immutable
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	must(t, "", nil, "./system.sh", "make", suite, deb, root)
	return root
}

func TestThePackageHasBothProgramsAndWhatBelongsToThem(t *testing.T) {
	deb := pack(t, "1.0")
	files := must(t, "", nil, "dpkg-deb", "--contents", deb)
	for _, name := range []string{
		"/usr/bin/holdfast", "/usr/bin/holdfastd", "/usr/bin/kubectl-holdfast -> holdfast", "/usr/share/man/man8/holdfastd.8.gz",
		"/usr/share/man/man1/holdfast-volume.1.gz",
		"/usr/lib/systemd/system/holdfast.service", "/usr/lib/systemd/system/holdfast-agent.service",
		"/usr/lib/systemd/system/holdfast-watchdog.service",
		"/usr/share/holdfast/monitoring/alerts.yaml", "/usr/share/holdfast/monitoring/board-disks.json",
		"/usr/share/bash-completion/completions/holdfast", "/usr/share/doc/holdfast/THIRD-PARTY-LICENSES.txt",
	} {
		if !strings.Contains(files+"\n", " ."+name+"\n") {
			t.Errorf("%s is missing", name)
		}
	}
	for _, unit := range []string{"holdfast", "holdfast-agent", "holdfast-watchdog"} {
		text := must(t, "", nil, "sh", "-c", `dpkg-deb --fsys-tarfile "$0" | tar -xO "./usr/lib/systemd/system/$1.service"`, deb, unit)
		if strings.Contains(text, "/usr/local") || !strings.Contains(text, "/usr/bin/holdfast") {
			t.Errorf("%s.service starts other programs:\n%s", unit, text)
		}
	}
	depends := must(t, "", nil, "dpkg-deb", "--field", deb, "Depends")
	for _, name := range []string{"librados2 (", "librbd1 ("} {
		if !strings.Contains(depends, name) {
			t.Errorf("apt would not install %s: %s", name, depends)
		}
	}
	// A package that is added to the image needs a decision in deploy/debian/build.sh, because every machine installs a dependency.
	const programs = "ceph-common ceph-mds ceph-mgr ceph-mon ceph-osd radosgw ceph-fuse fuse3 qemu-utils qemu-block-extra " +
		"qemu-system-common cryptsetup-bin e2fsprogs kmod mount util-linux xfsprogs iproute2 procps ca-certificates"
	isLibrary := func(name string) bool { return strings.HasPrefix(name, "lib") }
	names := slices.DeleteFunc(strings.Split(strings.TrimSpace(depends), ", "), isLibrary)
	if got := strings.Join(names, " "); got != programs {
		t.Errorf("the package depends on\n%s\ninstead of\n%s", got, programs)
	}
	installed := must(t, "", nil, "dpkg-deb", "--field", deb, "Depends", "Recommends")
	suggested := must(t, "", nil, "dpkg-deb", "--field", deb, "Suggests")
	for _, server := range []string{"samba", "nfs-ganesha", "rpcbind", "wsdd"} {
		if strings.Contains(installed, server) || !strings.Contains(suggested, server) {
			t.Errorf("%s must only be suggested, because its installation starts a server:\n%s\nSuggests: %s", server, installed, suggested)
		}
	}
}

func TestHoldfastdNeedsNoHeadersOfCephWithoutBuildTags(t *testing.T) {
	packages := must(t, repository(t), []string{"GOFLAGS=-buildvcs=false"}, "go", "list", "-deps", "-f",
		"{{if .CgoFiles}}{{.ImportPath}}{{end}}", "./cmd/holdfastd")
	if strings.Contains(packages, "ceph/go-ceph") {
		t.Errorf("it imports packages of go-ceph that need headers: %s", packages)
	}
}

// TestTheInstalledPackageRunsAClusterAndKeepsItsMountsThroughAnUpgrade uses two fresh Debian systems, with and without systemd, that
// contain only what apt installs for the package. The scenario is in life.sh.
func TestTheInstalledPackageRunsAClusterAndKeepsItsMountsThroughAnUpgrade(t *testing.T) {
	tier.Long(t)
	older, newer := pack(t, "1.0"), pack(t, "1.1")
	for suite, start := range map[string]string{"bookworm": "boot", "trixie": "run"} {
		t.Run(suite, func(t *testing.T) {
			root := newSystem(t, suite, older)
			must(t, "", nil, "cp", newer, filepath.Join(root, "newer.deb"))
			t.Log(must(t, "", nil, "./system.sh", start, root, "life.sh"))
		})
	}
}

// TestARebootChangesNothing boots a Debian with the package three times. The first boot ends with a shutdown and the second with a power
// loss. The scenario is in reboot.sh.
func TestARebootChangesNothing(t *testing.T) {
	root := newSystem(t, "bookworm", pack(t, "1.0"))
	device, _ := loop.Disk(t, 6<<30)
	if err := os.WriteFile(filepath.Join(root, "disk"), []byte(device), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		t.Log(must(t, "", nil, "./system.sh", "boot", root, "reboot.sh"))
	}
}

func TestSharesReplaceDebiansServersAlsoAfterAReboot(t *testing.T) {
	root := newSystem(t, "bookworm", pack(t, "1.0"))
	must(t, "", nil, "./system.sh", "run", root, "/usr/bin/env", "sh", "-ec", "apt-get update --quiet; apt-get install --yes --quiet "+
		"--no-install-recommends samba samba-vfs-modules libnss-wrapper wsdd nfs-ganesha-ceph nfs-ganesha-rados-grace")
	for range 2 { // the servers use fixed ports
		t.Log(must(t, "", nil, "unshare", "--net", "./system.sh", "boot", root, "shares.sh"))
	}
}
