package disk

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// ByID is the directory of udev's persistent disk names.
const ByID = "/dev/disk/by-id/"

// ByPath is the directory in which udev names disks after the ports that they are connected to.
const ByPath = "/dev/disk/by-path/"

// Named finds the disk that a user has named. Every command that takes a disk uses it. The name may be the disk's ID in `holdfast disks
// list`, the WWN or serial number printed on its label, or its name in /dev/disk/by-id or /dev/disk/by-path. Named returns fault.NotFound
// if no disk matches. If several disks match, it returns a fault.Precondition error that lists them.
func Named(disks []storage.Disk, name string) (storage.Disk, error) {
	for _, is := range []func(storage.Disk) bool{
		func(d storage.Disk) bool { return string(d.ID) == name },
		func(d storage.Disk) bool { return hasAlias(d, name) },
	} {
		var found []storage.Disk
		for _, d := range disks {
			if name != "" && is(d) {
				found = append(found, d)
			}
		}
		switch {
		case len(found) == 1 && IsByBay(found[0].ID) && string(found[0].ID) != name:
			return storage.Disk{}, fault.New(fault.Precondition,
				"disk %s shares its serial number with another USB disk: specify it by the ID of its bay, %s", name, found[0].ID)
		case len(found) == 1:
			return found[0], nil
		case len(found) > 1:
			return storage.Disk{}, ambiguousNameError(name, found)
		}
	}
	device := strings.TrimPrefix(name, "/dev/")
	if i := slices.IndexFunc(disks, func(d storage.Disk) bool { return d.Name == device && d.ID != "" }); i >= 0 {
		return storage.Disk{}, fault.New(fault.NotFound,
			"%s is a device name, which may refer to another disk after the next boot: use the disk ID %s", name, disks[i].ID)
	}
	return storage.Disk{}, fault.New(fault.NotFound, "disk %s was not found: `holdfast disks list --all` shows all devices", name)
}

// hasAlias reports whether name is one of the disk's names other than its ID.
func hasAlias(d storage.Disk, name string) bool {
	if d.WWN == name || d.Serial == name || slices.Contains(d.Aliases, name) || slices.Contains(d.ByID, strings.TrimPrefix(name, ByID)) {
		return true
	}
	if port, is := strings.CutPrefix(name, ByPath); is {
		return slices.Contains(d.ByPath, port)
	}
	number := wwnNumber(name)
	return number != "" && number == wwnNumber(d.WWN)
}

// minWWNDigits is the minimum length of a WWN (NAA types 1, 2 and 5; EUI-64).
const minWWNDigits = 16

// wwnNumber normalizes a WWN: "naa.5000c500a1b2c3d4", "0x5000C500A1B2C3D4" and "5000C500 A1B2C3D4" all become "5000c500a1b2c3d4". It
// returns "" for other text.
func wwnNumber(text string) string {
	text = strings.ToLower(strings.ReplaceAll(text, " ", ""))
	for _, prefix := range []string{"wwn-", "naa.", "eui.", "0x"} {
		text = strings.TrimPrefix(text, prefix)
	}
	if len(text) < minWWNDigits || strings.Trim(text, "0123456789abcdef") != "" {
		return ""
	}
	return text
}

// ambiguousNameError returns the error for a name that more than one disk has.
func ambiguousNameError(name string, found []storage.Disk) error {
	ids := map[storage.DiskID]bool{}
	var names, list []string
	for _, d := range found {
		ids[d.ID] = true
		names = append(names, d.Name)
		list = append(list, fmt.Sprintf("%s (%s, %s %s)", d.ID, d.Name, d.Size.Decimal(), strings.TrimSpace(d.Vendor+" "+d.Model)))
	}
	if len(ids) == 1 {
		return fault.New(fault.Precondition, "disk %s appears %d times, as %s: if these are paths to the same disk, configure multipath",
			name, len(found), strings.Join(names, ", "))
	}
	return fault.New(fault.Precondition, "%d disks match %s: specify one by its ID: %s", len(found), name, strings.Join(list, ", "))
}
