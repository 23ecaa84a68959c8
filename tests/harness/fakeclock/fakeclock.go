// Package fakeclock runs tests with a simulated clock.
package fakeclock

import (
	"runtime"
	"testing"
	"testing/synctest"
)

// Test runs synctest.Test on one processor. Do not call it from a parallel test.
//
// With the race detector, Go 1.26 makes all timers of a bubble share one detector context. If two threads simultaneously fire timers that
// are already due, the test binary crashes with a segmentation fault (see golang/go#78156). The detector still finds races on one
// processor, because it compares the order of events and not their times.
func Test(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, f)
}
