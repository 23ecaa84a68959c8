package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestASignalEndsEveryCommand(t *testing.T) {
	for name, c := range map[string]struct {
		watches, cleansUp bool
		signals           []os.Signal
		status            int
		after             time.Duration // elapsed time on the test's fake clock
	}{
		"one that ignores its context": {signals: []os.Signal{syscall.SIGTERM}, status: 143},
		"one that cleans up":           {watches: true, cleansUp: true, signals: []os.Signal{syscall.SIGINT}, status: 1},
		"one whose cleanup hangs":      {watches: true, signals: []os.Signal{syscall.SIGINT}, status: 130, after: cleanupTimeout},
		"the same, interrupted twice":  {watches: true, signals: []os.Signal{syscall.SIGINT, syscall.SIGINT}, status: 130},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				signals, exit := make(chan os.Signal, len(c.signals)), make(chan struct{})
				defer close(exit)
				start := time.Now()
				status := runInterruptible(signals, io.Discard, func(ctx context.Context) int {
					if c.watches {
						derived, cancel := context.WithTimeout(ctx, time.Hour)
						defer cancel()
						ctx = derived
					}
					for _, s := range c.signals {
						signals <- s
					}
					if c.cleansUp {
						<-ctx.Done()
					} else {
						<-exit
					}
					return 1
				})
				if took := time.Since(start); status != c.status || took != c.after {
					t.Errorf("status %d after %s, want %d after %s", status, took, c.status, c.after)
				}
			})
		})
	}
}

func TestOnlyASignalIsReportedAsAnInterruption(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	err := fmt.Errorf("convert a.vmdk: %w", context.Canceled)
	before := errorText(ctx, err)
	cancel()
	if after := errorText(ctx, err); before != err.Error() || after != "convert a.vmdk: interrupted" {
		t.Errorf("got %q before the signal, and %q after it", before, after)
	}
}
