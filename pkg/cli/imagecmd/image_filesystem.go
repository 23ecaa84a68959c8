//go:build linux

package imagecmd

import (
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/inspect"
)

// Mountable reports whether a volume can have a file system of this type.
func Mountable(kind string) bool { return kind == filesystem.XFS || kind == filesystem.Ext4 }

// FileSystemOf returns the type of the mountable file system that fills an image, or "" if there is none.
func FileSystemOf(image *vdisk.Image) string {
	if layout, err := inspect.Look(image); err == nil && Mountable(layout.Whole) {
		return layout.Whole
	}
	return ""
}

func fileSystemOfFile(path string) string {
	image, err := vdisk.Open(path, vdisk.Options{SkipChecksums: true})
	if err != nil {
		return ""
	}
	defer func() { _ = image.Close() }()
	return FileSystemOf(image)
}
