package attach

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// SetReadOnly sets a block device's read-only flag (BLKROSET). A loop device keeps this flag when it is reused for another file.
func SetReadOnly(device string, readOnly bool) error {
	f, err := os.Open(device)
	if err != nil {
		return fmt.Errorf("set %s read-only (%t): %w", device, readOnly, err)
	}
	defer f.Close()
	value := 0
	if readOnly {
		value = 1
	}
	if err := unix.IoctlSetPointerInt(int(f.Fd()), unix.BLKROSET, value); err != nil {
		return fmt.Errorf("set %s read-only (%t): %w", device, readOnly, err)
	}
	return nil
}
