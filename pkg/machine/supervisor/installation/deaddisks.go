package installation

import (
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// DiskLabel identifies an OSD's disk. It is recorded while the disk works, because a dead disk no longer reports its serial number.
type DiskLabel struct {
	ID     storage.DiskID `json:"id"`
	Device string         `json:"device"` // the device name when the label was recorded
	Serial string         `json:"serial,omitempty"`
	Model  string         `json:"model,omitempty"`
	Whole  bool           `json:"whole,omitempty"` // the OSD starts at the disk's first block
	File   string         `json:"-"`               // instead of the other fields: the path of an OSD's file
}

func (l DiskLabel) String() string {
	if l.File != "" {
		return "the file " + l.File
	}
	if l.Serial == "" {
		return "the disk " + string(l.ID)
	}
	return "the disk with serial number " + l.Serial + " (" + strings.TrimSpace(l.Model+" "+l.Device) + ")"
}
