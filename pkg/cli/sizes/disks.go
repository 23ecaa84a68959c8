package sizes

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// maxDisks is the greatest number of disks in a list.
const maxDisks = 1000

// The range of plausible disk sizes, which is used to decide what a comma in a number means.
const (
	smallestLikely storage.Bytes = 30e9
	largestLikely  storage.Bytes = 130e12
)

const separators = ",;+ \t\r\n"

// item matches the start of a list: a count, a number, a unit, and a count again. Only one of the counts may be given. A comma continues a
// number only after one to three digits, so that sizes in bytes can be listed.
var item = regexp.MustCompile(`(?i)^(?:([0-9]+)\s*[x×*]\s*)?([0-9]{1,3}(?:,[0-9]+)+(?:\.[0-9]+)?|[0-9]*\.?[0-9]+(?:e[0-9]+)?)` +
	`(?:\s*([kmgtp]i?b?|b))?(?:\s*[x×*]\s*([0-9]+))?(?:[,;+\s]+|$)`)

// Disks reads the sizes of disks: "4TB,8TB", "2x4TB 8TB", "4,000GB,8TB,". A size that lsblk prints for a common disk, such as "3.6T",
// stands for that disk's nominal size. The notes tell the user about every size that was not taken literally.
func Disks(text string) (list []storage.Bytes, notes []string, err error) {
	for rest := strings.TrimLeft(text, ", \t\r\n"); rest != ""; {
		m := item.FindStringSubmatch(rest)
		if m == nil || m[1] != "" && m[4] != "" {
			word := rest[:strings.IndexAny(rest[1:]+" ", separators)+1]
			return nil, nil, fault.New(fault.Invalid, "size %q is not a number with a unit such as 4TB, or a count and a size such as 2x4TB", word)
		}
		rest = rest[len(m[0]):]
		count, err := strconv.Atoi(cmp.Or(m[1], m[4], "1"))
		if err != nil || count < 1 || count > maxDisks-len(list) {
			return nil, nil, fault.New(fault.Invalid, "%q: a list must have 1 to %d disks", strings.Trim(m[0], separators), maxDisks)
		}
		size, note, err := disk(m[2], m[3])
		if err != nil {
			return nil, nil, err
		}
		list = append(list, slices.Repeat([]storage.Bytes{size}, count)...)
		if note != "" && !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
	}
	if len(list) == 0 {
		return nil, nil, fault.New(fault.Invalid, "no size is given: expected sizes such as 4TB,8TB")
	}
	return list, notes, nil
}

// disk reads the size of one disk.
func disk(number, unit string) (size storage.Bytes, note string, err error) {
	typed, text := number+unit, number+unit
	if strings.Contains(number, ",") {
		if text, err = withoutCommas(number, unit); err != nil {
			return 0, "", err
		}
		note = fmt.Sprintf("%s is taken as %s", typed, text)
	}
	if whole, rest, _ := strings.Cut(number, "."); len(rest) == 3 && !isLikely(text) && isLikely(whole+rest+unit) {
		note = fmt.Sprintf("the point in %s is taken as a decimal point; if it separates thousands, write %s", typed, whole+rest+unit)
	}
	sold, printed := soldAs(text)
	switch {
	case !printed:
		size, err = Parse(text)
		return size, note, err
	case !strings.Contains(text, "."):
		return 0, "", ambiguous(typed, []string{text + "B", compact(sold) + " (which lsblk prints as " + text + ")"})
	default:
		return sold, fmt.Sprintf("%s is taken as %s, because lsblk displays that disk size this way; if you mean decimal units, write %sB",
			typed, compact(sold), text), nil
	}
}

// withoutCommas removes the commas from a number in a list, after deciding what they mean. The commas may also separate several sizes, of
// which only the last has a unit.
func withoutCommas(number, unit string) (string, error) {
	single, parts := commaReadings(number, unit), strings.Split(number, ",")
	if unit == "" && !grouped.MatchString(number) {
		return "", fault.New(fault.Invalid, "the sizes %s have no unit and would mean bytes: add one to each, such as %sTB",
			number, strings.Join(parts, "TB,"))
	}
	all := slices.Clone(single)
	if unit != "" && !strings.Contains(number, ",0") {
		all = append(all, strings.Join(parts, unit+",")+unit)
	}
	likely := slices.DeleteFunc(slices.Clone(all), func(reading string) bool { return !isLikely(reading) })
	switch {
	case len(likely) == 1 && slices.Contains(single, likely[0]):
		return likely[0], nil
	case len(likely) > 1:
		return "", ambiguous(number+unit, likely)
	case len(all) > 1:
		return "", ambiguous(number+unit, all)
	case len(single) == 1:
		return single[0], nil
	default:
		return "", fault.New(fault.Invalid, "%s in %s has no unit: add one to each size, such as %s",
			parts[0], number+unit, strings.Join(parts, unit+",")+unit)
	}
}

// isLikely reports whether all the listed sizes are plausible disk sizes.
func isLikely(list string) bool {
	return !slices.ContainsFunc(strings.Split(list, ","), func(text string) bool {
		size, err := storage.ParseBytes(text)
		return err != nil || size < smallestLikely || size > largestLikely
	})
}

// soldGB lists the sizes in which disks are sold.
var soldGB = []int64{
	120, 128, 160, 240, 250, 256, 320, 480, 500, 512, 640, 750, 960, 1000, 1024, 1500, 1920, 2000, 2048, 3000, 3840, 4000, 4096, 5000, 6000,
	8000, 10000, 12000, 14000, 16000, 18000, 20000, 22000, 24000, 26000, 28000, 30000, 32000,
}

// soldAs returns the nominal disk size that lsblk would print as the given text. lsblk uses binary units, with one
// letter and at most one decimal.
func soldAs(text string) (storage.Bytes, bool) {
	for _, gb := range soldGB {
		bytes := float64(gb) * 1e9
		if gb <= 8000 { // such disks have slightly more sectors, by IDEMA's standard LBA1-03
			bytes = float64(97696368+1953504*(gb-50)) * 512
		}
		value, unit := bytes/float64(storage.GiB), "G"
		if value >= 1024 {
			value, unit = value/1024, "T"
		}
		if strings.EqualFold(text, strings.TrimSuffix(strconv.FormatFloat(value, 'f', 1, 64), ".0")+unit) {
			return storage.Bytes(gb * 1e9), true
		}
	}
	return 0, false
}

// compact formats a nominal disk size as a user would type it.
func compact(size storage.Bytes) string {
	if size%1e12 == 0 {
		return fmt.Sprintf("%dTB", size/1e12)
	}
	return fmt.Sprintf("%dGB", size/1e9)
}
