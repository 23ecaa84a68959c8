package cli

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// parseBytes reads an absolute size. It refuses a leading plus, which other tools read as "this much more".
func parseBytes(text string) (storage.Bytes, error) {
	if strings.HasPrefix(strings.TrimSpace(text), "+") {
		return 0, fmt.Errorf("size %q cannot be relative here: specify the total size, without the plus sign", text)
	}
	return storage.ParseBytes(text)
}

// parseNewSize parses a new size: "20GiB", or "+1GiB" relative to the current size.
func parseNewSize(text string, now storage.Bytes) (storage.Bytes, error) {
	more, relative := strings.CutPrefix(strings.TrimSpace(text), "+")
	size, err := parseBytes(more)
	if err != nil || !relative {
		return size, err
	}
	if now+size < now {
		return 0, fmt.Errorf("size %q is out of range", text)
	}
	return now + size, nil
}

// smallestBareRate is the lowest rate, in bytes per second, that is accepted without a unit. A user who types a smaller number almost
// certainly means MB/s or KiB/s.
const smallestBareRate = 1_000_000

// parseLimit reads "150MB/s" or "150MB", in bytes a second. It accepts 0.
func parseLimit(text string) (storage.Bytes, error) {
	amount := strings.TrimSuffix(strings.TrimSpace(text), "/s")
	if n, err := strconv.ParseFloat(amount, 64); err == nil && n > 0 && n < smallestBareRate {
		return 0, fmt.Errorf("%s has no unit and would mean bytes per second: add a unit, such as %sMB/s", amount, amount)
	}
	return parseBytes(amount)
}

// parseRate is like parseLimit, but rejects 0.
func parseRate(text string) (storage.Bytes, error) {
	rate, err := parseLimit(text)
	if err == nil && rate <= 0 {
		return 0, fmt.Errorf("%q is not a rate: expected bytes per second, such as 150MB/s", text)
	}
	return rate, err
}
