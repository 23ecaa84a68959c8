package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

// lockState creates the state directory and locks it. A second run would delete the first run's clusters as leftovers, so lockState
// returns an error that names the first run. The kernel releases the lock of a run that is killed.
func lockState(dir, command string) (unlock func(), err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("create the state directory: %w", err)
	}
	record := filepath.Join(dir, "lock") // other checkouts lock the same file
	file, err := os.OpenFile(record, os.O_CREATE|os.O_RDONLY, 0o644)
	if err == nil {
		file.Close()
		unlock, err = scratch.TryLock(record)
	}
	if errors.Is(err, unix.EWOULDBLOCK) {
		owner, _ := os.ReadFile(record) // only for the message
		return nil, fmt.Errorf("another test run (%s) is using %s, and two runs would delete each other's clusters: "+
			"wait until it has finished, or stop it", owner, dir)
	}
	if err != nil {
		return nil, fmt.Errorf("lock the state directory: %w", err)
	}
	checkout, _ := os.Getwd() // only for the message
	owner := fmt.Appendf(nil, "`%s` in %s, started at %s", command, checkout, time.Now().Format(time.DateTime))
	if err := os.WriteFile(record, owner, 0o644); err != nil {
		unlock()
		return nil, fmt.Errorf("record the owner of the state directory: %w", err)
	}
	return unlock, nil
}
