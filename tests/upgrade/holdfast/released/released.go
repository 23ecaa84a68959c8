// Package released extracts the programs and files of released versions from this repository's history. Later versions must be able to open
// their data.
package released

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/checkout"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// Commit is the oldest version that counts as released. Every later version must open its data.
const Commit = "93d3061d7ef6505f4eb1a4600bc585e6cfce9073"

// Second is the commit of the second released version. That version introduced buckets, descriptions on a stack's disks, and the operator.
const Second = "58dc6d25ee337fd06880213bb0a59316fc42bfa0"

// Third is the commit of the third released version. That version introduced remembered mounts, key exports, DB devices, notification
// targets and certificates.
const Third = "fc199dac5e2cecdc91c04a9f361ae866b2ac46db"

// Fourth is the commit of the fourth released version. That version introduced members, rosters, client files, backups and their rules.
const Fourth = "fbc2cbe208a79337eca06f9a8aef6ade03199e05"

// Fifth is the commit of the fifth released version. That version introduced shares and their users, OSDs on claims, rotated keys and the
// web page's history.
const Fifth = "aa6b4430c3d1db96a0de512381a7cc2b26ca4ea0"

// Sixth is the commit of the sixth released version. That version introduced the web page's accounts, mirrors and take-overs from Rook.
const Sixth = "0a2bc4acce92767ceedd2f9e88e394f92563399f"

// Seventh is the commit of the seventh released version. That version introduced backups of buckets and the settings of mirrors.
const Seventh = "59277f5e6b3ede686a68d31161844a46259ed819"

// Latest is the only released version that may run in one cluster with the current programs.
const Latest = Seventh

// All returns the commits of the released versions, oldest first.
func All() []string { return []string{Commit, Second, Third, Fourth, Fifth, Sixth, Seventh} }

// Programs returns the directory of the programs of Commit.
func Programs(t testing.TB) string {
	t.Helper()
	return ProgramsOf(t, Commit)
}

// ProgramsOf returns the directory of a commit's programs. They are built once and kept in the user's cache.
func ProgramsOf(t testing.TB, commit string) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(cache, "holdfast", "released", commit)
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	needHistory(t, commit)
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		t.Fatal(err)
	}
	work, err := os.MkdirTemp(filepath.Dir(dir), "build")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(work)
	build(t, commit, work)
	// Tests of several packages may build concurrently; the first rename wins.
	if err := os.Rename(filepath.Join(work, "bin"), dir); err != nil && !os.IsExist(err) {
		t.Fatal(err)
	}
	return dir
}

// needHistory skips the test, or fails it in CI, if the repository lacks the commit.
func needHistory(t testing.TB, commit string) {
	t.Helper()
	if out, err := git("cat-file", "-e", commit+"^{commit}").CombinedOutput(); err != nil {
		tier.Missing(t, fmt.Sprintf("needs commit %.7s, whose programs it builds, and this copy of the repository does not have it (%s): "+
			"run `git fetch --unshallow`, or clone it without --depth", commit, strings.TrimSpace(string(out))))
	}
}

// build unpacks the commit below work and builds its programs into work/bin.
func build(t testing.TB, commit, work string) {
	t.Helper()
	source := filepath.Join(work, "source")
	if err := os.Mkdir(source, 0o755); err != nil {
		t.Fatal(err)
	}
	unpack(t, commit, source)
	if reason := whyNotOwnLibraries(source); reason != "" {
		t.Logf("commit %.7s is built with the current versions of its libraries: %s", commit, reason)
		if err := useCurrentLibraries(source); err != nil {
			t.Fatal(err)
		}
	}
	arguments := []string{"build", "-mod=mod", "-trimpath", "-ldflags", "-s -w -X main.version=released", "-o", work + "/bin/"}
	arguments = append(arguments, "./cmd/holdfast", "./cmd/holdfastd")
	if commit == Second || commit == Latest { // no test runs the other operators
		arguments = append(arguments, "./cmd/holdfast-operator")
	}
	t.Logf("building commit %.7s", commit)
	if out, err := goCommand(source, arguments...).CombinedOutput(); err != nil {
		t.Fatalf("build commit %.7s: %v\n%s", commit, err, out)
	}
}

// Files extracts the files below the given paths from a commit into dir. If no path is given, it extracts all files.
func Files(t testing.TB, commit, dir string, paths ...string) {
	t.Helper()
	needHistory(t, commit)
	unpack(t, commit, dir, paths...)
}

func unpack(t testing.TB, commit, dir string, paths ...string) {
	t.Helper()
	archive, err := git(append([]string{"archive", commit}, paths...)...).Output()
	if err != nil {
		t.Fatalf("read commit %.7s: %v", commit, err)
	}
	tar := exec.Command("tar", "-x", "-C", dir)
	tar.Stdin = bytes.NewReader(archive)
	if out, err := tar.CombinedOutput(); err != nil {
		t.Fatalf("unpack commit %.7s: %v\n%s", commit, err, out)
	}
}

// git returns a git command that runs at the root of this repository.
func git(args ...string) *exec.Cmd {
	return exec.Command("git", append([]string{"-C", checkout.Path(".")}, args...)...)
}
