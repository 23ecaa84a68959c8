package wait

import (
	"cmp"
	"context"
	"time"

	"github.com/cenkalti/backoff/v7"
)

// Until calls the done function immediately and then once per interval, until it returns true or an error. If ctx is done first, Until
// returns ctx's error.
func Until(ctx context.Context, interval time.Duration, done func() (bool, error)) error {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		ok, err := done()
		if ok || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
	}
}

// Retry calls try, and again after each interval while isTemporary accepts its error, for at most the limit. A limit of 0 means none. It
// returns the last error, or ctx's error.
func Retry(ctx context.Context, interval, limit time.Duration, try func() error, isTemporary func(error) bool) error {
	var isFinal bool
	_, err := backoff.Retry(ctx, func() (none struct{}, _ error) {
		err := try()
		if isFinal = err == nil || !isTemporary(err); isFinal {
			return none, backoff.Permanent(err)
		}
		return none, err
	}, backoff.WithBackOff(backoff.NewConstantBackOff(interval)), backoff.WithMaxElapsedTime(limit))
	if isFinal {
		return backoff.LastError(err)
	}
	return cmp.Or(ctx.Err(), backoff.LastError(err))
}
