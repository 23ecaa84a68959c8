// Package scratch gives tests directories for clusters and disks. Their paths are short enough for Unix sockets, and the next test run
// removes the directories that a killed or failed run has left.
package scratch

import (
	"cmp"
	"os"
	"testing"
)

// Prefix begins the name of every directory that Dir creates.
const Prefix = "t."

// Root returns the state directory of the test runs.
func Root() string { return cmp.Or(os.Getenv("HOLDFAST_TEST_STATE"), "/var/tmp/hf-test") }

// Dir creates a directory below Root. The caller removes it.
func Dir(t testing.TB, name string) string {
	t.Helper()
	if err := os.MkdirAll(Root(), 0o755); err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp(Root(), Prefix+name)
	if err != nil {
		t.Fatal(err)
	}
	return dir
}
