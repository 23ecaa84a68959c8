package machinecmd

import (
	"testing"
	"time"
)

func TestWatchdogPausesLongerAfterEachStartUntilAUserIntervenes(t *testing.T) {
	var w watchdog
	now := time.Now()
	check := func(needed, listening bool) bool {
		now = now.Add(watchdogInterval)
		return w.mustStart(now, needed, listening)
	}
	wantStartAfter := func(want time.Duration) {
		t.Helper()
		since := now
		for due := false; !due && now.Sub(since) < time.Hour; {
			due = check(true, false)
		}
		w.recordStart(now)
		if now.Sub(since) != want {
			t.Fatalf("started after %s, want %s", now.Sub(since), want)
		}
	}
	if check(true, false) || check(true, true) || check(false, false) || check(false, false) {
		t.Fatal("a supervisor was started during a re-execution, or for a stopped cluster")
	}
	wantStartAfter(2 * watchdogInterval)
	wantStartAfter(firstWatchdogPause)
	check(true, true)
	wantStartAfter(2*firstWatchdogPause - watchdogInterval)

	check(false, false) // holdfast down
	wantStartAfter(2 * watchdogInterval)

	check(true, false)
	check(true, false)
	check(true, true) // holdfast up
	wantStartAfter(2 * watchdogInterval)
}
