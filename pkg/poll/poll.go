// Package poll waits for a condition by polling. It imports only the standard library.
package poll

import (
	"context"
	"time"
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
