package disk

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Match selects disks by their properties, never by a device name.
type Match struct {
	smallest, largest storage.Bytes
	patterns          map[string]string // lower-case path.Match patterns, by key
	rotational        *bool
	Count             int // the number of disks to select; 0 selects all matches
}

// matchKeys are the properties that patterns are compared with.
var matchKeys = map[string]func(storage.Disk) []string{
	"model":  func(d storage.Disk) []string { return []string{d.Model} },
	"vendor": func(d storage.Disk) []string { return []string{d.Vendor} },
	"serial": func(d storage.Disk) []string { return []string{d.Serial} },
	"wwn":    func(d storage.Disk) []string { return []string{d.WWN} },
	"id":     func(d storage.Disk) []string { return []string{string(d.ID)} },
	"by-id":  func(d storage.Disk) []string { return d.ByID },
	"bus":    func(d storage.Disk) []string { return []string{d.Bus} },
}

const matchHelp = "expected one of size=4TB..10TB, model=, vendor=, serial=, wwn=, id=, by-id=, bus=, rotational=true|false or count=N"

// ParseMatch parses "size=4TB..10TB,model=WDC*,rotational=false,count=2". Matching ignores case, and '*' and '?' are wildcards. A single
// size matches with a tolerance of two percent, because disks of the same nominal size differ slightly.
func ParseMatch(text string) (Match, error) {
	m := Match{patterns: map[string]string{}}
	seen := map[string]bool{}
	for term := range strings.SplitSeq(text, ",") {
		key, value, ok := strings.Cut(term, "=")
		key, value = strings.ToLower(strings.TrimSpace(key)), strings.TrimSpace(value)
		switch {
		case !ok || value == "":
			return m, fault.New(fault.Invalid, "%q is not a selector: %s", term, matchHelp)
		case seen[key]:
			return m, fault.New(fault.Invalid, "%s= occurs twice", key)
		}
		seen[key] = true
		if err := m.set(key, value); err != nil {
			return m, err
		}
	}
	return m, nil
}

func (m *Match) set(key, value string) (err error) {
	switch key {
	case "size":
		m.smallest, m.largest, err = parseSizes(value)
		return err
	case "rotational":
		is, err := strconv.ParseBool(value)
		if err != nil {
			return fault.New(fault.Invalid, "rotational=%s: want true or false", value)
		}
		m.rotational = &is
		return nil
	case "count":
		if m.Count, err = strconv.Atoi(value); err != nil || m.Count < 1 {
			return fault.New(fault.Invalid, "invalid selector count=%s: expected a number of at least 1", value)
		}
		return nil
	case "name", "dev", "device", "path":
		return fault.New(fault.Invalid,
			"%s=%s: device names can change after a reboot; select the disk by its properties: %s", key, value, matchHelp)
	}
	if matchKeys[key] == nil {
		return fault.New(fault.Invalid, "%q is not a property of a disk: %s", key, matchHelp)
	}
	value = strings.TrimPrefix(value, "/dev/disk/by-id/")
	if strings.HasPrefix(value, "/dev/") {
		return fault.New(fault.Invalid, "%s=%s: device names can change after a reboot; use a name from /dev/disk/by-id",
			key, value)
	}
	value = strings.ToLower(value)
	if _, err := path.Match(value, ""); err != nil {
		return fault.New(fault.Invalid, "%s=%s: %w", key, value, err)
	}
	m.patterns[key] = value
	return nil
}

// parseSizes reads "4TB..10TB", "4TB..", "..10TB" or "4TB".
func parseSizes(text string) (smallest, largest storage.Bytes, err error) {
	low, high, isRange := strings.Cut(text, "..")
	largest = 1<<63 - 1
	if low != "" {
		if smallest, err = storage.ParseBytes(low); err != nil {
			return 0, 0, fault.New(fault.Invalid, "size=%s: %w", text, err)
		}
	}
	if high != "" {
		if largest, err = storage.ParseBytes(high); err != nil {
			return 0, 0, fault.New(fault.Invalid, "size=%s: %w", text, err)
		}
	}
	switch {
	case !isRange:
		return smallest - smallest/50, smallest + smallest/50, nil
	case low == "" && high == "":
		return 0, 0, fault.New(fault.Invalid, "size=%s: a range needs at least one limit", text)
	case smallest > largest:
		return 0, 0, fault.New(fault.Invalid, "size=%s: the lower limit is above the upper limit", text)
	}
	return smallest, largest, nil
}

// explicit reports whether the selection names a disk, or a bus, without a wildcard.
func (m Match) explicit() bool {
	return slices.ContainsFunc([]string{"serial", "wwn", "id", "by-id", "bus"}, func(key string) bool {
		return m.patterns[key] != "" && !strings.ContainsAny(m.patterns[key], "*?[")
	})
}

// Fits reports whether the disk matches, whether or not it is free. A disk on a storage network only matches an explicit selection. A
// partition or a logical volume never matches.
func (m Match) Fits(d storage.Disk) bool {
	if d.ID.OfPart() || slices.Contains(networkBuses, d.Bus) && !m.explicit() {
		return false
	}
	if m.largest > 0 && (d.Size < m.smallest || d.Size > m.largest) || m.rotational != nil && d.Rotational != *m.rotational {
		return false
	}
	for key, pattern := range m.patterns {
		if !slices.ContainsFunc(matchKeys[key](d), func(value string) bool {
			ok, _ := path.Match(pattern, strings.ToLower(value))
			return ok
		}) {
			return false
		}
	}
	return true
}

// Selection lists the disks that a Match selects.
type Selection struct {
	Selected []storage.Disk `json:"selected"`
	Refused  []storage.Disk `json:"refused,omitempty"` // disks that match but are not free
}

// Select picks the free disks that match, except for those that are identified by a bay.
// It orders them by size, smallest first, and then by identity, so that the selection does not
// depend on device names. If Count is set and fewer disks are available, Select returns an error.
func (m Match) Select(disks []storage.Disk) (Selection, error) {
	s := Selection{Selected: []storage.Disk{}}
	for _, d := range disks {
		switch {
		case !m.Fits(d), IsByBay(d.ID):
		case d.Free():
			s.Selected = append(s.Selected, d)
		default:
			s.Refused = append(s.Refused, d)
		}
	}
	slices.SortFunc(s.Selected, func(a, b storage.Disk) int {
		return cmp.Or(cmp.Compare(a.Size, b.Size), cmp.Compare(a.ID, b.ID))
	})
	if len(s.Selected) < m.Count {
		return s, fault.New(fault.Precondition, "%d free disks match, but %d are requested; %d other matching disks are not free",
			len(s.Selected), m.Count, len(s.Refused))
	}
	if m.Count > 0 {
		s.Selected = s.Selected[:m.Count]
	}
	return s, nil
}
