//go:build !linux

package osfile

import "os"

// Clone reports that blocks cannot be shared.
func Clone(_, _ *os.File) bool { return false }

// CanClone reports that blocks cannot be shared.
func CanClone(*os.File) bool { return false }

// CloneRange reports that blocks cannot be shared.
func CloneRange(_ *os.File, _ int64, _ *os.File, _, _ int64) (done, possible bool) {
	return false, false
}

// SectorSize returns 0, because only Linux's devices are supported.
func SectorSize(*os.File) int64 { return 0 }

// WriteUncached writes nothing.
func WriteUncached(*os.File, []byte, int64) int { return 0 }

// StartWriteback does nothing.
func StartWriteback(_ *os.File, _, _ int64) {}

// DropCache does nothing.
func DropCache(_ *os.File, _, _ int64) {}

// DropDeviceCache does nothing.
func DropDeviceCache(*os.File) error { return nil }

// Zero reports that the caller must write the zeros.
func Zero(_ *os.File, _, _ int64) bool { return false }

// RereadPartitions does nothing.
func RereadPartitions(*os.File) {}

// IsLocked reports false: this system cannot distinguish a record lock from this process's own lock on the file.
func IsLocked(_ string, _, _ int64) (bool, error) { return false, nil }

// DeviceWrites returns "", because only Linux's devices are supported.
func DeviceWrites(os.FileInfo) string { return "" }
