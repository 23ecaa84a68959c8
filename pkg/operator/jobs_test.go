package operator

import (
	"context"
	"errors"
	"testing"
)

func TestOnlyAFailedJobIsRetriedAtOnce(t *testing.T) {
	var j jobs
	runs, result := 0, errors.New("waiting")
	want := func(n int) {
		t.Helper()
		_ = j.do(t.Context(), "key", "1", func(context.Context) error { runs++; return result }, func() {})
		if j.running.Wait(); runs != n {
			t.Fatalf("%d runs, want %d", runs, n)
		}
	}
	want(1)
	want(1)
	result = nil
	j.retryNow("key")
	want(2)
	j.retryNow("key")
	want(2)
}
