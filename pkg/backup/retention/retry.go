package retention

import "time"

// The longest pauses after a failure. A test, and a backup to a damaged repository, read much more than a backup that fails.
const (
	RetryLimit     = 15 * time.Minute
	SlowRetryLimit = 12 * time.Hour
)

// FirstRetry is the pause after the first of a series of failures.
const FirstRetry = time.Minute

// Elapsed reports whether an interval has passed since a time, or the clock has jumped back.
func Elapsed(since, now time.Time, interval time.Duration) bool {
	return now.Sub(since) >= interval || InFuture(since, now)
}

// Failure is the last failure of a backup or a test.
type Failure struct {
	Time time.Time
	// Count is the number of failures in a row, or 0 if it is not recorded.
	Count int
	// IsSlow is set for a test, and for a backup to a damaged repository.
	IsSlow bool
}

// MayRetry reports whether the next attempt may start. The pause doubles with each failure, up to its limit.
func (f Failure) MayRetry(now time.Time) bool {
	pause := RetryLimit
	if f.IsSlow {
		pause = SlowRetryLimit
	}
	if f.Count > 0 {
		pause = min(FirstRetry<<min(f.Count-1, 20), pause)
	}
	return Elapsed(f.Time, now, pause)
}
