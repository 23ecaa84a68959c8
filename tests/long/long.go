// Package long lets tests check whether they run under `make test-long`, where they may spend more time on repetition, sampling and
// waiting.
package long

import (
	"os"
	"testing"
)

// Wanted reports whether tests should run exhaustively.
func Wanted() bool { return os.Getenv("HOLDFAST_TEST_LONG") != "" }

// Only skips the test unless it runs in `make test-long`.
func Only(t testing.TB) {
	t.Helper()
	if !Wanted() {
		t.Skip("it takes minutes: `make test-long` runs it")
	}
}
