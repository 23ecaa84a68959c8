// Package pathid compares paths by the place that they lead to. One directory can have many names: through symbolic links, through bind
// mounts, and relative to the working directory. The kernel's tables show only names without links.
//
// Invariant: the last element of a path is only tested for being a link, so a path may be a dead or hung mount point.
//
// It imports no other package of Holdfast.
package pathid

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const separator = string(filepath.Separator)

// maxLinks is the number of links that Linux follows in one path (path_resolution(7)).
const maxLinks = 40

// Abs returns an absolute path to the same place. Unlike filepath.Abs, it interprets ".." as the kernel does: after a link, ".." is the
// parent of the link's target. Links after the last ".." stay in the result.
func Abs(path string) (string, error) {
	if !slices.Contains(strings.Split(path, separator), "..") {
		return filepath.Abs(path)
	}
	if !filepath.IsAbs(path) {
		working, err := os.Getwd()
		if err != nil {
			return "", err
		}
		path = working + separator + path
	}
	const up = separator + ".." + separator
	end := strings.LastIndex(path+separator, up) + len(up) - 1
	return filepath.Join(follow(separator, path[:end]), path[end:]), nil
}

// Resolve returns a path as the kernel's tables show it: absolute and without links. The path need not exist.
func Resolve(path string) string {
	if abs, err := Abs(path); err == nil {
		return follow(separator, abs)
	}
	return path
}

// ResolveIn is Resolve for an absolute path of the machine whose root directory is mounted at root. The result starts with root.
func ResolveIn(root, path string) string { return filepath.Join(root, follow(root, path)) }

// follow replaces the links in an absolute path below root.
func follow(root, path string) string {
	resolved, rest := separator, strings.Split(path, separator)
	for links := 0; len(rest) > 0; {
		next := filepath.Join(resolved, rest[0])
		rest = rest[1:]
		target, err := os.Readlink(filepath.Join(root, next))
		if err != nil || links == maxLinks {
			resolved = next
			continue
		}
		links++
		if filepath.IsAbs(target) {
			resolved = separator
		}
		rest = append(strings.Split(target, separator), rest...)
	}
	return resolved
}

// Same reports whether two paths lead to the same place.
func Same(a, b string) bool { return Find(a).Is(Resolve(b)) }

// Within reports whether a path leads to dir or to a place below it.
func Within(path, dir string) bool { return Find(dir).Contains(Resolve(path)) }

// relative returns the part of a clean path that follows dir, which is "" for dir itself. ok is false if the path is not within dir.
func relative(path, dir string) (rest string, ok bool) {
	if path == dir {
		return "", true
	}
	return strings.CutPrefix(path, strings.TrimSuffix(dir, separator)+separator)
}
