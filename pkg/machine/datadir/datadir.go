// Package datadir checks and chooses the name of a data directory, and records whether its cluster should be running.
//
// Invariant: while a cluster runs, all programs use the name under which it was started. The name is part of the daemons' command lines
// and of the volumes' staging paths, by which later commands recognise them.
//
// It imports no service.
package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
)

func nameFile(dir string) string { return filepath.Join(dir, "run", "data-dir") }

// bootLine is the first line of the name file, so that a reboot invalidates the file.
func bootLine() string {
	boot, _ := process.Boot() // without /proc, no daemon can be found anyway
	return boot + "\n"
}

// Name returns the name under which the running cluster in dir was started, if that name still leads to the same directory. Otherwise, as
// for a stopped cluster or a copy of the directory, it returns dir.
func Name(dir string) string {
	recorded, _ := os.ReadFile(nameFile(dir))
	name, ofThisBoot := strings.CutPrefix(string(recorded), bootLine())
	if !ofThisBoot || name == dir || !filepath.IsAbs(name) {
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
	return durable.WriteFile(nameFile(dir), []byte(bootLine()+dir), 0o644)
}

// Forget lets the next start choose another name. Call it when all processes of the cluster have exited.
func Forget(dir string) error {
	if err := os.Remove(nameFile(dir)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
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
