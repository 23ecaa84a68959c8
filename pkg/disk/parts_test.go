package disk_test

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/disktest"
)

// withParts returns a machine with a disk whose MBR has two blank partitions, a logical volume on that disk, and one on a network device.
func withParts(t *testing.T) *disktest.Machine {
	t.Helper()
	m, mbr := disktest.New(t), make([]byte, 512)
	binary.LittleEndian.PutUint32(mbr[440:], 0xcafe)
	for i := range uint32(2) {
		mbr[446+16*i+4] = 0x83
		binary.LittleEndian.PutUint32(mbr[446+16*i+8:], 2048*(i+1))
		binary.LittleEndian.PutUint32(mbr[446+16*i+12:], 2048)
	}
	mbr[510], mbr[511] = 0x55, 0xaa
	m.Add(disktest.Disk{Name: "sda", Size: 1 << 30, Serial: "S1", Head: mbr, Partitions: []string{"sda1", "sda2"}})
	m.Write("dev/sda1", string(make([]byte, 1<<20)))
	m.Write("dev/sda2", string(make([]byte, 1<<20)))
	if err := os.Symlink("../../sda2", filepath.Join(m.Root, "dev/disk/by-id/ata-S1-part2")); err != nil {
		t.Fatal(err)
	}
	m.Add(disktest.Disk{Name: "nbd0", Device: "43:0", Size: 1 << 30, NoDevice: true})
	for i, v := range [][2]string{{"sda1", "my--vg-a--b"}, {"nbd0", "far-away"}} {
		n := string(rune('0' + i))
		m.Add(disktest.Disk{Name: "dm-" + n, Device: "253:" + n, Size: 1 << 20, Slaves: v[:1], Attributes: map[string]string{
			"dm/name": v[1], "dm/uuid": "LVM-" + strings.Repeat("g", 32) + strings.Repeat(n, 32),
		}})
	}
	return m
}

func TestPartsAreFoundOnlyByStableNames(t *testing.T) {
	s := disk.NewScanner(disk.Config{Root: withParts(t).Root, Images: true, MinSize: 1})
	volume := storage.LogicalVolumeDisk(strings.Repeat("0", 32))
	for name, want := range map[string]storage.DiskID{
		"/dev/disk/by-partuuid/0000cafe-02": "partuuid.0000cafe-02", "/dev/disk/by-id/ata-S1-part2": "partuuid.0000cafe-02",
		"/dev/my-vg/a-b": volume, "/dev/mapper/my--vg-a--b": volume,
	} {
		if d, err := s.Lookup(t.Context(), name); err != nil || d.ID != want || !d.Free() {
			t.Errorf("%s is %s (%s): %v", name, d.ID, d.Why(), err)
		}
	}
	for _, name := range []string{"/dev/sda2", "dm-0", "/dev/far/away"} {
		if d, err := s.Lookup(t.Context(), name); !errors.Is(err, fault.NotFound) {
			t.Errorf("%s is %s: %v", name, d.ID, err)
		}
	}
	all, err := s.Scan(t.Context())
	if err != nil || slices.ContainsFunc(all.Disks, func(d storage.Disk) bool { return d.ID.OfPart() }) {
		t.Errorf("a scan lists parts that nobody has named: %+v, %v", all, err)
	}
}

func TestAKernelNameListsAPartitionButDoesNotSelectIt(t *testing.T) {
	names := []string{"sda2"}
	all, err := disk.NewScanner(disk.Config{Root: withParts(t).Root, Images: true, MinSize: 1, Parts: names}).Scan(t.Context())
	parts := slices.DeleteFunc(all.Disks, func(d storage.Disk) bool { return !d.ID.OfPart() })
	if err != nil || len(parts) != 1 || parts[0].ID != "partuuid.0000cafe-02" || !parts[0].Free() {
		t.Fatalf("the scan lists %+v, %v", parts, err)
	}
	wanted, err := disk.ParseWanted([]string{"size=1KB.."}, names)
	if err != nil {
		t.Fatal(err)
	}
	if named, err := wanted.Named(parts); err != nil || len(named) > 0 || wanted.Fits(parts[0]) {
		t.Errorf("the partition is selected: %v, %v", named, err)
	}
}

func TestAPartWithAnOSDIsAlwaysListed(t *testing.T) {
	m := withParts(t)
	label := "bluestore block device\n" + string(make([]byte, 1<<20-23))
	m.Write("dev/dm-0", label)
	all, err := disk.NewScanner(disk.Config{Root: m.Root, Images: true}).Scan(t.Context())
	if err != nil || !slices.ContainsFunc(all.Disks, func(d storage.Disk) bool { return d.ID.OfPart() && d.Because(storage.ReasonCeph) }) {
		t.Errorf("%+v, %v", all, err)
	}
}

func TestNoSelectorMatchesAPart(t *testing.T) {
	const byID, byUUID = "/dev/disk/by-id/ata-S1-part2", "/dev/disk/by-partuuid/0000cafe-02"
	all, err := disk.NewScanner(disk.Config{Root: withParts(t).Root, Images: true, MinSize: 1, Parts: []string{byID}}).Scan(t.Context())
	if err != nil || !all.Disks[0].Free() {
		t.Fatalf("%+v, %v", all, err)
	}
	part := all.Disks[0]
	for name, selects := range map[string]bool{byID: false, byUUID: true} { // earlier versions accepted the first and ignored it
		w, err := disk.ParseWanted([]string{"size=1..", "by-id=ata-S1-part2"}, []string{name})
		if err == nil {
			w, err = w.WithPaths([]string{"ata-S1"})
		}
		named, ambiguous := w.Named(all.Disks)
		if err != nil || ambiguous != nil || w.Fits(part) || named[part.ID] != selects || w.NeedsApproval(part) == selects {
			t.Errorf("%s: fits %t, named %v, needs approval %t: %v", name, w.Fits(part), named, w.NeedsApproval(part), err)
		}
	}
}

func TestThePathsOfPartitionsAndLogicalVolumesAreRecognised(t *testing.T) {
	for path, want := range map[string]bool{
		"/dev/disk/by-partuuid/0a": true, "/dev/disk/by-partlabel/db": true, "/dev/disk/by-id/ata-S1-part2": true, "/dev/vg/lv": true,
		"/dev/disk/by-path/pci-0000:00:17.0-ata-1-part10": true, "/dev/mapper/vg-lv": true,

		"/dev/disk/by-id/ata-S1": false, "/dev/md/NAME": false, "/dev/block/8:1": false, "/dev/sda1": false, "/srv/a-part1": false,
	} {
		if got := disk.IsPartPath(path); got != want {
			t.Errorf("%s: got %v, want %v", path, got, want)
		}
	}
}
