package disk

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Wanted holds the configured disk selectors, which also apply to disks that are attached later.
type Wanted struct {
	matches []Match
	names   []string
	paths   []*regexp.Regexp
}

// ParseWanted parses the selectors in matches as ParseMatch does, and interprets names as Named does. An empty selector selects nothing.
func ParseWanted(matches, names []string) (Wanted, error) {
	w := Wanted{names: names}
	for _, text := range matches {
		if text == "" {
			continue
		}
		match, err := ParseMatch(text)
		if err != nil {
			return w, err
		}
		if match.Count > 0 {
			return w, fault.New(fault.Invalid, "the selector count= is only supported in plans; automatic OSD creation uses all matching disks")
		}
		w.matches = append(w.matches, match)
	}
	for _, name := range names {
		if strings.HasPrefix(name, "/dev/") && !strings.HasPrefix(name, ByID) && !strings.HasPrefix(name, ByPath) && !IsPartPath(name) {
			return w, fault.New(fault.Invalid,
				"the device name %s may refer to another disk after the next boot: use a persistent name from %s or %s", name, ByID, ByPath)
		}
	}
	return w, nil
}

// Named returns the disks that are selected by name. A missing disk is no error, because it may be attached later. An ambiguous name
// selects nothing and is an error.
func (w Wanted) Named(disks []storage.Disk) (map[storage.DiskID]bool, error) {
	ids := map[storage.DiskID]bool{}
	var errs []error
	for _, name := range w.names {
		d, err := Named(disks, name)
		if err == nil {
			ids[d.ID] = ids[d.ID] || !ignoredEarlier(d, name)
		} else if !errors.Is(err, fault.NotFound) {
			errs = append(errs, err)
		}
	}
	return ids, errors.Join(errs...)
}

// ignoredEarlier reports whether earlier versions of Holdfast accepted this disk name in the configuration but ignored it. Such a name is
// still not enough to select the disk, so that an upgrade never overwrites a disk that the older version left alone.
func ignoredEarlier(d storage.Disk, name string) bool {
	if d.ID.OfPart() {
		return hasAlias(d, name) && !slices.Contains(d.Aliases, name)
	}
	link, isLink := strings.CutPrefix(name, ByID)
	return IsByPlace(d.ID) && isLink && slices.Contains(d.ByID, link)
}

// WithPaths also selects the disks that have a link in /dev/disk/by-id or /dev/disk/by-path whose full path matches one of the regular
// expressions. The expressions are not anchored.
func (w Wanted) WithPaths(expressions []string) (Wanted, error) {
	for _, text := range expressions {
		if text == "" { // an empty expression would match every disk
			return w, fault.New(fault.Invalid, "the regular expression for disk paths is empty")
		}
		pattern, err := regexp.Compile(text)
		if err != nil {
			return w, fault.New(fault.Invalid, "%q is not a regular expression: %w", text, err)
		}
		w.paths = append(slices.Clip(w.paths), pattern)
	}
	return w, nil
}

// Fits reports whether a disk is selected by its properties or its paths. It returns false for a disk that has neither a WWN nor a serial
// number. A disk on a storage network cannot be selected by its path.
func (w Wanted) Fits(d storage.Disk) bool {
	return !IsByPlace(d.ID) && (w.matchesProperties(d) || w.matchesPath(d) && !slices.Contains(networkBuses, d.Bus))
}

// NeedsApproval reports whether a disk matches the selection but may only be used once the user also names it by its ID or its port.
func (w Wanted) NeedsApproval(d storage.Disk) bool {
	ignored := slices.ContainsFunc(w.names, func(name string) bool { return ignoredEarlier(d, name) })
	return !w.Fits(d) && (w.matchesProperties(d) || w.matchesPath(d) || ignored)
}

func (w Wanted) matchesProperties(d storage.Disk) bool {
	return slices.ContainsFunc(w.matches, func(m Match) bool { return m.Fits(d) })
}

func (w Wanted) matchesPath(d storage.Disk) bool {
	return !d.ID.OfPart() && slices.ContainsFunc(w.paths, func(pattern *regexp.Regexp) bool {
		return slices.ContainsFunc(d.ByID, func(link string) bool { return pattern.MatchString(ByID + link) }) ||
			slices.ContainsFunc(d.ByPath, func(link string) bool { return pattern.MatchString(ByPath + link) })
	})
}
