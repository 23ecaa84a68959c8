package supervisor

import (
	"log/slog"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// lifecycle is the supervisor's phase, and the events of the startup or the stop that is in progress.
type lifecycle struct {
	log      *slog.Logger
	started  time.Time
	stopping chan supervisorapi.DownRequest

	mu           sync.Mutex
	phase        string // one of statusapi's State constants
	startupErr   error  // why startup does not complete
	events       *hub
	admitsShares bool // the startup has reached the step of the shares
}

// requestStop makes Run stop everything.
func (l *lifecycle) requestStop(request supervisorapi.DownRequest) {
	l.mu.Lock()
	if l.phase != statusapi.StateStopping {
		l.phase, l.events = statusapi.StateStopping, newHub()
	}
	l.mu.Unlock()
	select {
	case l.stopping <- request:
	default: // a stop was already requested
	}
}

// isInTransition reports whether an ordinary start or stop is in progress, during which daemons are expected to be down.
func (l *lifecycle) isInTransition() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	stuck := l.startupErr != nil || time.Since(l.started) > quietStart
	return l.phase == statusapi.StateStopping || l.phase == statusapi.StateStarting && !stuck
}

func (l *lifecycle) isUp() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.phase == statusapi.StateUp
}

func (l *lifecycle) admitShares() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.admitsShares = true
}

func (l *lifecycle) mayServeShares() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.phase == statusapi.StateUp || l.phase == statusapi.StateStarting && l.admitsShares
}

func (l *lifecycle) hub() *hub {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.events
}

func (l *lifecycle) publish(e supervisorapi.Event) {
	l.hub().publish(e)
	if e.State == supervisorapi.EventDone {
		l.log.Info("finished step", logging.KeyStep, e.Step, logging.KeyTook, time.Duration(e.Took*float64(time.Second)).Round(time.Millisecond))
	}
}

func (l *lifecycle) notify(text string) {
	l.log.Warn("note", "text", text)
	l.publish(supervisorapi.Event{State: supervisorapi.EventNote, Text: text})
}

func (l *lifecycle) isStopping() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.phase == statusapi.StateStopping
}

// current returns the phase, and why the startup does not complete.
func (l *lifecycle) current() (phase string, startupErr error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.phase, l.startupErr
}

// endStartup records the result of an attempt to start, and returns the events of that attempt.
func (l *lifecycle) endStartup(err error) *hub {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.startupErr = err
	if err == nil {
		l.phase = statusapi.StateUp
	}
	return l.events
}

// restartEvents separates the events of another attempt from those of the last one.
func (l *lifecycle) restartEvents() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events = newHub()
}

// restartSupervisor makes this process replace itself, after the response to the current request.
func (l *lifecycle) restartSupervisor(signal unix.Signal) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.phase, l.admitsShares = statusapi.StateStarting, false
	time.AfterFunc(wait.Interval, func() {
		_ = unix.Kill(os.Getpid(), signal) // a process may always signal itself
	})
}
