package installation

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

// Lifecycle is the supervisor's phase, and the events of the startup or the stop that is in progress.
type Lifecycle struct {
	Log      *slog.Logger
	Started  time.Time
	Stopping chan supervisorapi.DownRequest

	mu           sync.Mutex
	Phase        string // one of statusapi's State constants
	startupErr   error  // why startup does not complete
	Events       *Hub
	admitsShares bool // the startup has reached the step of the shares
}

// RequestStop makes Run stop everything.
func (l *Lifecycle) RequestStop(request supervisorapi.DownRequest) {
	l.mu.Lock()
	if l.Phase != statusapi.StateStopping {
		l.Phase, l.Events = statusapi.StateStopping, NewHub()
	}
	l.mu.Unlock()
	select {
	case l.Stopping <- request:
	default: // a stop was already requested
	}
}

// IsInTransition reports whether an ordinary start or stop is in progress, during which daemons are expected to be down.
func (l *Lifecycle) IsInTransition() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	stuck := l.startupErr != nil || time.Since(l.Started) > quietStart
	return l.Phase == statusapi.StateStopping || l.Phase == statusapi.StateStarting && !stuck
}

// IsUp reports whether startup has completed.
func (l *Lifecycle) IsUp() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Phase == statusapi.StateUp
}

// AdmitShares records that startup has reached the shares.
func (l *Lifecycle) AdmitShares() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.admitsShares = true
}

// MayServeShares reports whether the share servers may run.
func (l *Lifecycle) MayServeShares() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Phase == statusapi.StateUp || l.Phase == statusapi.StateStarting && l.admitsShares
}

// Hub returns the events of the current attempt to start.
func (l *Lifecycle) Hub() *Hub {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Events
}

// Publish shows an event to whoever follows the startup.
func (l *Lifecycle) Publish(e supervisorapi.Event) {
	l.Hub().Publish(e)
	if e.State == supervisorapi.EventDone {
		l.Log.Info("finished step", logging.KeyStep, e.Step, logging.KeyTook, time.Duration(e.Took*float64(time.Second)).Round(time.Millisecond))
	}
}

// Notify shows a note to whoever follows the startup.
func (l *Lifecycle) Notify(text string) {
	l.Log.Warn("note", "text", text)
	l.Publish(supervisorapi.Event{State: supervisorapi.EventNote, Text: text})
}

// IsStopping reports whether the machine is being stopped.
func (l *Lifecycle) IsStopping() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Phase == statusapi.StateStopping
}

// Current returns the phase, and why the startup does not complete.
func (l *Lifecycle) Current() (phase string, startupErr error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Phase, l.startupErr
}

// EndStartup records the result of an attempt to start, and returns the events of that attempt.
func (l *Lifecycle) EndStartup(err error) *Hub {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.startupErr = err
	if err == nil {
		l.Phase = statusapi.StateUp
	}
	return l.Events
}

// RestartEvents separates the events of another attempt from those of the last one.
func (l *Lifecycle) RestartEvents() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Events = NewHub()
}

// RestartSupervisor makes this process replace itself, after the response to the current request.
func (l *Lifecycle) RestartSupervisor(signal unix.Signal) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Phase, l.admitsShares = statusapi.StateStarting, false
	time.AfterFunc(wait.Interval, func() {
		_ = unix.Kill(os.Getpid(), signal) // a process may always signal itself
	})
}

// quietStart is the maximum time for which notifications are suppressed while the cluster is starting without errors.
const quietStart = 5 * time.Minute
