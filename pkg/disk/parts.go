package disk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/partition"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// In this package, a "part" is a partition, or a logical volume outside Holdfast's stacks. A scan lists a part like a disk only if the
// caller names it (Config.Parts), or if it has the label of an OSD. As a result, a selector can never match a part by its properties, but
// an OSD on a part is still found if all configuration is lost.

// The directories of udev's names for partitions. Holdfast reads these names from the partition table, so they also work without udev.
const (
	byPartUUID  = "/dev/disk/by-partuuid/"
	byPartLabel = "/dev/disk/by-partlabel/"
)

// IsPartPath is storage.IsPartPath.
func IsPartPath(path string) bool { return storage.IsPartPath(path) }

// Parts lists the parts that have one of the given names or the label of an OSD. If a device does not respond, Parts returns the parts of
// the other devices together with fault.Unavailable.
func (s *Scanner) Parts(ctx context.Context, names ...string) (parts []storage.Disk, err error) {
	k, err := s.readKernel()
	if err != nil {
		return nil, err
	}
	k.parts = names
	devices, err := s.names()
	if err != nil {
		return nil, err
	}
	for _, name := range devices {
		if f := s.readFacts(k, name); f.logical == nil && (f.driver == "" || len(f.Partitions) == 0) {
			continue
		}
		g := s.startScan(ctx, k, name)
		if !g.requested || !g.waitFor(ctx, s.cfg.Patience) {
			err = fault.New(fault.Unavailable, "device %s does not respond, so its partitions or contents are unknown", name)
			continue
		}
		parts = append(parts, slices.DeleteFunc(s.disks(ctx, g), func(d storage.Disk) bool { return !d.ID.OfPart() })...)
	}
	return parts, err
}

// Lookup finds a disk or a part by any name that Named accepts. A whole disk is not read, so its Contents and Reasons are empty.
func (s *Scanner) Lookup(ctx context.Context, name string) (storage.Disk, error) {
	all, err := s.Identify(ctx)
	if err != nil {
		return storage.Disk{}, err
	}
	d, err := Named(all, name)
	if !errors.Is(err, fault.NotFound) {
		return d, err
	}
	isNamed := func(p storage.Partition) bool { return p.Name == strings.TrimPrefix(name, "/dev/") }
	if slices.ContainsFunc(all, func(d storage.Disk) bool { return slices.ContainsFunc(d.Partitions, isNamed) }) {
		return d, fault.New(fault.NotFound, "%s is a device name, which may refer to another partition after the next boot: "+
			"use its name in %s (see `lsblk -o NAME,PARTUUID`)", name, byPartUUID)
	}
	if part, other := s.findPart(ctx, name); !errors.Is(other, fault.NotFound) {
		return part, other
	}
	return d, err
}

func (s *Scanner) findPart(ctx context.Context, name string) (storage.Disk, error) {
	parts, incomplete := s.Parts(ctx, name)
	d, err := Named(parts, name)
	if incomplete != nil && errors.Is(err, fault.NotFound) {
		return d, incomplete
	}
	return d, err
}

// wantsPart reports whether a scan lists a part. A partition's kernel name lists it, so that the user can approve it by its ID, but never
// selects it: Named does not accept that name.
func (k kernel) wantsPart(d storage.Disk) bool {
	return slices.ContainsFunc(k.parts, func(name string) bool {
		return string(d.ID) == name || hasAlias(d, name) || d.Parent != "" && d.Name == name
	})
}

// probePartitions probes the partitions of a disk that count as parts.
func (s *Scanner) probePartitions(e *scanBuffers, k kernel, f *facts) {
	hasTable := slices.ContainsFunc(f.Contents, func(c storage.Content) bool { return c.Kind == signature.GPT || c.Kind == signature.DOS })
	if !hasTable || len(f.Partitions) == 0 {
		return
	}
	file, err := s.openDirect(f)
	if err != nil {
		return // the probe of the whole disk has reported this error
	}
	defer file.Close()
	r, labelled := &directReader{file: file, size: int64(f.Size)}, map[string]bool{}
	for _, p := range f.Partitions {
		if hasOSDLabel(r, p.Start) {
			labelled[p.Name] = true
		}
	}
	if len(labelled)+len(k.parts) == 0 {
		return
	}
	// The table may have changed since the kernel read it. A partition that has moved or shrunk in the on-disk table gets no ID.
	identities, _ := partition.Identities(r, int64(f.Size), int64(f.LogicalSector))
	for _, p := range f.Partitions {
		id, known := identities[int64(p.Start)]
		if !known || id.Size < int64(p.Size) {
			continue
		}
		if part := s.partitionFacts(k, f, p, id); labelled[p.Name] || k.wantsPart(part.Disk) {
			s.probeDisk(e, k, &part)
			f.parts = append(f.parts, part.Disk)
		}
	}
}

func hasOSDLabel(r io.ReaderAt, at storage.Bytes) bool {
	head := make([]byte, signature.LabelSize)
	_, err := r.ReadAt(head, int64(at))
	return err == nil && signature.HasOSDLabel(head)
}

// partitionFacts derives a partition's facts from its disk's. It omits the WWN and the serial number, which name the whole disk.
func (s *Scanner) partitionFacts(k kernel, disk *facts, p storage.Partition, id partition.Identity) facts {
	f := facts{driver: disk.driver, hidden: disk.hidden, zoned: disk.zoned, Disk: storage.Disk{
		ID: storage.PartitionDisk(id.UUID), Name: p.Name, Parent: disk.Name, Size: p.Size, Vendor: disk.Vendor, Model: disk.Model, Bus: disk.Bus,
		LogicalSector: disk.LogicalSector, PhysicalSector: disk.PhysicalSector, Rotational: disk.Rotational, Removable: disk.Removable,
		ByID: slices.Sorted(slices.Values(k.links[p.Name])), ByPath: slices.Sorted(slices.Values(k.ports[p.Name])),
		Aliases: []string{byPartUUID + id.UUID},
	}}
	if id.Name != "" {
		f.Aliases = append(f.Aliases, byPartLabel+escapeLikeUdev(id.Name))
	}
	d, err := openDirectory(filepath.Join(s.cfg.Root, "sys/block", disk.Name, p.Name))
	if err != nil {
		f.failedChecks = append(f.failedChecks, err.Error())
		return f
	}
	defer d.close()
	f.Device, f.ReadOnly = f.must(d, "dev"), disk.ReadOnly || f.readOptional(d, "ro") == "1"
	f.addHolders(s.cfg.Root, f.mustList(d, "holders"))
	f.addKernelUsers(k, f.Name, f.Device)
	f.addKernelUsers(k, disk.Name, disk.Device)
	return f
}

// escapeLikeUdev returns the name of a label's link, in which most ASCII punctuation is written as \xNN.
func escapeLikeUdev(label string) string {
	var name strings.Builder
	for _, r := range label {
		if r > '~' || r >= '0' && r <= '9' || r >= 'A' && r <= 'Z' || r >= 'a' && r <= 'z' || strings.ContainsRune("#+-.:=@_", r) {
			name.WriteRune(r)
		} else {
			fmt.Fprintf(&name, `\x%02x`, r)
		}
	}
	return name.String()
}

// logicalVolume holds the names of a logical volume that may count as a part.
type logicalVolume struct {
	id      storage.DiskID
	aliases []string
}

// readLogicalVolume returns nil unless the device is an administrator's active logical volume on local disks. Reading a suspended volume,
// or one on a network device, could hang.
func (s *Scanner) readLogicalVolume(k kernel, d *directory, device string) *logicalVolume {
	const uuidLength = 32
	name, _ := d.optional("dm/name")
	text, _ := d.optional("dm/uuid") // "LVM-", the group's UUID and the volume's UUID; LVM's internal volumes have a suffix
	uuids, isLVM := strings.CutPrefix(text, "LVM-")
	suspended, _ := d.optional("dm/suspended")
	// In the device-mapper name, a single dash separates the group from the volume, and their own dashes are doubled.
	path := strings.NewReplacer("--", "-", "-", "/").Replace(name)
	if !isLVM || len(uuids) != 2*uuidLength || suspended == "1" || strings.HasPrefix(path, stack.NamePrefix) || !s.onLocalDisks(k, device) {
		return nil
	}
	return &logicalVolume{storage.LogicalVolumeDisk(uuids[uuidLength:]), []string{"/dev/" + path, "/dev/mapper/" + name}}
}

// onLocalDisks reports whether all devices at the bottom of a virtual device are real disks or their partitions.
func (s *Scanner) onLocalDisks(k kernel, name string) bool {
	block := filepath.Join(s.cfg.Root, "sys/block")
	if parents, _ := filepath.Glob(filepath.Join(block, "*", name, "partition")); len(parents) == 1 {
		name = filepath.Base(filepath.Dir(filepath.Dir(parents[0])))
	}
	if slaves, _ := os.ReadDir(filepath.Join(block, name, "slaves")); len(slaves) > 0 {
		return !slices.ContainsFunc(slaves, func(slave os.DirEntry) bool { return !s.onLocalDisks(k, slave.Name()) })
	}
	number, _ := os.ReadFile(filepath.Join(block, name, "dev"))
	f := facts{Disk: storage.Disk{Name: name, Device: strings.TrimSpace(string(number))}}
	f.classify(k, s.requestedPath(name) != "")
	return f.driver != ""
}

// admitLogicalVolume lists a logical volume like a disk if the caller named it or it has an OSD label.
func (s *Scanner) admitLogicalVolume(k kernel, f *facts) {
	part := *f
	part.ID, part.Aliases, part.driver, part.unsupportedReason = f.logical.id, f.logical.aliases, "device-mapper", ""
	if !k.wantsPart(part.Disk) {
		file, err := s.openDirect(f)
		if err != nil {
			return
		}
		defer file.Close()
		if !hasOSDLabel(&directReader{file: file, size: int64(f.Size)}, 0) {
			return
		}
	}
	*f = part
}

// partsOfCluster returns the names of the parts that have an OSD or a DB of the cluster.
func partsOfCluster(parts []storage.Disk, fsid string) (names []string) {
	for _, part := range parts {
		if slices.ContainsFunc(part.Contents, func(c storage.Content) bool {
			return c.OSD != nil && fsid != "" && (c.OSD.FSID == fsid || c.OSD.DBOf == fsid)
		}) {
			names = append(names, part.Name)
		}
	}
	return names
}
