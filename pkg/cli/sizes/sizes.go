// Package sizes reads sizes as users type them: with commas, in lists, with a count, or copied from lsblk. Stored values and StorageClass
// parameters are read by storage.ParseBytes instead.
//
// Invariant: input with two plausible interpretations is rejected, and the error shows both. The package is pure.
package sizes

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// SmallestBare is the smallest non-zero number that is accepted as bytes without a unit. For a smaller number, the user has probably
// forgotten the unit.
const SmallestBare = 1_000_000

var (
	withCommas = regexp.MustCompile(`^([0-9]+(?:,[0-9]+)+(?:\.[0-9]+)?)\s*([A-Za-z]*)$`)
	grouped    = regexp.MustCompile(`^[1-9][0-9]{0,2}(,[0-9]{3})+(\.[0-9]+)?$`)
	fraction   = regexp.MustCompile(`^[0-9]+,[0-9]+$`)
)

// Parse reads one size. It accepts the same formats as storage.ParseBytes, plus "4,000GB" and "1,5TB". It refuses a small number
// without a unit.
func Parse(text string) (storage.Bytes, error) {
	text = strings.TrimRight(strings.TrimSpace(text), ",")
	if m := withCommas.FindStringSubmatch(text); m != nil {
		readings := commaReadings(m[1], m[2])
		if len(readings) > 1 && !strings.HasSuffix(m[1], ",000") { // 4,000 means 4000, never 4.000
			return 0, ambiguous(text, readings)
		}
		if len(readings) > 0 {
			text = readings[0]
		}
	}
	if n, err := strconv.ParseFloat(text, 64); err == nil && n > 0 && n < SmallestBare {
		return 0, fault.New(fault.Invalid, "%[1]s has no unit and would mean bytes: add a unit, such as %[1]sGiB or %[1]sTB", text)
	}
	size, err := storage.ParseBytes(text)
	if err != nil {
		return 0, fault.New(fault.Invalid, "%w", err)
	}
	return size, nil
}

// commaReadings rewrites a number without its commas: first as separators of thousands, then as a decimal point, where each is possible.
func commaReadings(number, unit string) (readings []string) {
	if grouped.MatchString(number) {
		readings = append(readings, strings.ReplaceAll(number, ",", "")+unit)
	}
	if fraction.MatchString(number) {
		readings = append(readings, strings.Replace(number, ",", ".", 1)+unit)
	}
	return readings
}

func ambiguous(text string, readings []string) error {
	return fault.New(fault.Invalid, "%s can mean %s: specify one of these instead", text, strings.Join(readings, " or "))
}
