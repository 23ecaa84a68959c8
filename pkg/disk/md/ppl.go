package md

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// Earlier versions gave every RAID5 a partial parity log (PPL). With it, md acknowledges a flush before the members have flushed
// (drivers/md/raid5-ppl.c, ppl_handle_flush_request), so a power cut loses synced writes. The log can also contain entries from before a
// reshape, and the kernel crashes when it replays those. This file removes the log from a running array; assemble removes it from a stopped
// one.

const (
	// allSectors is beyond the end of any array. No other program writes this number to suspend_hi.
	allSectors = "4611686018427387903"
	// drainTimeout limits how long removeLog blocks writes. It is enough for disks that must spin up.
	drainTimeout = 30 * time.Second
)

// removeLog removes the partial parity log while no write uses it. Since Linux 6.7, the kernel itself only waits until the writes are
// acknowledged (raid5_change_consistency_policy no longer quiesces the array). It then frees the log under the stripes and the cache
// flushes that follow each write, and crashes.
func (t Tool) removeLog(ctx context.Context, a Array) error {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	err := t.withWritesBlocked(ctx, a, func() error {
		if err := t.drain(ctx, a); err != nil {
			return err
		}
		return t.set(a.Device, "consistency_policy", PolicyResync)
	})
	if err != nil {
		return fmt.Errorf("remove the parity log of array %s: %w", a.Device, err)
	}
	return nil
}

// withWritesBlocked calls do while the array starts no write. The writes resume even if this process is killed.
func (t Tool) withWritesBlocked(ctx context.Context, a Array, do func() error) error {
	gate, err := t.lockGate(a)
	if err != nil {
		return err
	}
	defer gate.Close()
	stopGuard, err := startGuard(ctx, gate.File)
	if err != nil {
		return fmt.Errorf("start the process that unblocks writes: %w", err)
	}
	err = t.set(a.Device, "suspend_lo", "0")
	if err == nil {
		err = t.set(a.Device, "suspend_hi", allSectors)
	}
	if err == nil {
		err = do()
	}
	return errors.Join(err, t.set(a.Device, "suspend_hi", "0"), stopGuard())
}

// lockGate opens the attribute that blocks an array's writes. Its lock keeps one process from unblocking the writes that another process
// needs blocked. It returns fault.Busy if another process has the lock.
func (t Tool) lockGate(a Array) (*filelock.File, error) {
	gate, err := filelock.Open(filepath.Join(t.Sys, "block", a.Device, "md", "suspend_hi"), os.O_WRONLY, 0)
	if err != nil {
		return nil, err
	}
	if err := gate.TryLock(filelock.Exclusive); err != nil {
		return nil, errors.Join(fmt.Errorf("another process is changing array %s: %w", a.Device, err), gate.Close())
	}
	return gate, nil
}

// startGuard starts a process that writes 0 to the gate as soon as stop is called or this process dies. The kernel has no such mechanism.
// tail prints its last line only at the end of its input, and it shares the gate's lock until it exits.
func startGuard(ctx context.Context, gate *os.File) (stop func() error, err error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	guard, running := errgroup.WithContext(ctx)
	stop = func() error { return errors.Join(w.Close(), guard.Wait()) }
	if _, err := w.WriteString("0\n"); err != nil {
		return nil, errors.Join(err, stop())
	}
	input := int(r.Fd())
	guard.Go(func() error {
		_, err := command.Steady{}.Run(ctx, command.Cmd{Name: "tail", Args: []string{"-n", "1"}, Stdin: r, Stdout: gate})
		return err
	})
	err = wait.Until(running, time.Millisecond, func() (bool, error) { // the process is running once it has read the line
		unread, err := unix.IoctlGetInt(input, unix.TIOCINQ)
		return unread == 0, err
	})
	if err != nil {
		return nil, errors.Join(err, stop())
	}
	return stop, nil
}

// drain waits for the stripes, and then for the cache flushes that they have started. No counter shows those, but a disk completes them
// before a later flush.
func (t Tool) drain(ctx context.Context, a Array) error {
	r := &attributes{dir: filepath.Join(t.Sys, "block", a.Device, "md")}
	err := wait.Until(ctx, time.Millisecond, func() (bool, error) { return r.text("stripe_cache_active") == "0", r.err })
	for _, m := range a.Members {
		if err != nil || m.Faulty {
			continue
		}
		var device *os.File
		if device, err = os.Open("/dev/" + m.Device); err == nil {
			err = errors.Join(device.Sync(), device.Close())
		}
	}
	return err
}

// ResumeWrites unblocks the writes of an array if a process was killed together with its guard while it removed the log. It does nothing to
// other arrays.
func (t Tool) ResumeWrites(a Array) error {
	if !a.WritesBlocked {
		return nil
	}
	gate, err := t.lockGate(a)
	if errors.Is(err, fault.Busy) {
		return nil // that process unblocks them
	}
	if err != nil {
		return err
	}
	defer gate.Close()
	return t.set(a.Device, "suspend_hi", "0")
}
