package machine

import (
	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/internal/disks/usbdisk"
)

// BackupDisks is the subject kind of the plans that format a USB disk for backups.
const BackupDisks = usbdisk.Subject

// Formatter plans and runs those plans.
type Formatter = usbdisk.Formatter

// NewFormatter returns a Formatter for the disks of a configuration.
func NewFormatter(disks disk.Config) Formatter {
	return Formatter{Finder: usbdisk.Finder{Disks: disks, Run: command.System{}}}
}
