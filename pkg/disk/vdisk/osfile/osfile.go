// Package osfile has the file operations that differ between Linux, macOS and Windows. Where a system lacks an optimisation, the function
// reports that nothing was done, and the caller uses plain reads and writes.
package osfile

import (
	"io/fs"
	"os"
)

// IsDevice reports whether a path leads to a device.
func IsDevice(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&fs.ModeDevice != 0
}
