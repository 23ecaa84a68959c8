package server

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/tests/bubble"
)

func TestACallThatHangsIsUnavailableBeforeItsDeadline(t *testing.T) {
	hang := func(ctx context.Context, _ any) (any, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	bubble.Test(t, func(t *testing.T) {
		for timeout, want := range map[time.Duration]time.Duration{time.Minute: 59 * time.Second, time.Second: 750 * time.Millisecond} {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			start := time.Now()
			_, err := call(ctx, nil, hang)
			if took := time.Since(start); !errors.Is(err, fault.Unavailable) || took != want {
				t.Errorf("with a timeout of %s: got %v after %s, want Unavailable after %s", timeout, err, took, want)
			}
			cancel()
		}
	})
}
