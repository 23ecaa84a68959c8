package observe

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyAFailedJobIsRetriedAtOnce(t *testing.T) {
	j := Jobs{Lifetime: t.Context()}
	runs, result := 0, errors.New("waiting")
	want := func(n int) {
		t.Helper()
		_ = j.Do("key", "1", func(context.Context) error { runs++; return result }, func() {})
		j.running.Wait()
		if runs != n {
			t.Fatalf("%d runs, want %d", runs, n)
		}
	}
	want(1)
	want(1)
	result = nil
	j.RetryNow("key")
	want(2)
	j.RetryNow("key")
	want(2)
}

func TestAFailedJobIsRetriedWhenItIsDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const runTime = time.Second
		j := Jobs{Lifetime: t.Context()}
		starts := make(chan time.Time, 10)
		for len(starts) < 2 {
			_ = j.Do("key", "1", func(context.Context) error {
				starts <- time.Now()
				time.Sleep(runTime)
				return errors.New("waiting")
			}, func() {})
			time.Sleep(j.NextCheck("key"))
		}
		j.running.Wait()
		if first, second := <-starts, <-starts; second.Sub(first) != runTime+RetryInterval {
			t.Errorf("the retry started %s after the first attempt", second.Sub(first))
		}
	})
}
