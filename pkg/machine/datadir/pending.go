package datadir

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
)

// The pending file exists from a start that failed before a supervisor ran, until a supervisor runs or `holdfast down` is called.
func pendingFile(dir string) string { return filepath.Join(dir, "run", "start-pending") }

// RecordPendingStart makes the watchdog repeat a failed start, until the next boot.
func RecordPendingStart(dir string) error {
	return durable.WriteFile(pendingFile(dir), []byte(bootLine()), 0o644)
}

// IsStartPending reports whether a start has failed since the last boot, and should be repeated.
func IsStartPending(dir string) bool {
	boot, err := os.ReadFile(pendingFile(dir))
	return err == nil && string(boot) == bootLine()
}

func endPendingStart(dir string) error {
	if err := os.Remove(pendingFile(dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// IsAddressMissing reports whether this machine does not have an IP address.
func IsAddressMissing(address string) bool {
	if address == "" {
		return false
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(address, "0")) //nolint:noctx // the listener is closed at once
	if err == nil {
		_ = listener.Close() // nothing has connected
	}
	return errors.Is(err, syscall.EADDRNOTAVAIL)
}
