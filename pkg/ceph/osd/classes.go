package osd

import (
	"cmp"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// Classes assigns CRUSH device classes to the disks that become OSDs. The zero value assigns them as Ceph does.
type Classes struct {
	others string
	byDisk [][2]string // pairs of a disk name and its class
}

// ParseClasses parses rules of the form DISK=CLASS, and CLASS for all other disks. DISK is a name that disk.Named accepts, or a kernel
// name.
func ParseClasses(rules []string) (c Classes, err error) {
	for _, rule := range rules {
		i := strings.LastIndexByte(rule, '=')
		class := rule[i+1:]
		if err := CheckClass(class); err != nil {
			return Classes{}, err
		}
		if i < 0 {
			c.others = class
		} else {
			c.byDisk = append(c.byDisk, [2]string{rule[:i], class})
		}
	}
	return c, nil
}

// Of returns a disk's class. The class is never empty, because Ceph assigns none if osd_class_update_on_start is off.
func (c Classes) Of(d storage.Disk) string {
	for _, rule := range c.byDisk {
		if _, err := disk.Named([]storage.Disk{d}, rule[0]); rule[1] != "" && (err == nil || strings.TrimPrefix(rule[0], "/dev/") == d.Name) {
			return rule[1]
		}
	}
	if d.Rotational {
		return cmp.Or(c.others, "hdd")
	}
	return cmp.Or(c.others, "ssd")
}
