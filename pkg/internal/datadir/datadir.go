// Package datadir checks and chooses the name of a data directory.
//
// Invariant: while a directory is reachable by the name under which its cluster was started, all programs use that name. The name is part
// of the daemons' command lines and of the volumes' staging paths, by which later commands recognise them.
//
// It imports no service.
package datadir

import (
	"os"
	"path/filepath"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/holdfast-storage/holdfast/pkg/durable"
	"github.com/holdfast-storage/holdfast/pkg/fault"
)

func nameFile(dir string) string { return filepath.Join(dir, "run", "data-dir") }

// Name returns the name under which the cluster in dir was started, if that name still leads to the same directory. Otherwise, as for a
// directory that was moved or copied, it returns dir.
func Name(dir string) string {
	recorded, err := os.ReadFile(nameFile(dir))
	name := string(recorded)
	if err != nil || name == dir || !filepath.IsAbs(name) {
		return dir
	}
	given, _ := os.Stat(dir) // SameFile is false for a missing directory
	if other, err := os.Stat(name); err == nil && os.SameFile(given, other) {
		return name
	}
	return dir
}

// Record stores the name under which the cluster in dir starts. DIR/run must exist.
func Record(dir string) error {
	if recorded, _ := os.ReadFile(nameFile(dir)); string(recorded) == dir { // a full disk must not prevent a start
		return nil
	}
	return durable.WriteFile(nameFile(dir), []byte(dir), 0o644)
}

// unusable lists the characters that a new directory's name must not contain. In ceph.conf, ; and # start a comment, $ starts a variable,
// \ escapes, and a comma separates keyrings. % and ? are special in the URL of a socket, and [ in a search for the directory's files.
const unusable = `;#$\,%?[`

// CheckName returns fault.Invalid if a cluster cannot work in a directory of this name.
func CheckName(dir string) error {
	i := strings.IndexFunc(dir, func(r rune) bool {
		return strings.ContainsRune(unusable, r) || unicode.IsControl(r) || r == utf8.RuneError
	})
	if i < 0 {
		return nil
	}
	_, size := utf8.DecodeRuneInString(dir[i:])
	return fault.New(fault.Invalid, "--data-dir %q contains %q, which Ceph or Holdfast cannot use in a path; nothing was created. "+
		"Choose a name without %s and control characters, or use a symbolic link to the directory",
		dir, dir[i:i+size], strings.Join(strings.Split(unusable, ""), " "))
}
