package daemon

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Wishes is a directory through which a node's agent starts and stops OSDs that run in their own containers. The file `osd.3` exists while
// osd.3 should run, and the process that runs the OSD holds a lock on `osd.3.lock`. So the agent needs no permission to manage containers,
// and OSDs keep running while the agent is down. The directory is empty after a boot, so no OSD starts before the agent has found its disk.
type Wishes struct{ Dir string }

const (
	requestPollInterval = 200 * time.Millisecond
	stopGracePeriod     = 30 * time.Second // the grace period after SIGTERM
)

func (w Wishes) requestFile(r config.Ref) string { return filepath.Join(w.Dir, r.Name()) }
func (w Wishes) lock(r config.Ref) string        { return w.requestFile(r) + ".lock" }

// Start requests that an OSD run. It does not wait for the OSD to start, because its container may not exist yet.
func (w Wishes) Start(_ context.Context, id int) error {
	if err := os.MkdirAll(w.Dir, 0o755); err != nil {
		return fmt.Errorf("request the start of osd.%d: %w", id, err)
	}
	return durable.WriteFile(w.requestFile(config.OSDRef(id)), nil, 0o644)
}

// Stop withdraws the request and waits until the OSD has stopped.
func (w Wishes) Stop(ctx context.Context, id int) error {
	r := config.OSDRef(id)
	if err := os.Remove(w.requestFile(r)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("request the stop of %s: %w", r.Name(), err)
	}
	err := wait.Until(ctx, requestPollInterval, func() (bool, error) {
		running, err := w.Running(id)
		return !running, err
	})
	if err != nil {
		return fmt.Errorf("wait for %s to stop: %w", r.Name(), err)
	}
	return nil
}

// Hold stops an OSD and keeps it stopped until release is called, regardless of the agent's requests.
func (w Wishes) Hold(ctx context.Context, id int) (release func(), err error) {
	r := config.OSDRef(id)
	if err := os.MkdirAll(w.Dir, 0o755); err != nil {
		return nil, fmt.Errorf("lock %s: %w", r.Name(), err)
	}
	lock, err := filelock.Open(w.lock(r), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w", r.Name(), err)
	}
	err = wait.Until(ctx, requestPollInterval, func() (bool, error) {
		if err := os.Remove(w.requestFile(r)); err != nil && !errors.Is(err, os.ErrNotExist) { // the agent may request it again at any time
			return false, err
		}
		err := lock.TryLock(filelock.Exclusive)
		if errors.Is(err, fault.Busy) {
			return false, nil
		}
		return err == nil, err
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("wait for %s to stop: %w", r.Name(), err), lock.Close())
	}
	return func() { _ = lock.Close() }, nil
}

// Running reports whether an OSD runs.
func (w Wishes) Running(id int) (bool, error) {
	file, err := filelock.Open(w.lock(config.OSDRef(id)), os.O_RDONLY, 0)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer file.Close()
	err = file.TryLock(filelock.Shared)
	if errors.Is(err, fault.Busy) {
		return true, nil
	}
	return false, err
}

// OSD returns the command that starts an OSD in its own container. The agent has written its configuration and store to the data directory,
// which the container mounts at the same path. The public address is for clients, and the cluster address for replication.
func OSD(p config.Paths, r config.Ref, public, cluster string) command.Cmd {
	cmd := config.Config{Paths: p}.Command(r)
	cmd.Env = append(cmd.Env, fmt.Sprintf("CEPH_ARGS=--public-addr=%s --cluster-addr=%s", public, cluster))
	return cmd
}

// Keep runs a daemon whenever the agent requests it, until ctx is done. While the daemon is not running, Keep passes the reason to the
// callback. If the daemon exits on its own, Keep returns, so that the container restarts.
func (w Wishes) Keep(ctx context.Context, r config.Ref, cmd command.Cmd, waits func(string)) error {
	reported := false
	err := wait.Until(ctx, requestPollInterval, func() (bool, error) {
		ended, err := w.once(ctx, r, cmd)
		if !ended && err == nil && !reported && ctx.Err() == nil {
			waits("waiting for this node's agent to start " + r.Name() + ": the agent is still searching for the OSD's disk, or a plan " +
				"is using that disk")
			reported = true
		}
		return ended, err
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// once starts the daemon if the agent has requested it, and keeps it running until the request is withdrawn.
func (w Wishes) once(ctx context.Context, r config.Ref, cmd command.Cmd) (ended bool, err error) {
	if !w.isRequested(r) {
		return false, nil
	}
	lock, err := filelock.Open(w.lock(r), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return false, fmt.Errorf("lock %s: %w", r.Name(), err)
	}
	defer lock.Close()
	// Another container that is shutting down may still be running the daemon.
	err = lock.TryLock(filelock.Exclusive)
	if errors.Is(err, fault.Busy) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("lock %s: %w", r.Name(), err)
	}
	if !w.isRequested(r) { // the request was withdrawn before the lock was taken, so Stop did not wait
		return false, nil
	}
	process, err := command.Start(cmd, os.Stderr, lock.File)
	if err != nil {
		return false, err
	}
	defer lock.CloseInherited() // the daemon has inherited the lock, which is released when both processes have exited
	exit := make(chan error, 1)
	go func() {
		state, err := process.Wait()
		if err == nil && !state.Success() {
			err = fault.New(fault.Unavailable, "%s exited: %s", r.Name(), state)
		}
		exit <- err
	}()
	ticker := time.NewTicker(requestPollInterval)
	defer ticker.Stop()
	for ctx.Err() == nil && w.isRequested(r) {
		select {
		case err := <-exit:
			return true, err
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
	_ = process.Signal(unix.SIGTERM)
	select {
	case <-exit: //nolint:errcheck // the error only reports the signal
	case <-time.After(stopGracePeriod):
		_ = process.Kill()
		<-exit //nolint:errcheck // likewise
	}
	return false, nil
}

func (w Wishes) isRequested(r config.Ref) bool {
	_, err := os.Stat(w.requestFile(r))
	return err == nil
}
