package console

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/sizes"
)

// checkAbsolute refuses a leading plus, which other tools read as "this much more".
func checkAbsolute(text string) error {
	if strings.HasPrefix(strings.TrimSpace(text), "+") {
		return fault.New(fault.Invalid, "size %q cannot be relative here: specify the total size, without the plus sign", text)
	}
	return nil
}

// ParseBytes reads an absolute size.
func ParseBytes(text string) (storage.Bytes, error) {
	if err := checkAbsolute(text); err != nil {
		return 0, err
	}
	return sizes.Parse(text)
}

// ParseDisks reads a list of disk sizes, and prints a note for each size that it reinterprets, such as 3.6T as 4TB.
func ParseDisks(warn io.Writer, text string) ([]storage.Bytes, error) {
	list, notes, err := sizes.Disks(text)
	for _, note := range notes {
		fmt.Fprintln(warn, "note: "+note)
	}
	return list, err
}

// ParseDisk reads the size of one disk.
func ParseDisk(warn io.Writer, text string) (storage.Bytes, error) {
	if err := checkAbsolute(text); err != nil {
		return 0, err
	}
	list, err := ParseDisks(warn, text)
	if err != nil {
		return 0, err
	}
	if len(list) > 1 {
		return 0, fault.New(fault.Invalid, "%s is a list: expected the size of one disk, such as 8TB", text)
	}
	return list[0], nil
}

// OSDNumber parses "3" or "osd.3".
func OSDNumber(text string) (int32, error) {
	n, err := strconv.ParseInt(strings.TrimPrefix(strings.ToLower(strings.TrimSpace(text)), "osd."), 10, 32)
	if err != nil || n < 0 {
		return 0, fault.New(fault.Invalid, "%q is not an OSD: specify the OSD's number, such as 3", text)
	}
	return int32(n), nil
}

// ParseNewSize parses a new size: "20GiB", or "+1GiB" relative to the current size.
func ParseNewSize(text string, now storage.Bytes) (storage.Bytes, error) {
	more, relative := strings.CutPrefix(strings.TrimSpace(text), "+")
	size, err := ParseBytes(more)
	if err != nil || !relative {
		return size, err
	}
	if now+size < now {
		return 0, fmt.Errorf("size %q is out of range", text)
	}
	return now + size, nil
}

// ParseLimit reads "150MB/s" or "150MB", in bytes a second. It accepts 0.
func ParseLimit(text string) (storage.Bytes, error) {
	amount := strings.TrimSuffix(strings.TrimSpace(text), "/s")
	if n, err := strconv.ParseFloat(amount, 64); err == nil && n > 0 && n < sizes.SmallestBare {
		return 0, fmt.Errorf("%s has no unit and would mean bytes per second: add a unit, such as %sMB/s", amount, amount)
	}
	return ParseBytes(amount)
}

// ParseRate is like ParseLimit, but rejects 0.
func ParseRate(text string) (storage.Bytes, error) {
	rate, err := ParseLimit(text)
	if err == nil && rate <= 0 {
		return 0, fmt.Errorf("%q is not a rate: expected bytes per second, such as 150MB/s", text)
	}
	return rate, err
}
