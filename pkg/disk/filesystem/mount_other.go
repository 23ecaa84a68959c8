//go:build !linux

package filesystem

import (
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func needsLinux(path string) error {
	return fault.New(fault.Unsupported, "mounting a file system at %s needs Linux", path)
}

// MountedFrom returns fault.Unsupported.
func MountedFrom(_, path string) (bool, error) { return false, needsLinux(path) }

// Mount returns fault.Unsupported.
func Mount(_, _, path string) error { return needsLinux(path) }

// Unmount returns fault.Unsupported.
func Unmount(path string) error { return needsLinux(path) }

// MountedSize returns fault.Unsupported.
func MountedSize(_, _, path string) (storage.Bytes, error) { return 0, needsLinux(path) }
