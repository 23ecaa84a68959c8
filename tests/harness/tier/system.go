// Package tier marks the tests that `make test` and `make test-unit` skip. A system test starts Ceph's daemons, a browser or an API server,
// or uses loop devices or network namespaces. A long test repeats, samples or waits.
package tier

import (
	"os"
	"testing"
)

// SystemVariable is the environment variable that enables system tests.
const SystemVariable = "HOLDFAST_TEST_SYSTEM"

// IsSystem reports whether system tests should run. `make test-long` includes them.
func IsSystem() bool { return os.Getenv(SystemVariable) != "" || IsLong() }

// System skips the test unless system tests should run.
func System(t testing.TB) {
	t.Helper()
	if !IsSystem() {
		t.Skip("a system test: `make test-system` runs it, and so does `go test` with " + SystemVariable + "=1")
	}
}

// SystemAsRoot is like Only, and fails the test if it should run but lacks root.
func SystemAsRoot(t testing.TB) {
	t.Helper()
	System(t)
	if os.Geteuid() != 0 {
		t.Fatal("this system test needs root")
	}
}
