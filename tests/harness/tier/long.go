package tier

import (
	"os"
	"testing"
)

// IsLong reports whether tests should run exhaustively.
func IsLong() bool { return os.Getenv("HOLDFAST_TEST_LONG") != "" }

// Long skips the test unless it runs in `make test-long`.
func Long(t testing.TB) {
	t.Helper()
	if !IsLong() {
		t.Skip("it takes minutes: `make test-long` runs it")
	}
}
