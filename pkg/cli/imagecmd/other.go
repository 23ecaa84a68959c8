//go:build !linux

package imagecmd

import (
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

func imageImport() *cobra.Command { return console.LinuxOnly("import") }
func imageExport() *cobra.Command { return console.LinuxOnly("export") }

// isBlockDevice also accepts macOS's character devices for disks, and Windows' device paths.
func isBlockDevice(path string) bool {
	if strings.HasPrefix(path, `\\.\`) {
		return true
	}
	info, err := os.Stat(path)
	return err == nil && info.Mode()&fs.ModeDevice != 0
}

func sharesBlocks(_, _ string) bool { return false }

func (c *conversion) confirmDevice(*cobra.Command, int64) ([]string, error) {
	return nil, fault.New(fault.Unsupported, "writing to the device %s needs Linux: convert to a file whose name ends in .img, and copy that "+
		"to the device with another program", c.Path)
}
