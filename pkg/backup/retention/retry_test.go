package retention

import (
	"testing"
	"time"
)

func TestRetryPauseDoublesUpToItsLimit(t *testing.T) {
	at := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for failure, pause := range map[Failure]time.Duration{
		{at, 1, false}: time.Minute, {at, 3, false}: 4 * time.Minute, {at, 99, false}: 15 * time.Minute, {at, 0, false}: 15 * time.Minute,
		{at, 7, true}: 64 * time.Minute, {at, 99, true}: 12 * time.Hour, {at, 0, true}: 12 * time.Hour,
	} {
		if failure.MayRetry(at.Add(pause-time.Second)) || !failure.MayRetry(at.Add(pause)) || !failure.MayRetry(at.AddDate(0, 0, -2)) {
			t.Errorf("%+v is not retried after exactly %s, or not after the clock has jumped back", failure, pause)
		}
	}
}
