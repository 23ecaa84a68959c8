//go:build !linux

package vdisk

import "os"

func identityOf(file *os.File) (identity, error) { return identityFrom(file.Stat()) }

// identityAt returns the identity of path, without following a symbolic link.
func identityAt(path string) (identity, error) { return identityFrom(os.Lstat(path)) }

// identityFrom identifies a file only by its size and modification time. Exports, which need more, run on Linux.
func identityFrom(info os.FileInfo, err error) (identity, error) {
	if err != nil {
		return identity{}, err
	}
	changed := info.ModTime().UnixNano()
	return identity{Time: changed, Bytes: info.Size(), Changed: changed}, nil
}
