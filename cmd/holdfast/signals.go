package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// cleanupTimeout is how long a cancelled command may take to undo its changes. Every command is safe to kill, so exceeding the limit loses
// no data.
const cleanupTimeout = 15 * time.Second

// watchedContext records whether a command has ever checked for cancellation. A command that never checked has nothing to clean up: it is
// calculating, reading a file or waiting for input.
type watchedContext struct {
	context.Context
	watched atomic.Bool
}

// Done implements context.Context.
func (c *watchedContext) Done() <-chan struct{} {
	c.watched.Store(true)
	return c.Context.Done()
}

// Err implements context.Context.
func (c *watchedContext) Err() error {
	c.watched.Store(true)
	return c.Context.Err()
}

// runInterruptible runs a command and returns its exit status. A signal cancels the command's context. If the command does not watch the
// context, or after a second signal or cleanupTimeout, runInterruptible returns without waiting for the command, and the caller must exit.
func runInterruptible(signals <-chan os.Signal, stderr io.Writer, command func(context.Context) int) int {
	cancellable, cancel := context.WithCancel(context.Background())
	defer cancel()
	ctx := &watchedContext{Context: cancellable}
	done := make(chan int, 1)
	go func() { done <- command(ctx) }()

	var received os.Signal
	select {
	case code := <-done:
		return code
	case received = <-signals:
	}
	cancel()
	number, _ := received.(syscall.Signal)
	status := 128 + int(number) // the exit status that shells use for a signal
	notice, limit := time.After(time.Second), time.After(cleanupTimeout)
	for ctx.watched.Load() {
		select {
		case code := <-done:
			return code
		case <-notice:
			fmt.Fprintln(stderr, "\ncleaning up; press Ctrl-C again to exit at once")
		case <-signals:
			return status
		case <-limit:
			fmt.Fprintln(stderr, "error: interrupted, and the cleanup did not finish: repeat the command")
			return status
		}
	}
	return status
}

// errorText returns the message of a command's error. After a signal, it replaces Go's words for the cancellation.
func errorText(ctx context.Context, err error) string {
	if ctx.Err() == nil {
		return err.Error()
	}
	return strings.ReplaceAll(err.Error(), context.Canceled.Error(), "interrupted")
}
