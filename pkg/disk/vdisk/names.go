package vdisk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/osfile"
)

// sameName reports whether two names are the same file on Windows or macOS, which ignore letter case and, on macOS, the Unicode form.
func sameName(a, b string) bool {
	return a == b || utf8.ValidString(a) && utf8.ValidString(b) && strings.EqualFold(norm.NFC.String(a), norm.NFC.String(b))
}

// matchName returns the entry of names that matches a file name from an image, or "". An exact match wins, and several inexact matches are
// an error.
func matchName(names []string, want string) (string, error) {
	if slices.Contains(names, want) {
		return want, nil
	}
	found := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !sameName(name, want) })
	if len(found) > 1 {
		return "", fault.New(fault.Precondition, "the image refers to %q, which matches several files, %q: rename the correct file to "+
			"exactly that name",
			want, found)
	}
	return strings.Join(found, ""), nil
}

// localName converts a path of any system to this system's form, and reports whether it stays inside the directory that it is relative to.
func localName(name string) (string, bool) {
	clean := filepath.Clean(filepath.FromSlash(strings.ReplaceAll(name, `\`, "/")))
	return clean, filepath.IsLocal(clean)
}

// openBelow opens and locks a regular file that an image refers to, and returns its path. The file must be in or below the folder, and
// links must stay inside it. Otherwise an untrusted image could pull any local file into the converted disk.
func openBelow(folder, name string) (*filelock.File, string, error) {
	clean, local := localName(name)
	if !local {
		return nil, "", fault.New(fault.Precondition, "the image refers to the file %q, which is outside its directory %s: "+
			"if you trust the image, move the file there and correct the descriptor", name, folder)
	}
	root, err := os.OpenRoot(folder)
	if err != nil {
		return nil, "", err
	}
	defer func() { _ = root.Close() }()
	if _, err := root.Lstat(clean); errors.Is(err, fs.ErrNotExist) {
		if clean, err = respell(root, clean); err != nil {
			return nil, "", err
		}
	}
	opened, err := root.OpenFile(clean, os.O_RDONLY|osfile.NonBlock, 0)
	if err != nil {
		return nil, "", err
	}
	file := filelock.Wrap(opened)
	info, err := file.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fault.New(fault.Unsupported, "%s is not a regular file: an image may only refer to regular files", file.Name())
	}
	if err == nil {
		err = lockShared(file)
	}
	if err != nil {
		return nil, "", errors.Join(err, file.Close())
	}
	return file, filepath.Join(folder, clean), nil
}

// respell corrects a path to the spelling of the existing files (see sameName). It returns the path unchanged if nothing matches.
func respell(root *os.Root, path string) (string, error) {
	found := "."
	for element := range strings.SplitSeq(path, string(filepath.Separator)) {
		var names []string
		if dir, err := root.OpenFile(found, os.O_RDONLY|osfile.NonBlock, 0); err == nil {
			names, _ = dir.Readdirnames(0) // opening the file reports the error
			_ = dir.Close()
		}
		name, err := matchName(names, element)
		if name == "" {
			return path, err
		}
		found = filepath.Join(found, name)
	}
	return found, nil
}

// lockShared takes a shared lock, so that no other Holdfast process grows the image while it is read. Devices are locked too.
func lockShared(file *filelock.File) error {
	if err := file.TryLock(filelock.Shared); errors.Is(err, fault.Busy) {
		return fault.New(fault.Busy, "%s is being changed by another process", file.Name())
	}
	return nil // on a file system without locks, no other process holds any
}
