package child

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd/backingfile"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

const (
	firstBackoff = time.Second
	lastBackoff  = 30 * time.Second
	steadyAfter  = time.Minute // after running this long, a child's backoff is reset
	termGrace    = 15 * time.Second
	// The MDS waits idly for 7 s after SIGTERM. Killing it sooner is just as safe, because it has a journal.
	mdsGrace = 2 * time.Second
)

// child keeps one program running. It finds or starts the process, waits for it to exit, and restarts it after a backoff. One goroutine
// (run) owns it.
type child struct {
	name   string
	cmd    command.Cmd
	paths  config.Paths
	grace  time.Duration // the time between SIGTERM and SIGKILL
	record string        // the file that records the child's process
	output string        // the file for the child's stdout and stderr
	log    *slog.Logger

	cancel context.CancelFunc // stops run
	done   chan struct{}      // closed when run has returned

	mu       sync.Mutex
	state    string
	current  *process.Handle
	adopted  bool
	restarts int
	lastExit string
	crashes  []time.Time // recent exits, for the crash loop check
}

func newChild(p config.Paths, name string, cmd command.Cmd, log *slog.Logger) *child {
	grace := termGrace
	if cmd.Name == (config.Ref{Kind: config.MDS}).Program() {
		grace = mdsGrace
	}
	return &child{
		name: name, cmd: cmd, paths: p, grace: grace, log: log.With(logging.KeyDaemon, name), state: statusapi.DaemonStopped,
		record: recordOf(p, name), output: outputOf(p, name),
	}
}

// run keeps the child running until ctx is done. The process keeps running after run returns; the stop method terminates it.
func (c *child) run(ctx context.Context) {
	backoff := firstBackoff
	for ctx.Err() == nil {
		start := time.Now()
		exit, err := c.runOnce(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			exit = err.Error()
		}
		if time.Since(start) > steadyAfter {
			backoff = firstBackoff
		}
		c.recordExit(exit)
		c.log.Warn("daemon exited; will be restarted", "exit", exit, "in", backoff)
		if !wait.For(ctx, backoff) {
			return
		}
		backoff = min(2*backoff, lastBackoff)
	}
}

// runOnce finds or starts the child, waits for it to exit, and describes how it exited.
func (c *child) runOnce(ctx context.Context) (exit string, err error) {
	h, proc, err := c.obtain(ctx)
	if err != nil {
		return "", err
	}
	c.recordRunning(h, proc == nil)
	err = h.Wait(ctx)
	if err != nil {
		if proc != nil {
			go func() { _, _ = proc.Wait() }() // the child is stopped next, or outlives this supervisor
		}
		h.Close()
		return "", err
	}
	c.mu.Lock()
	c.current = nil
	c.mu.Unlock()
	h.Close()
	if proc == nil {
		_, _ = unix.Wait4(h.PID, nil, unix.WNOHANG, nil) // reaps the child if this process was its parent before a re-exec
		return "exited with an unknown status (it was started by an earlier supervisor)", nil
	}
	state, err := proc.Wait()
	if err != nil {
		return "", fmt.Errorf("wait for %s: %w", c.name, err)
	}
	return state.String(), nil
}

// open returns a handle for the child's process. Only fault.NotFound means that the child is not running.
func (c *child) open() (*process.Handle, error) {
	p, err := process.Find(c.record, c.cmd)
	if errors.Is(err, fault.NotFound) {
		process.Reap(c.record) // it may have exited while this process re-executed its program
	}
	if err != nil {
		return nil, err
	}
	return process.Open(p)
}

// obtain returns a handle for the running child. The returned os.Process is nil if an earlier supervisor started the child.
func (c *child) obtain(ctx context.Context) (*process.Handle, *os.Process, error) {
	h, err := c.open()
	if err == nil {
		c.log.Info("found running daemon", "pid", h.PID)
		c.writeRecord(h.Process)
		return h, nil, nil
	}
	if !errors.Is(err, fault.NotFound) {
		return nil, nil, err
	}
	out, err := os.OpenFile(c.output, os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o640)
	if err != nil {
		return nil, nil, fmt.Errorf("open log of %s: %w", c.name, err)
	}
	defer out.Close()
	c.enlargeOSDFile(ctx, out)
	proc, err := c.start(out)
	if err != nil {
		return nil, nil, err
	}
	p, err := identifyStarted(ctx, proc.Pid, append([]string{c.cmd.Name}, c.cmd.Args...))
	if err == nil {
		h, err = process.Open(p)
	}
	if errors.Is(err, fault.NotFound) { // the child exited immediately
		state, waitErr := proc.Wait()
		if waitErr != nil {
			return nil, nil, fmt.Errorf("wait for %s: %w", c.name, waitErr)
		}
		return nil, nil, fmt.Errorf("%s exited immediately: %s; see %s", c.name, state, c.output)
	}
	if err != nil {
		go func() { _, _ = proc.Wait() }()
		return nil, nil, err // the child is running; the next round finds it by its command line
	}
	c.log.Info("started daemon", "pid", p.PID)
	c.writeRecord(p)
	return h, proc, nil
}

// writeRecord only logs a failure, such as a full disk. The daemon runs nevertheless, and can be found by its command line.
func (c *child) writeRecord(p process.Process) {
	if err := p.Record(c.record); err != nil {
		c.log.Warn("could not record the daemon's process", logging.KeyError, err)
	}
}

// enlargeOSDFile only logs a failure, because the OSD may start without more space.
func (c *child) enlargeOSDFile(ctx context.Context, out *os.File) {
	var id int
	if _, err := fmt.Sscanf(c.name, "osd.%d", &id); err != nil {
		return
	}
	if enlarged, err := backingfile.EnlargeIfExhausted(ctx, command.System{}, c.paths, id, out); err != nil {
		c.log.Warn("could not enlarge the file of an OSD that has no space left", logging.KeyError, err)
	} else if enlarged {
		c.log.Warn("enlarged the file of an OSD that had no space left")
	}
}

// start starts the program. The environment of Ceph's daemons depends on the machine and on the installed packages, which may have changed
// since their last start.
func (c *child) start(out *os.File) (*os.Process, error) {
	cmd := c.cmd
	kind, id, _ := strings.Cut(c.name, ".")
	if r := (config.Ref{Kind: config.Kind(kind), ID: id}); cmd.Name == r.Program() {
		cmd = sizing.WithDefaults(cmd, c.paths, r)
	}
	if cmd.Name == (config.Ref{Kind: config.Mgr}).Program() {
		python, err := c.paths.ManagerEnvironment("/")
		if err != nil {
			return nil, fmt.Errorf("prepare the manager's Python environment: %w", err)
		}
		cmd.Env = slices.Concat(cmd.Env, python)
	}
	return command.Start(cmd, out)
}

// identifyStarted identifies a process that was just started. Its command line is empty for a moment, because the parent learns of a
// successful execve(2) before the kernel has set it. A cancelled ctx does not end the wait: a stop that follows would miss the process.
func identifyStarted(ctx context.Context, pid int, args []string) (p process.Process, err error) {
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_ = wait.Poll(limited, time.Millisecond, func(context.Context) (bool, error) {
		p, err = process.Identify(pid)
		return err != nil || slices.Equal(p.Args, args), nil
	})
	if err == nil && p.PID == 0 {
		return p, limited.Err()
	}
	return p, err
}

func (c *child) recordRunning(h *process.Handle, adopted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state, c.current, c.adopted = statusapi.DaemonRunning, h, adopted
}

func (c *child) recordExit(exit string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	c.state, c.current, c.lastExit = statusapi.DaemonBackoff, nil, exit
	c.restarts++
	c.crashes = slices.DeleteFunc(c.crashes, func(at time.Time) bool { return now.Sub(at) >= crashWindow })
	c.crashes = append(c.crashes, now)
}

// stop terminates the child's process with SIGTERM and then SIGKILL, even if an earlier supervisor started it. It must only be called after
// the run method has returned.
func (c *child) stop(ctx context.Context) error { return c.stopUnless(ctx, nil) }

// stopUnless ends the grace period when isFinished returns true. It may be nil.
func (c *child) stopUnless(ctx context.Context, isFinished func(context.Context) bool) error {
	h, err := c.open()
	if errors.Is(err, fault.NotFound) {
		return c.forget()
	}
	if err != nil {
		return err
	}
	defer h.Close()
	if err := h.Signal(unix.SIGTERM); err != nil {
		return err
	}
	grace, cancel := context.WithTimeout(ctx, c.grace)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel()
	if isFinished != nil {
		watcher.Go(func() {
			defer cancel()
			_ = wait.Until(grace, 50*time.Millisecond, func() (bool, error) { return isFinished(grace), nil }) // or until the grace ends
		})
	}
	if err := h.Wait(grace); err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		c.log.Info("daemon did not exit after SIGTERM; killing it", "pid", h.PID)
		if err := h.Signal(unix.SIGKILL); err != nil {
			return err
		}
		if err := c.awaitKilled(ctx, h); err != nil {
			return fmt.Errorf("wait for %s to exit: %w", c.name, err)
		}
	}
	_, _ = unix.Wait4(h.PID, nil, unix.WNOHANG, nil) // reaps it if this process is its parent
	c.log.Info("stopped daemon", "pid", h.PID)
	return c.forget()
}

// hungExitTimeout is how long the killed CSI services may take to exit.
const hungExitTimeout = 5 * time.Second

// awaitKilled waits for a process after SIGKILL. A thread of the CSI services may be blocked in a volume whose cluster is unreachable. It
// runs no more code, but exits only once that volume is detached, which is a later step of the stop.
func (c *child) awaitKilled(ctx context.Context, h *process.Handle) error {
	if c.name != CSI {
		return h.Wait(ctx)
	}
	limited, cancel := context.WithTimeout(ctx, hungExitTimeout)
	defer cancel()
	if err := h.Wait(limited); !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
		return err
	}
	c.log.Warn("the killed process is still blocked in a volume", "pid", h.PID)
	return nil
}

// release stops restarting the child, then stops its process.
func (c *child) release(ctx context.Context) error {
	c.cancel()
	<-c.done
	return c.stop(ctx)
}

func (c *child) forget() error {
	c.mu.Lock()
	c.state, c.current = statusapi.DaemonStopped, nil
	c.mu.Unlock()
	if err := os.Remove(c.record); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove process record: %w", err)
	}
	return nil
}

// crashWindow and crashLimit define a crash loop.
const (
	crashWindow = 10 * time.Minute
	crashLimit  = 3
)

func (c *child) status() (d statusapi.Daemon, looping bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d = statusapi.Daemon{Name: c.name, State: c.state, Restarts: c.restarts, LastExit: c.lastExit}
	if c.current != nil {
		d.PID, d.Uptime, d.Adopted = c.current.PID, c.current.Age().Seconds(), c.adopted
	}
	recent := 0
	for _, at := range c.crashes {
		if time.Since(at) < crashWindow {
			recent++
		}
	}
	return d, recent >= crashLimit
}
