package bucket

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"unicode/utf8"
)

// OddDir is the directory in backup.DataDir for the objects whose keys are not paths.
const OddDir = ".holdfast-odd-keys"

const maxName = 255

func isNoName(name string) bool {
	return name == "" || name == "." || name == ".." || len(name) > maxName
}

// isPath reports whether a key names a file below a directory, and no other key names the same.
func isPath(key string) bool {
	parts := strings.Split(key, "/")
	return parts[0] != OddDir && utf8.ValidString(key) && !strings.ContainsRune(key, 0) && !slices.ContainsFunc(parts, isNoName)
}

// oddPath gives an object a directory of its own. It keeps the usable names of the key, so that a search finds the object.
func oddPath(key string) string {
	sum := sha256.Sum256([]byte(key))
	parts := strings.Split(strings.ReplaceAll(key, "\x00", "_"), "/")
	for i, name := range parts {
		parts[i] = strings.ToValidUTF8(name[max(0, len(name)-maxName):], "")
	}
	return OddDir + "/" + hex.EncodeToString(sum[:16]) + "/" + cmp.Or(strings.Join(slices.DeleteFunc(parts, isNoName), "/"), "_")
}

// assignPaths takes the objects in the order of their keys. Of `a` and `a/b`, the first becomes odd, because the second may be one of many.
func assignPaths(objects []*object) {
	for _, o := range objects {
		below, _ := find(objects, o.key+"/")
		o.path = o.key
		if !isPath(o.key) || below < len(objects) && strings.HasPrefix(objects[below].key, o.key+"/") {
			o.path = oddPath(o.key)
		}
	}
}

func find(objects []*object, key string) (int, bool) {
	return slices.BinarySearchFunc(objects, key, func(o *object, key string) int { return strings.Compare(o.key, key) })
}

// comparePaths gives the order in which restic visits files: that of the names in each directory.
func comparePaths(a, b string) int {
	i := 0
	for i < len(a) && i < len(b) && a[i] == b[i] {
		i++
	}
	switch {
	case i == len(a) || i == len(b):
		return len(a) - len(b)
	case a[i] == '/':
		return -1
	case b[i] == '/':
		return 1
	}
	return int(a[i]) - int(b[i])
}
