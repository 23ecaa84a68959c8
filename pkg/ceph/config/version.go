package config

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Version is a version of Ceph. The major number is the release: 16 is Pacific, 18 Reef, 20 Tentacle.
type Version struct{ Major, Minor, Patch int }

func (v Version) String() string { return fmt.Sprintf("%d.%d.%d", v.Major, v.Minor, v.Patch) }

// Compare returns a negative number if this version is older than the other, zero if both are equal, and otherwise a positive number.
func (v Version) Compare(other Version) int {
	return cmp.Or(cmp.Compare(v.Major, other.Major), cmp.Compare(v.Minor, other.Minor), cmp.Compare(v.Patch, other.Patch))
}

// releases holds Ceph's names for the supported releases, as `ceph osd require-osd-release` takes them.
var releases = map[int]string{16: "pacific", 17: "quincy", 18: "reef", 19: "squid", 20: "tentacle"}

// These constants define the range of supported Ceph releases, and how many releases one upgrade may span. A monitor exits if the cluster
// is more than UpgradeReach releases behind the monitor's own release.
const (
	OldestRelease = 16
	NewestRelease = 20
	UpgradeReach  = 2
)

// IsBeyondReachOf reports whether this version is too new for a direct upgrade from a release. A release of 0 is unknown.
func (v Version) IsBeyondReachOf(release int) bool {
	return release > 0 && v.Major-release > UpgradeReach
}

// WhyNotAfter returns why this version must not run in a cluster, or "" if it may. The arguments are the oldest and the newest release that
// the cluster's daemons have run, or 0 if unknown.
func (v Version) WhyNotAfter(oldest, newest int) string {
	switch {
	case v.Major < newest:
		return fmt.Sprintf("the cluster has run Ceph %d and cannot be downgraded to %s: use an image with Ceph %d", newest, v, newest)
	case v.IsBeyondReachOf(oldest):
		return fmt.Sprintf("cannot upgrade to Ceph %s directly from Ceph %d: first complete an upgrade to Ceph %d",
			v, oldest, oldest+UpgradeReach)
	}
	return ""
}

// Release returns Ceph's name for a release, or "" if Holdfast does not know the release.
func Release(major int) string { return releases[major] }

// ReleaseNumber returns the major version of the named release, or 0 if Holdfast does not know the release.
func ReleaseNumber(name string) int {
	for major, known := range releases {
		if known == name {
			return major
		}
	}
	return 0
}

var versionText = regexp.MustCompile(`\bceph version (\d{1,4})\.(\d{1,4})\.(\d{1,4})`)

// ParseVersion parses the version text of Ceph's programs and daemons: "ceph version 18.2.7 (...) reef (stable)".
func ParseVersion(text string) (Version, error) {
	m := versionText.FindStringSubmatch(text)
	if m == nil {
		return Version{}, fault.New(fault.Invalid, "%.80q does not contain a Ceph version", text)
	}
	var v Version
	for i, field := range []*int{&v.Major, &v.Minor, &v.Patch} {
		*field, _ = strconv.Atoi(m[i+1]) // the pattern only matches digits
	}
	return v, nil
}

// Installed returns the version of the monitor's program. All Ceph packages on a machine have the same version.
func Installed(ctx context.Context, runner command.Runner) (Version, error) {
	result, err := runner.Run(ctx, command.Cmd{Name: Mon.program(), Args: []string{"--version"}})
	if err != nil {
		return Version{}, fmt.Errorf("read the version of Ceph: %w", err)
	}
	return ParseVersion(string(result.Stdout))
}
