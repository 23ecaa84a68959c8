package tier

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Seed returns the seed for a test's random choices, and logs it. The seed is fixed, except that `make test-long` draws a new one. If the
// environment variable is set, its value is the seed, so that a failure can be repeated.
func Seed(t testing.TB, variable string) uint64 {
	t.Helper()
	seed := uint64(1)
	if text := os.Getenv(variable); text != "" {
		var err error
		if seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatalf("%s: %v", variable, err)
		}
	} else if IsLong() {
		seed = rand.Uint64N(1e6)
	}
	t.Logf("%s=%d", variable, seed)
	return seed
}
