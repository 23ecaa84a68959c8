//go:build race

package placement_test

// racing reports whether the race detector is on.
const racing = true
