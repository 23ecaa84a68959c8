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

// facts holds the raw observations of one device.
type facts struct {
	storage.Disk
	driver            string // set for drivers on the allow-list; "" for all others
	volume            string // the name of a device-mapper volume that counts as a disk; "" for all others
	unsupportedReason string // why the driver is not on the list
	hidden            bool
	scsiType          string
	zoned             string
	heldBy            []string // the holders of the disk or its partitions, with their types
	swaps             []string
	busy              string   // what has opened the device exclusively, if known
	failedChecks      []string // checks that failed

	logical *logicalVolume // set for a logical volume that may count as a part (see parts.go)
	parts   []storage.Disk // the disk's partitions that count as parts (see parts.go)
}

// allowedDrivers maps the drivers of real disks to the patterns of their device names.
var allowedDrivers = map[string]*regexp.Regexp{
	"sd":      regexp.MustCompile(`^sd[a-z]+$`),
	"virtblk": regexp.MustCompile(`^vd[a-z]+$`),
	"xvd":     regexp.MustCompile(`^xvd[a-z]+$`),
	"mmc":     regexp.MustCompile(`^mmcblk[0-9]+$`), // excludes the card's boot areas
	"blkext":  regexp.MustCompile(`^nvme[0-9]+n[0-9]+$`),
	"nvme":    regexp.MustCompile(`^nvme[0-9]+n[0-9]+$`),
}

// readFacts reads the kernel's information on one device.
func (s *Scanner) readFacts(k kernel, name string) facts {
	f := facts{Disk: storage.Disk{Name: name}}
	path := filepath.Join(s.cfg.Root, "sys/block", name)
	d, err := openDirectory(path)
	if err != nil {
		f.failedChecks = append(f.failedChecks, err.Error())
		return f
	}
	defer d.close()
	f.Device = f.must(d, "dev")
	requested := s.requestedPath(name)
	f.classify(k, requested != "")
	if len(s.cfg.Volumes) > 0 {
		f.classifyVolume(s.cfg.Volumes, f.readOptional(d, "dm/name"))
	}
	if f.driver == "" && strings.HasPrefix(name, "dm-") {
		f.logical = s.readLogicalVolume(k, d, name)
	}
	// The size is always in 512-byte sectors (Documentation/ABI/stable/sysfs-block).
	f.Size = storage.Bytes(f.mustNumber(d, "size") * 512)
	f.LogicalSector, f.PhysicalSector = int(f.mustNumber(d, "queue/logical_block_size")), int(f.mustNumber(d, "queue/physical_block_size"))
	f.Rotational, f.ReadOnly, f.Removable = f.mustNumber(d, "queue/rotational") != 0, f.mustNumber(d, "ro") != 0, f.mustNumber(d,
		"removable") != 0
	f.hidden, f.zoned = f.readOptional(d, "hidden") == "1", f.readOptional(d, "queue/zoned")
	place, _ := os.Readlink(path)
	f.Bus = busOf(place)
	if f.Bus == "nvme" && overFabrics(d) {
		f.Bus = busFabrics
	}
	f.identify(d)
	f.identifyBay(k, place)
	if f.ID == "" && requested != "" { // the caller named it by its path
		f.ID = storage.DiskID(placePrefix + filepath.Base(requested))
	}
	f.ByID, f.ByPath = slices.Sorted(slices.Values(k.links[name])), slices.Sorted(slices.Values(k.ports[name]))
	if links := slices.Concat(f.ByID, f.ByPath); f.ID == "" && f.driver != "" && len(links) > 0 && os.Getenv(ByPlaceVariable) == "true" {
		f.ID = storage.DiskID(portPrefix + links[0])
	}
	f.findUsers(s.cfg.Root, d, k)
	return f
}

// classify decides from the driver whether the device is a real disk. The boolean is true if the caller named the device by its exact path.
func (f *facts) classify(k kernel, requested bool) {
	var major, minor uint32
	if n, err := fmt.Sscanf(f.Device, "%d:%d", &major, &minor); n != 2 || err != nil {
		f.unsupportedReason = "its device number is unknown"
		return
	}
	driver := k.drivers[major]
	pattern := allowedDrivers[driver]
	switch {
	case pattern != nil && pattern.MatchString(f.Name):
		f.driver = driver
	case requested && (driver == "loop" || driver == "ubd"):
		f.driver = driver
	case driver == "":
		f.unsupportedReason = fmt.Sprintf("no driver is known for major number %d", major)
	default:
		f.unsupportedReason = fmt.Sprintf("devices of the driver %q are not local disks", driver)
	}
}

// classifyVolume treats a device-mapper volume as a disk if its name is in the given list.
func (f *facts) classifyVolume(volumes []string, name string) {
	if name != "" && slices.Contains(volumes, name) {
		f.driver, f.volume, f.unsupportedReason = "device-mapper", name, ""
	}
}

func (f *facts) must(d *directory, name string) string {
	text, err := d.text(name)
	if err != nil {
		f.failedChecks = append(f.failedChecks, err.Error())
	}
	return text
}

func (f *facts) mustNumber(d *directory, name string) int64 {
	n, err := d.number(name)
	if err != nil {
		f.failedChecks = append(f.failedChecks, err.Error())
	}
	return n
}

// mustList lists a directory that every block device has.
func (f *facts) mustList(d *directory, name string) []string {
	names, err := d.list(name)
	if err != nil {
		f.failedChecks = append(f.failedChecks, err.Error())
	}
	slices.Sort(names)
	return names
}

// findUsers records the users of the device and its partitions.
func (f *facts) findUsers(root string, d *directory, k kernel) {
	f.Slaves = f.mustList(d, "slaves")
	f.addHolders(root, f.mustList(d, "holders"))
	f.addKernelUsers(k, f.Name, f.Device)
	for _, entry := range f.mustList(d, ".") {
		if !strings.HasPrefix(entry, f.Name) {
			continue
		}
		if _, err := d.optional(entry + "/partition"); err != nil {
			f.failedChecks = append(f.failedChecks, err.Error())
		}
		f.Partitions = append(f.Partitions, storage.Partition{
			Name: entry, Start: storage.Bytes(f.mustNumber(d, entry+"/start") * 512), Size: storage.Bytes(f.mustNumber(d, entry+"/size") * 512),
		})
		f.addHolders(root, f.mustList(d, entry+"/holders"))
		f.addKernelUsers(k, entry, f.must(d, entry+"/dev"))
	}
}

func (f *facts) addKernelUsers(k kernel, name, device string) {
	for _, key := range []string{device, name} {
		for _, point := range k.mounts[key] {
			if !slices.Contains(f.Mounts, point) {
				f.Mounts = append(f.Mounts, point)
			}
		}
	}
	for _, loop := range slices.Concat(k.loops[device], k.loops[name]) {
		f.Holders, f.heldBy = append(f.Holders, loop), append(f.heldBy, loop+" (a loop device)")
	}
	if k.swaps[name] {
		f.swaps = append(f.swaps, name)
	}
}

func (f *facts) addHolders(root string, holders []string) {
	for _, name := range holders {
		f.Holders = append(f.Holders, name)
		f.heldBy = append(f.heldBy, describeHolder(root, name))
	}
}

// describeHolder returns the name by which an administrator knows a device-mapper or md device.
func describeHolder(root, name string) string {
	read := func(file string) string {
		data, _ := os.ReadFile(filepath.Join(root, "sys/block", name, file))
		return strings.TrimSpace(string(data))
	}
	if dm := read("dm/name"); dm != "" {
		kind, _, _ := strings.Cut(read("dm/uuid"), "-") // "LVM-...", "CRYPT-LUKS2-...", "mpath-..."
		return fmt.Sprintf("%s (%s)", name, strings.TrimSpace(kind+" "+dm))
	}
	if level := read("md/level"); level != "" {
		return fmt.Sprintf("%s (%s)", name, level)
	}
	return name
}

// placePrefix starts the ID of a device that has no identity of its own, and that the caller has named by a path.
const placePrefix = "place."
