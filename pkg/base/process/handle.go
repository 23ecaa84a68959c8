package process

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Handle refers to one process by a pidfd, so a reused pid cannot confuse it.
type Handle struct {
	Process
	fd int
}

// Open returns a handle of p, or fault.NotFound if it has exited.
func Open(p Process) (*Handle, error) {
	fd, err := unix.PidfdOpen(p.PID, 0)
	if errors.Is(err, unix.ESRCH) {
		return nil, fault.New(fault.NotFound, "process %d no longer exists", p.PID)
	}
	if err != nil { // such as too many open files; the process may still be running
		return nil, fmt.Errorf("open process %d: %w", p.PID, err)
	}
	if runs, err := p.runs(); !runs {
		unix.Close(fd)
		return nil, cmp.Or(err, fault.New(fault.NotFound, "process %d no longer exists", p.PID))
	}
	return &Handle{Process: p, fd: fd}, nil
}

// Close releases the handle. The process keeps running.
func (h *Handle) Close() { unix.Close(h.fd) }

// Signal sends a signal. A process that has exited is not an error.
func (h *Handle) Signal(sig unix.Signal) error {
	err := unix.PidfdSendSignal(h.fd, sig, nil, 0)
	if err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("signal process %d: %w", h.PID, err)
	}
	return nil
}

// Wait returns nil when the process has exited, or ctx's error if ctx is done first.
func (h *Handle) Wait(ctx context.Context) error {
	var wake [2]int
	if err := unix.Pipe2(wake[:], unix.O_CLOEXEC); err != nil {
		return fmt.Errorf("wait for process %d: %w", h.PID, err)
	}
	defer unix.Close(wake[0])
	woken := make(chan struct{})
	stop := context.AfterFunc(ctx, func() { unix.Close(wake[1]); close(woken) })
	defer func() {
		if stop() {
			unix.Close(wake[1])
		} else {
			<-woken
		}
	}()
	for {
		fds := []unix.PollFd{{Fd: int32(h.fd), Events: unix.POLLIN}, {Fd: int32(wake[0]), Events: unix.POLLIN}}
		if _, err := unix.Poll(fds, -1); err != nil {
			if errors.Is(err, unix.EINTR) {
				continue
			}
			return fmt.Errorf("wait for process %d: %w", h.PID, err)
		}
		if fds[0].Revents != 0 {
			return nil
		}
		if fds[1].Revents != 0 {
			return ctx.Err()
		}
	}
}

// Reap collects the process that Record saved, if it has exited and is a child of this process.
func Reap(record string) {
	var p Process
	if data, err := os.ReadFile(record); err != nil || json.Unmarshal(data, &p) != nil || p.PID <= 1 {
		return
	}
	if start, state, err := State(p.PID); err == nil && start == p.Start && state == 'Z' {
		_, _ = unix.Wait4(p.PID, nil, unix.WNOHANG, nil) // ECHILD if another process has started it
	}
}
