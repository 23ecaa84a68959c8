package runner

import (
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/usb"
)

// BackupDisks is the subject kind of the plans that format a USB disk for backups.
const BackupDisks = usb.Subject

// Formatter plans and runs those plans.
type Formatter = usb.Formatter

// NewFormatter returns a Formatter for the disks of a configuration.
func NewFormatter(disks disk.Config) Formatter {
	return Formatter{Finder: usb.Finder{Disks: disks, Run: command.System{}}}
}
