package ceph

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// electionTimeout is how long a cluster may take for an election.
const electionTimeout = 2 * time.Minute

// retryInterval is the pause between two attempts.
const retryInterval = time.Second

// Passing reports whether an error may be temporary, as during a monitor election or a manager failover.
func Passing(err error) bool { return errors.Is(err, fault.Unavailable) }

// Order sends a command to the monitors and waits for the response, even if ctx is cancelled meanwhile. Otherwise the command could take
// effect late, after the caller's work has been restarted.
func Order(ctx context.Context, c Cluster, command map[string]any, data []byte) error {
	if err := ctx.Err(); err != nil {
		return err //nolint:wrapcheck // the error of the caller's context
	}
	_, err := c.Mon(context.WithoutCancel(ctx), command, data)
	return err
}

// Patiently calls try, and retries it after temporary errors for up to two minutes. After each temporary error, it calls its second
// callback. It returns the last error, or the context's error.
func Patiently(ctx context.Context, failed func(), try func() error) error {
	return wait.Retry(ctx, retryInterval, electionTimeout, try, func(err error) bool {
		if !Passing(err) {
			return false
		}
		failed()
		return true
	})
}
