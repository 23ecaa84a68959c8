package preflight

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// maxDrift is the maximum allowed difference between the monitors' clocks (mon_clock_drift_allowed).
const maxDrift = 50 * time.Millisecond

// clock is the kernel's state of clock synchronisation.
type clock struct {
	synchronised bool
	off          time.Duration // the known error, in either direction
}

// readClock calls adjtimex(2) without a mode, which changes nothing.
func readClock() (clock, error) {
	var t unix.Timex
	state, err := unix.Adjtimex(&t)
	if err != nil {
		return clock{}, fmt.Errorf("read the clock's state: %w", err)
	}
	return clockOf(t, state), nil
}

func clockOf(t unix.Timex, state int) clock {
	unit := time.Microsecond
	if t.Status&unix.STA_NANO != 0 {
		unit = time.Nanosecond
	}
	off := max((time.Duration(t.Offset) * unit).Abs(), time.Duration(t.Esterror)*time.Microsecond)
	return clock{synchronised: state != unix.TIME_ERROR && t.Status&unix.STA_UNSYNC == 0, off: off}
}

func judgeClock(c clock) Finding {
	const check = "clock"
	switch {
	case !c.synchronised:
		return Finding{
			check, Warning, "not synchronized", fmt.Sprintf("run apt-get install chrony, because the clocks of monitors must not differ by more "+
				"than %s",
				maxDrift),
		}
	case c.off >= maxDrift:
		return Finding{check, Warning, fmt.Sprintf("synchronized, but still off by %s", c.off.Round(time.Millisecond)),
			fmt.Sprintf("wait, and check again (chronyc tracking): the clocks of monitors must not differ by more than %s", maxDrift)}
	}
	return Finding{check, OK, fmt.Sprintf("synchronized, off by %s", c.off.Round(10*time.Microsecond)), ""}
}
