package observe

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

var versionPattern = regexp.MustCompile(`([1-9]\d*)\.(\d+)\.(\d+)`)

// versionsIn parses the output of Versions.String.
func versionsIn(text string) (list []config.Version) {
	for _, match := range versionPattern.FindAllStringSubmatch(text, -1) {
		number := func(i int) int { n, _ := strconv.Atoi(match[i]); return n }
		list = append(list, config.Version{Major: number(1), Minor: number(2), Patch: number(3)})
	}
	return list
}

// KeyTypeIn returns the newest key type that all versions in the text support, or 0 if the text contains no version.
func KeyTypeIn(text string) (kind config.KeyType) {
	for _, version := range versionsIn(text) {
		kind = min(cmp.Or(kind, version.KeyType()), version.KeyType())
	}
	return kind
}

// NewestIn returns the newest version in the text, or the zero value.
func NewestIn(text string) config.Version {
	return slices.MaxFunc(append(versionsIn(text), config.Version{}), config.Version.Compare)
}

// ReleasesIn returns the oldest and the newest release in the text, or zeros if the text contains no version.
func ReleasesIn(text string) (oldest, newest int) {
	for _, v := range versionsIn(text) {
		oldest, newest = min(cmp.Or(oldest, v.Major), v.Major), max(newest, v.Major)
	}
	return oldest, newest
}
