package disk

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Many USB enclosures report one serial number for all of their disks. Such a disk is identified by its bay: the USB controller, the chain
// of ports and the LUN. The bus number is left out, because it can change at a boot.
//
// Earlier versions never used these disks, and an upgrade must not start using them. Such a disk can therefore only be selected by its
// bay's ID, which no earlier configuration contains.
const bayPrefix = portPrefix + "bay-"

// IsByBay reports whether an ID names a bay of a USB enclosure. IsByPlace is also true for such an ID.
func IsByBay(id storage.DiskID) bool { return strings.HasPrefix(string(id), bayPrefix) }

// usbPlace matches a path in sysfs, such as .../0000:00:14.0/usb2/2-1/2-1.3/2-1.3:1.0/host6/target6:0:0/6:0:0:1/block/sdc.
var usbPlace = regexp.MustCompile(`/([^/]+)/usb\d+/(?:[^/]+/)*\d+-([\d.]+):\d+\.\d+/host\d+/target[\d:]+/\d+:\d+:\d+:(\d+)/block/`)

// bayOf returns the ID of a device's bay, or "" if the device is not on USB.
func bayOf(place string) storage.DiskID {
	m := usbPlace.FindStringSubmatch(place)
	if m == nil {
		return ""
	}
	return storage.DiskID(fmt.Sprintf("%s%s-usb-%s-lun-%s", bayPrefix, m[1], m[2], m[3]))
}

// sharedIDs returns the IDs that several disks report, if all of these disks are on USB. It omits an ID if the caller has named one of its
// disks by a path, as earlier configurations do.
func (s *Scanner) sharedIDs(k kernel) map[storage.DiskID]bool {
	names, _ := s.names() // the scan reports this error
	names = slices.DeleteFunc(names, func(name string) bool { return !allowedDrivers["sd"].MatchString(name) })
	onUSB := map[string]bool{}
	for _, name := range names {
		if place, _ := os.Readlink(filepath.Join(s.cfg.Root, "sys/block", name)); bayOf(place) != "" {
			onUSB[name] = true
		}
	}
	if len(onUSB) < 2 {
		return nil
	}
	disks := map[storage.DiskID][]string{}
	for _, name := range names {
		id := s.readFacts(k, name).ID
		disks[id] = append(disks[id], name)
	}
	shared := map[storage.DiskID]bool{}
	for id, same := range disks {
		shared[id] = id != "" && len(same) > 1 && !slices.ContainsFunc(same, func(name string) bool {
			return !onUSB[name] || s.requestedPath(name) != ""
		})
	}
	return shared
}

// identifyBay uses the bay as a disk's ID if other disks report the same ID. The other name (the reported ID or the bay) becomes an alias.
// A stack can then still find a disk that is the only one left in its enclosure, and a shared ID is reported as ambiguous rather than
// missing.
func (f *facts) identifyBay(k kernel, place string) {
	switch bay := bayOf(place); {
	case bay == "" || f.ID == "":
	case k.shared[f.ID]:
		f.ID, f.Aliases = bay, []string{string(f.ID)}
	default:
		f.Aliases = []string{string(bay)}
	}
}
