package backup

import (
	"path"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Options are the settings of a volume's backups in addition to their rule.
type Options struct {
	At retention.TimeOfDay `json:"at,omitempty"`
	// Exclude has patterns of path.Match, which also match themselves. One that starts with a slash starts at the volume's root, and the
	// others match at any depth.
	Exclude []string `json:"exclude,omitempty"`
	// BandwidthLimit is the most bytes that are sent to the target in a second, or 0.
	BandwidthLimit storage.Bytes `json:"bandwidth_limit,omitempty"`
}

// IsZero reports whether all options have their defaults.
func (o Options) IsZero() bool { return o.At == 0 && len(o.Exclude) == 0 && o.BandwidthLimit == 0 }

const (
	// The patterns are stored in a backup's tags, which are one argument of restic.
	maxPatterns      = 100
	maxPatternLength = 255
	// minBandwidth catches a limit without a unit.
	minBandwidth = 16 * storage.KiB
)

// Check returns fault.Invalid if the options are wrong, or do not suit the rule.
func (o Options) Check(rule retention.Rule) error {
	switch {
	case o.At != 0 && rule.Hourly > 0:
		return fault.New(fault.Invalid, "a rule with hourly backups has no time of day: remove one of the two")
	case o.BandwidthLimit != 0 && o.BandwidthLimit < minBandwidth:
		return fault.New(fault.Invalid, "the bandwidth limit must be at least %s a second", minBandwidth)
	case len(o.Exclude) > maxPatterns:
		return fault.New(fault.Invalid, "%d paths are excluded, but the limit is %d: use wildcards", len(o.Exclude), maxPatterns)
	}
	for _, pattern := range o.Exclude {
		if problem := problemOf(pattern); problem != "" {
			return fault.New(fault.Invalid, "the excluded path %q %s", pattern, problem)
		}
	}
	return nil
}

func problemOf(pattern string) string {
	parts := strings.Split(strings.Trim(pattern, "/"), "/")
	has := func(matches func(string) bool) bool { return slices.ContainsFunc(parts, matches) }
	switch {
	case len(pattern) > maxPatternLength:
		return "is too long"
	case !utf8.ValidString(pattern) || strings.ContainsFunc(pattern, unicode.IsControl):
		return "has a control character, or is not UTF-8: use ? for such a character"
	case strings.Trim(pattern, "/*") == "" && len(parts) == 1:
		return "would exclude all files"
	case has(func(part string) bool { return part == "" || part == "." || part == ".." }):
		return "must not contain //, . or ..: write /cache for a directory at the volume's root"
	case strings.Contains(pattern, "**"):
		return "must not contain **: a path without a slash at its start already matches at any depth"
	case strings.HasPrefix(pattern, "!"):
		return `starts with !, but exceptions are not supported: write \! for the character`
	case has(func(part string) bool { _, err := path.Match(part, ""); return err != nil }):
		return `has a [ without a ], or ends with \: write \[ for the character`
	}
	return ""
}

// patterns returns restic's patterns for a volume that is mounted at root.
func (o Options) patterns(root string) (list []string) {
	for _, pattern := range o.Exclude {
		start := restic.Literal(root)
		if pattern = strings.TrimRight(pattern, "/"); !strings.HasPrefix(pattern, "/") {
			start += "/**/"
		}
		list = append(list, slices.Compact([]string{start + pattern, start + restic.Literal(pattern)})...)
	}
	return list
}

// excludes reports whether a pattern matches this very path, which is relative to the volume's root. It agrees with restic's matching.
func (o Options) excludes(name string) bool {
	return slices.ContainsFunc(o.Exclude, func(pattern string) bool { return matchesPath(pattern, name) })
}

// ExcludesBelow reports whether a pattern matches a relative path, or one of its directories.
func (o Options) ExcludesBelow(name string) bool {
	for found := len(o.Exclude) > 0; found; name, _, found = strings.CutLast(name, "/") {
		if o.excludes(name) {
			return true
		}
	}
	return false
}

// matchesPath matches the last elements of a relative path, or all of them if the pattern starts with a slash.
func matchesPath(pattern, name string) bool {
	parts, elements := strings.Split(strings.Trim(pattern, "/"), "/"), strings.Split(name, "/")
	if !strings.HasPrefix(pattern, "/") {
		elements = elements[max(0, len(elements)-len(parts)):]
	}
	return slices.Equal(parts, elements) || slices.EqualFunc(parts, elements, func(part, element string) bool {
		matched, _ := path.Match(part, element) // a wrong pattern matches nothing
		return matched
	})
}
