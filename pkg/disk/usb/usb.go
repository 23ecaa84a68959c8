// Package usb finds, mounts and formats the USB and removable disks that store backups.
//
// Invariant: it touches no other disk, and none that is in use. It mounts only below Root, which only root can enter.
//
// It knows neither the backup targets nor the web page.
package usb

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// Root has a mount point for each file system, named by its UUID.
const Root = "/mnt/backup-disks"

// validUUID also matches the serial numbers of FAT and NTFS.
var validUUID = regexp.MustCompile(`^[0-9A-Fa-f][0-9A-Fa-f-]{7,35}$`)

// Location returns the directory for a repository on the file system with a UUID.
func Location(uuid string) (string, error) {
	if !validUUID.MatchString(uuid) {
		return "", fault.New(fault.Invalid, "choose one of the listed disks")
	}
	return filepath.Join(Root, uuid, "holdfast"), nil
}

// UUIDOf returns the file system that a directory below Root is on, or "" for any other location.
func UUIDOf(location string) string {
	below, isBelow := strings.CutPrefix(filepath.Clean(location), Root+"/")
	if uuid, _, _ := strings.Cut(below, "/"); isBelow && validUUID.MatchString(uuid) {
		return uuid
	}
	return ""
}

// Disk is a USB or removable disk.
type Disk struct {
	storage.Disk
	// InUse explains why the disk can be neither mounted nor formatted. The mounts below Root do not count.
	InUse       string
	Filesystems []Filesystem
}

// Title returns the disk's make and serial number, as far as it has them.
func (d Disk) Title() string {
	return cmp.Or(strings.Join(strings.Fields(d.Vendor+" "+d.Model+" "+d.Serial), " "), d.Name)
}

// HasIdentity reports whether the disk's ID is its own, so that a plan can name it.
func (d Disk) HasIdentity() bool { return d.Serial != "" || d.WWN != "" }

// Filesystem is a file system that can store backups.
type Filesystem struct {
	UUID, Kind, Label string
	Size              storage.Bytes
	Device            string

	medium string // see mediumOf
}

func isSupported(kind string) bool {
	return slices.Contains([]string{"ext2", "ext3", "ext4", "xfs", "btrfs", "vfat", "exfat", "ntfs"}, kind)
}

func isUSB(d storage.Disk) bool { return (d.Bus == "usb" || d.Removable) && d.Size > 0 }

// Finder finds the disks of one machine.
type Finder struct {
	Disks disk.Config
	Run   command.Runner
}

// connected reads no disk. Its scanner also knows the disks without a serial number, as many memory cards are.
func (f Finder) connected(ctx context.Context) (*disk.Scanner, []storage.Disk, error) {
	config, block := f.Disks, filepath.Join(cmp.Or(f.Disks.Root, "/"), "sys/block")
	devices, _ := os.ReadDir(block) // Identify reports the error
	for _, device := range devices {
		place, _ := os.Readlink(filepath.Join(block, device.Name()))
		removable, _ := os.ReadFile(filepath.Join(block, device.Name(), "removable"))
		if strings.Contains(place, "/usb") || string(removable) == "1\n" {
			config.Asked = append(slices.Clip(config.Asked), "/dev/"+device.Name())
		}
	}
	if len(config.Asked) == len(f.Disks.Asked) {
		return nil, nil, nil
	}
	scanner := disk.NewScanner(config)
	all, err := scanner.Identify(ctx)
	return scanner, slices.DeleteFunc(all, func(d storage.Disk) bool { return !isUSB(d) }), err
}

// probeTimeout lets a sleeping disk spin up.
const probeTimeout = 30 * time.Second

// List reads all disks, which wakes them up.
func (f Finder) List(ctx context.Context) (list []Disk, _ error) {
	scanner, all, err := f.connected(ctx)
	for _, d := range all {
		list = append(list, f.probe(ctx, scanner, d))
	}
	return list, err
}

func (f Finder) probe(ctx context.Context, scanner *disk.Scanner, listed storage.Disk) Disk {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	d, err := scanner.Find(ctx, listed.ID)
	if err != nil {
		return Disk{Disk: listed, InUse: err.Error()}
	}
	parts, err := scanner.Inside(ctx, d)
	if len(d.Partitions) == 0 {
		parts = []disk.Inside{{Partition: storage.Partition{Name: d.Name, Size: d.Size}, Contents: d.Contents}}
	}
	found := Disk{Disk: d, InUse: whyInUse(d, parts)}
	if err != nil {
		found.InUse = err.Error()
	}
	for _, p := range parts {
		if len(p.Contents) != 1 || !isSupported(p.Contents[0].Kind) { // the member of an array may show a file system too
			continue
		}
		c := p.Contents[0]
		one := Filesystem{UUID: c.UUID, Kind: c.Kind, Label: c.Label, Size: p.Size, Device: scanner.Path(storage.Disk{Name: p.Name})}
		if one.UUID == "" {
			one.UUID, one.Label = f.tag(ctx, one.Device, "UUID"), f.tag(ctx, one.Device, "LABEL")
		}
		if validUUID.MatchString(one.UUID) {
			found.Filesystems = append(found.Filesystems, one)
		}
	}
	return found
}

// tag returns "" if the file system has no such property.
func (f Finder) tag(ctx context.Context, device, name string) string {
	result, _ := f.Run.Run(ctx, command.Cmd{Name: "blkid", Args: []string{"--probe", "--output=value", "--match-tag=" + name, device}})
	return strings.ToValidUTF8(strings.TrimSpace(string(result.Stdout)), "?")
}

// whyInUse counts every OSD as in use, because its cluster may only be stopped.
func whyInUse(d storage.Disk, parts []disk.Inside) string {
	isOurs := len(d.Mounts) > 0 && !slices.ContainsFunc(d.Mounts, func(point string) bool { return UUIDOf(point) == "" })
	for _, r := range d.Reasons {
		switch {
		case isOurs && (r.Code == storage.ReasonMounted || r.Code == storage.ReasonBusy):
		case r.Code == storage.ReasonRemovable || r.Code == storage.ReasonSize:
		case r.Code == storage.ReasonCeph || !r.Code.Wipeable():
			return r.Message
		}
	}
	for _, p := range parts {
		for _, c := range p.Contents {
			if c.OSD != nil || c.Kind == "md" || c.Kind == "lvm2" { // a stack that is not running, for example
				return "it is part of other storage: " + p.String()
			}
		}
	}
	return ""
}
