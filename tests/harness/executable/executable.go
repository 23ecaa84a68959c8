// Package executable writes programs and scripts that a test then runs.
package executable

import (
	"os"
	"syscall"
)

// Write creates an executable file. No goroutine can fork meanwhile. Otherwise the child would have the file open for writing until it
// calls exec, and running the file would fail with ETXTBSY.
func Write(path string, content []byte) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, content, 0o700)
}
