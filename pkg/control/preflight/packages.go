package preflight

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// csiPrograms are the programs that the CSI services need, each with its Debian package.
var csiPrograms = [...][2]string{
	{"ceph-fuse", "ceph-fuse"},
	{"qemu-storage-daemon", "qemu-system-common"},
	{qemuRBD, "qemu-block-extra"},
	{"mkfs.xfs", "xfsprogs"},
	{"mkfs.ext4", "e2fsprogs"},
}

// qemuRBD is the plug-in that lets qemu-storage-daemon use RBD. It is a file pattern, not a program name.
const qemuRBD = "/usr/lib/*/qemu/block-rbd.so"

// MissingPackages returns the Debian packages that a cluster on this machine needs and that are not installed. It calls the given function
// to check whether a program exists. If csi is true, the packages for mounting volumes are included.
func MissingPackages(has func(program string) bool, csi bool) []string {
	var missing []string
	for program, pkg := range config.Programs() {
		if !has(program) {
			missing = append(missing, pkg)
		}
	}
	if csi {
		missing = append(missing, missingForVolumes(has)...)
	}
	slices.Sort(missing)
	return slices.Compact(missing)
}

// installCommand returns a single command that installs all the given packages.
func installCommand(packages []string) string {
	return "apt-get install -y --no-install-recommends " + strings.Join(packages, " ")
}

// CheckPackages returns an error with one command that installs all missing packages.
func CheckPackages(csi bool) error {
	return checkInstalled(MissingPackages(Has("/"), csi))
}

// CheckClientPackages is like CheckPackages for a machine that only mounts volumes.
func CheckClientPackages() error { return checkInstalled(missingForVolumes(Has("/"))) }

func missingForVolumes(has func(program string) bool) (missing []string) {
	for _, p := range csiPrograms {
		if !has(p[0]) {
			missing = append(missing, p[1])
		}
	}
	return missing
}

func checkInstalled(missing []string) error {
	if len(missing) > 0 {
		return fault.New(fault.Precondition, "required programs are missing: install them with\n  %s", installCommand(missing))
	}
	return nil
}

// CheckGateway returns an error if the programs of the S3 gateway are missing.
func CheckGateway() error {
	has := Has("/")
	if has("radosgw") && has("radosgw-admin") {
		return nil
	}
	return fault.New(fault.Precondition, "programs that the S3 gateway needs are missing: install them with\n  %s",
		installCommand([]string{"radosgw"}))
}

// Has returns a function that reports whether a program, or a file that matches a pattern, exists below root. It also searches sbin, which
// is missing from root's PATH after a plain `su` (as opposed to `su -`).
func Has(root string) func(program string) bool {
	dirs := append(filepath.SplitList(os.Getenv("PATH")), "/usr/sbin", "/sbin")
	return func(program string) bool {
		if strings.Contains(program, "*") {
			found, err := filepath.Glob(filepath.Join(root, program))
			return err == nil && len(found) > 0
		}
		return slices.ContainsFunc(dirs, func(dir string) bool {
			_, err := exec.LookPath(filepath.Join(root, dir, program))
			return err == nil
		})
	}
}

func judgePackages(missing []string, kubernetes bool) Finding {
	const check = "packages"
	switch {
	case len(missing) == 0:
		return Finding{check, OK, "all packages that `holdfast up` needs are installed", ""}
	case kubernetes:
		return Finding{check, OK, "pods need no host packages; some packages for `holdfast up` are missing", ""}
	}
	return Finding{
		check, Warning, fmt.Sprintf("%d packages that `holdfast up` needs are missing; pods do not need them",
			len(missing)), installCommand(missing),
	}
}
