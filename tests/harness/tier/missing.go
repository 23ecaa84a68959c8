package tier

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
)

// IsCI reports whether a test that lacks a prerequisite must fail.
func IsCI() bool { return os.Getenv("CI") == "true" }

// Missing skips the test because a prerequisite is missing. In CI it fails the test instead.
func Missing(t testing.TB, reason string) {
	t.Helper()
	if IsCI() {
		t.Fatal(reason)
	}
	t.Skip(reason)
}

// NeedPrograms calls Missing unless all programs are installed.
func NeedPrograms(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			Missing(t, fmt.Sprintf("needs %s: run `make deps`", name))
		}
	}
}

// NeedRoot calls Missing unless the test runs as root.
func NeedRoot(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		Missing(t, "needs root")
	}
}
