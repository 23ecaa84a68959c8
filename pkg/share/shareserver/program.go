package shareserver

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

const (
	restartPause  = 5 * time.Second  // the least time between two starts of a program
	probeInterval = 10 * time.Second // between the probes of a server that responds
	probeTimeout  = 5 * time.Second
	hangTimeout   = 2 * time.Minute // after this time without a response, a program is restarted
)

// Streak measures how long checks have failed in a row. There are no checks while Ceph is down, and that time does not count.
type Streak struct{ first, last time.Time }

// Extend records a failed check, and reports whether the streak has lasted for hangTimeout.
func (s *Streak) Extend() bool {
	if time.Since(s.last) > hangTimeout/2 {
		s.first = time.Now()
	}
	s.last = time.Now()
	return s.Length() > hangTimeout
}

// Length returns the time between the first and the last failed check.
func (s *Streak) Length() time.Duration { return s.last.Sub(s.first) }

// program is a process that the server starts again at a later Apply.
type program struct {
	log     *slog.Logger
	name    string
	process *os.Process // nil before the start, and after terminate
	exited  chan struct{}
	exit    string // valid once exited is closed

	started, responded time.Time
	silence            Streak
	failure            error // why the last process has stopped; nil once its successor responds
}

func (p *program) isRunning() bool {
	select {
	case <-p.exited:
		return false
	default:
		return p.process != nil
	}
}

// pid returns 0 unless the program runs.
func (p *program) pid() int {
	if !p.isRunning() {
		return 0
	}
	return p.process.Pid
}

// isDue reports whether launch may be called.
func (p *program) isDue() bool { return p.process == nil && time.Since(p.started) > restartPause }

func (p *program) launch(cmd command.Cmd) { p.launchWithOutput(cmd, os.Stderr) }

func (p *program) launchWithOutput(cmd command.Cmd, output *os.File) {
	p.name, p.started, p.responded, p.silence = cmd.Name, time.Now(), time.Time{}, Streak{}
	if cmd.Name == ownProgram {
		p.name = "the mDNS responder"
	}
	started, err := command.Start(cmd, output)
	if err != nil {
		p.fail(err)
		return
	}
	p.log.Info("started daemon", logging.KeyDaemon, p.name)
	exited := make(chan struct{})
	p.process, p.exited = started, exited
	go func() { // terminate waits for it
		defer close(exited)
		state, _ := started.Wait() // the state only improves a message
		p.exit = state.String()
	}()
}

// fail records why the program does not work, unless err is nil. It reports whether it has done so.
func (p *program) fail(err error) bool {
	if err != nil && fmt.Sprint(p.failure) != err.Error() {
		p.log.Warn("a program of the shares does not work; will retry", logging.KeyError, err)
		p.failure = err
	}
	return err != nil
}

// checkExit returns an error if the program has exited on its own.
func (p *program) checkExit() error {
	if p.process != nil && !p.isRunning() {
		return fmt.Errorf("%s has exited (%s)", p.name, p.exit)
	}
	return nil
}

// isReplaced reports whether the program's package was upgraded. The process cannot load the new modules, and lacks security fixes.
func (p *program) isReplaced() bool {
	_, replaced := process.Process{PID: p.pid()}.Program()
	return replaced
}

// terminate stops the process, and kills it after a grace period.
func (p *program) terminate(grace time.Duration) {
	if p.process == nil {
		return
	}
	if grace > 0 {
		_ = p.process.Signal(unix.SIGTERM) // it may have exited
		select {
		case <-p.exited:
		case <-time.After(grace):
		}
	}
	_ = p.process.Kill() // it may have exited
	<-p.exited
	p.process = nil
}

// pending returns the status of a program that has not responded yet.
func (p *program) pending(activity string) share.Status {
	if p.failure != nil {
		return unavailable(p.failure)
	}
	return starting(activity)
}

// probe returns the status of a server, by a command that succeeds if the server responds. It kills a server that hangs.
func (p *program) probe(ctx context.Context, cmd command.Cmd) share.Status {
	if !p.isRunning() {
		return p.pending("the server has not started yet")
	}
	if time.Since(p.responded) < probeInterval {
		return available()
	}
	if _, err := run(ctx, cmd); err == nil {
		p.responded, p.failure, p.silence = time.Now(), nil, Streak{}
		return available()
	}
	if !p.responded.IsZero() {
		p.fail(fmt.Errorf("%s does not respond", p.name))
	}
	if p.silence.Extend() {
		_ = p.process.Kill() // the next Apply finds that it has exited
	}
	return p.pending(p.name + " is starting")
}

// run returns the output of a short command.
func run(ctx context.Context, cmd command.Cmd) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	result, err := command.System{}.Run(ctx, cmd)
	return result.Stdout, err
}
