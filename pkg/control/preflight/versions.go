package preflight

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// CheckCeph rejects a Ceph version that Holdfast does not support. It returns a note if the version is newer than all versions that
// Holdfast was tested with.
func CheckCeph(installed config.Version) (note string, err error) {
	switch {
	case installed.Major < config.OldestRelease:
		return "", fault.New(fault.Precondition,
			"Ceph %s is installed, but Holdfast supports Ceph %d to %d: install a newer release, such as the one in Debian 12 or later",
			installed, config.OldestRelease, config.NewestRelease)
	case installed.Major > config.NewestRelease:
		return fmt.Sprintf("Ceph %s is newer than the releases that Holdfast was tested with (%d to %d)",
			installed, config.OldestRelease, config.NewestRelease), nil
	}
	return "", nil
}

// library matches the version of librados2 in dpkg's status file.
var library = regexp.MustCompile(`(?m)^Package: librados2\nStatus: install ok installed\n(?:.+\n)*?Version: (?:\d+:)?(\d+)\.(\d+)\.(\d+)`)

// libraryVersion reads the version of librados2 from dpkg's status file, which has a paragraph for each package. ok is false if the package
// is not listed.
func libraryVersion(status []byte) (v config.Version, ok bool) {
	m := library.FindSubmatch(status)
	if m == nil {
		return v, false
	}
	for i, field := range []*int{&v.Major, &v.Minor, &v.Patch} {
		*field, _ = strconv.Atoi(string(m[i+1])) // cannot fail: the pattern matches only digits
	}
	return v, true
}

func readLibraryVersion(root string) (config.Version, bool) {
	status, err := os.ReadFile(filepath.Join(root, "var/lib/dpkg/status"))
	if err != nil {
		return config.Version{}, false
	}
	return libraryVersion(status)
}

// judgeVersions evaluates the versions of the programs that this process would run. In a container, these are the programs in its image.
func judgeVersions(holdfast string, programs, libraries *config.Version, kubernetes bool) Finding {
	const check = "versions"
	if programs == nil && kubernetes {
		return Finding{check, OK, fmt.Sprintf("Holdfast %s; pods include their own Ceph", holdfast), ""}
	}
	if programs == nil {
		return Finding{check, Warning, fmt.Sprintf("Holdfast %s; Ceph is not installed", holdfast), "see the check \"packages\""}
	}
	found := fmt.Sprintf("Holdfast %s, Ceph %s", holdfast, programs)
	if libraries != nil && *libraries != *programs {
		found += fmt.Sprintf(", its libraries %s", libraries)
	}
	note, err := CheckCeph(*programs)
	switch {
	case err != nil:
		return Finding{check, Blocker, found, fmt.Sprintf("install Ceph %d to %d", config.OldestRelease, config.NewestRelease)}
	case libraries != nil && *libraries != *programs:
		return Finding{check, Warning, found, "install the same version of Ceph's programs and libraries"}
	case note != "":
		return Finding{
			check, Warning, found, fmt.Sprintf("Holdfast is tested with Ceph %d to %d: test this version before you store important data",
				config.OldestRelease, config.NewestRelease),
		}
	}
	return Finding{check, OK, found, ""}
}
